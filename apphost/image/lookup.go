package image

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"path"
	"strings"

	"github.com/klauspost/compress/zstd"
)

// Kind says what an image has at a path.
type Kind int

// The values of Kind.
const (
	Unknown Kind = iota // nothing, a symbolic link, or a path that leads through one
	File
	Folder
)

// Lookup returns what an image in the fleet's form has at some absolute paths. It reads all layers, but unpacks nothing.
func Lookup(ctx context.Context, in io.Reader, paths []string) (map[string]Kind, error) {
	z, err := zstd.NewReader(in, zstd.WithDecoderMaxMemory(256<<20), zstd.WithDecoderConcurrency(1))
	if err != nil {
		return nil, err
	}
	defer z.Close()
	t := tar.NewReader(contextReader{ctx, z})
	c, err := readConfig(t)
	if err != nil {
		return nil, err
	}
	found := map[string]Kind{}
	for i := range c.Layers {
		if _, err := t.Next(); err != nil {
			return nil, fmt.Errorf("layer %d is missing: %w", i+1, err)
		}
		if err := lookupInLayer(tar.NewReader(t), paths, found); err != nil {
			return nil, fmt.Errorf("layer %d: %w", i+1, err)
		}
	}
	return found, nil
}

// lookupInLayer updates found, which describes the layers below this one.
func lookupInLayer(layer *tar.Reader, paths []string, found map[string]Kind) error {
	own := map[string]Kind{} // a whiteout hides only what lower layers have
	for {
		h, err := layer.Next()
		if errors.Is(err, io.EOF) {
			maps.Copy(found, own)
			return nil
		}
		if err != nil {
			return err
		}
		name := path.Clean("/" + h.Name)
		dir, base := path.Split(name)
		hidden, isWhiteout := strings.CutPrefix(base, ".wh.")
		for _, wanted := range paths {
			switch {
			case base == ".wh..wh..opq" && strings.HasPrefix(wanted, dir), isWhiteout && isWithin(wanted, dir+hidden):
				delete(found, wanted)
			case name == wanted:
				own[wanted] = kindOf(h)
			case isWithin(wanted, name) && h.Typeflag != tar.TypeDir: // it replaces a folder above the path
				own[wanted] = Unknown
			case isWithin(name, wanted):
				own[wanted] = Folder
			}
		}
	}
}

// isWithin reports whether name is the folder or lies below it.
func isWithin(name, folder string) bool {
	rest, ok := strings.CutPrefix(name, folder)
	return ok && (rest == "" || rest[0] == '/')
}

func kindOf(h *tar.Header) Kind {
	switch h.Typeflag {
	case tar.TypeDir:
		return Folder
	case tar.TypeReg, tar.TypeLink:
		return File
	}
	return Unknown
}
