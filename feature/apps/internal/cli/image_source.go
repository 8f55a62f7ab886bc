package cli

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"

	"github.com/palisade/palisade/feature/apps/internal/registry"
)

// imageSource is where an image comes from: an archive if file is set, and otherwise a registry.
type imageSource struct {
	file      string
	reference registry.Reference
}

// pathLike matches what begins like a path, or has the extension of an archive.
var pathLike = regexp.MustCompile(`(?i)^[./~]|\.(tar|tgz|gz|zst|zstd|tzst|xz|bz2|zip|oci|img)\b[^/]*$`)

// findImage decides what an argument means. Anybody can publish an image under the name of a mistyped file, and would then get the app's
// secrets. So whatever may be meant as a file is never pulled.
func findImage(typed string) (imageSource, error) {
	info, err := os.Stat(typed)
	switch {
	case err == nil && info.IsDir():
		return imageSource{}, fmt.Errorf(`%s is a folder; give an archive from "docker save", or an image such as wordpress:6`, typed)
	case err == nil:
		return imageSource{file: typed}, nil
	case !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.ENOTDIR), pathLike.MatchString(typed):
		return imageSource{}, err
	}
	reference, ok := registry.Parse(typed)
	if !ok {
		return imageSource{}, fmt.Errorf("%w; an image from a registry needs a tag or a digest, as in wordpress:6", err)
	}
	if similar := similarPath(typed); similar != "" {
		return imageSource{}, fmt.Errorf("%w, but %s exists; to pull an image, begin with its registry, such as docker.io/", err, similar)
	}
	return imageSource{reference: reference}, nil
}

// similarPath returns an existing folder with which a reference begins, or a file that only adds an extension to it; "" if there is none.
func similarPath(reference string) string {
	folder, _, nested := strings.Cut(reference, "/")
	if info, err := os.Stat(folder); nested && err == nil && info.IsDir() {
		return folder + "/"
	}
	if files, _ := filepath.Glob(reference + ".*"); len(files) > 0 {
		return files[0]
	}
	return ""
}

// appName returns the default name of an app with this image.
func (s imageSource) appName() string {
	if s.file != "" {
		return nameOf(s.file)
	}
	return nameOf(s.reference.Base())
}
