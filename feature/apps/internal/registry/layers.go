package registry

import (
	"errors"
	"io"
	"net/http"
	"slices"

	v1 "github.com/google/go-containerregistry/pkg/v1"
)

// withoutLayers returns an image in which the known layers are empty, and how many bytes that saves.
func withoutLayers(image v1.Image, known []string) (_ v1.Image, skipped int64, _ error) {
	layers, err := image.Layers()
	if err != nil {
		return nil, 0, err
	}
	for i, layer := range layers {
		digest, digestErr := layer.DiffID()
		size, err := layer.Size()
		if err := errors.Join(digestErr, err); err != nil {
			return nil, 0, err
		}
		if slices.Contains(known, digest.String()) {
			layers[i], skipped = emptyLayer{layer}, skipped+size
		} else {
			layers[i] = pulledLayer{layer}
		}
	}
	return &imageWithLayers{image, layers}, skipped, nil
}

type imageWithLayers struct {
	v1.Image
	layers []v1.Layer
}

func (i *imageWithLayers) Layers() ([]v1.Layer, error) { return i.layers, nil }

type emptyLayer struct{ v1.Layer }

func (emptyLayer) Size() (int64, error) { return 0, nil }

func (emptyLayer) Compressed() (io.ReadCloser, error) { return http.NoBody, nil }

// pulledLayer starts its download again if the registry refuses to continue it. The library then renews the token and the redirect.
type pulledLayer struct{ v1.Layer }

func (l pulledLayer) Compressed() (io.ReadCloser, error) {
	body, err := l.Layer.Compressed()
	if err != nil {
		return nil, err
	}
	return &resumingReader{
		ReadCloser: body,
		retry:      func(err error, _ int) bool { return errors.Is(err, errNotResumed) },
		reopen: func(offset int64) (io.ReadCloser, error) {
			body, err := l.Layer.Compressed()
			if err != nil {
				return nil, err
			}
			return skip(body, offset)
		},
	}, nil
}
