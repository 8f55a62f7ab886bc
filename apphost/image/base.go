package image

import (
	"archive/tar"
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/palisade/palisade/internal/util/compressed"
)

// ErrBase means that Options.Base can't be read. The whole image must be sent then.
var ErrBase = errors.New("the layers of the earlier image are not available")

// extractedLayer is a layer whose content is in a file, and not in the archive.
type extractedLayer struct {
	v1.Layer
	file string
}

func (l extractedLayer) Uncompressed() (io.ReadCloser, error) { return os.Open(l.file) }

// extractBase writes the wanted layers that Options.Base has to Options.Scratch, and returns their files by digest.
func extractBase(ctx context.Context, wanted []string, o Options) (files map[string]string, _ error) {
	files = map[string]string{}
	if o.Base == "" {
		return files, nil
	}
	f, err := os.Open(o.Base)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	plain, err := compressed.NewReader(bufio.NewReader(f))
	if err != nil {
		return nil, err
	}
	defer plain.Close()
	t := tar.NewReader(contextReader{ctx, plain})
	base, err := readConfig(t)
	if err != nil {
		return nil, err
	}
	for _, digest := range base.Layers {
		if _, err := t.Next(); err != nil {
			return nil, err
		}
		if !slices.Contains(wanted, digest) {
			continue
		}
		out, err := os.CreateTemp(o.Scratch, "layer-")
		if err != nil {
			return nil, err
		}
		_, err = io.Copy(o.guarded(out), t)
		if err := errors.Join(err, out.Close()); err != nil {
			return nil, err
		}
		files[digest] = out.Name()
	}
	_, err = io.Copy(io.Discard, plain) // zstd has its checksum at the end
	return files, err
}

// layersOf returns the layers with these digests, from Options.Base if it has them, and otherwise from img.
func layersOf(ctx context.Context, img v1.Image, digests []string, o Options) ([]v1.Layer, error) {
	layers, err := img.Layers()
	if err != nil {
		return nil, fmt.Errorf("the archive is damaged: %w", err)
	}
	if len(layers) != len(digests) {
		return nil, fmt.Errorf("the archive is damaged: it has %d layers, and its config names %d", len(layers), len(digests))
	}
	files, err := extractBase(ctx, digests, o)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrBase, err)
	}
	for i, digest := range digests {
		if file := files[digest]; file != "" {
			layers[i] = extractedLayer{layers[i], file}
		}
	}
	return layers, nil
}
