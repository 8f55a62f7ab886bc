package cli

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/state"
)

// setFiles puts --file and --unset-file into a request.
func (c *runCmd) setFiles(body *apitypes.AppRequest) error {
	body.SetFiles, body.UnsetFiles = map[string][]byte{}, c.UnsetFile
	sizes := map[string]int{}
	for _, given := range c.File {
		path, local, _ := strings.Cut(given, "=")
		if local == "" || !strings.HasPrefix(path, "/") {
			return errors.New("--file needs the path in the container, and then your own file, as in: --file /etc/shop.conf=shop.conf")
		}
		if _, repeated := sizes[path]; repeated {
			return fmt.Errorf("--file has the path %q twice", path)
		}
		content, err := readSmallFile(local)
		if err != nil {
			return fmt.Errorf("--file %s: %w", path, err)
		}
		body.SetFiles[path], sizes[path] = content, len(content)
	}
	if why := state.FilesFault(sizes); why != "" {
		return errors.New("--file " + why)
	}
	return nil
}

// readSmallFile reads a file or a pipe, but gives up as soon as it exceeds the limit.
func readSmallFile(name string) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	content, err := io.ReadAll(io.LimitReader(f, state.MaxFileBytes+1))
	if len(content) > state.MaxFileBytes {
		return nil, fmt.Errorf("%s is larger than %d KiB; put it into the image or a volume", name, state.MaxFileBytes>>10)
	}
	return content, err
}
