// Package image reads container images from archives, such as "docker save" writes, and unpacks them on hosts.
//
// Docker and OCI archives of the same image differ in their digests. So the fleet stores images in a form of its own, made once by Store:
// a tar archive, compressed with zstd, whose first file is a Config as JSON, and whose other files are the layers as tar archives, the
// lowest first.
package image

import (
	"archive/tar"
	"bufio"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"
	"os"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/klauspost/compress/zstd"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/internal/util/compressed"
)

// Options of Store.
type Options struct {
	Name    string // of the image in an archive that has several; "" if it has one
	Arch    string // the processor type that the image must be for; "" for any
	Largest int64  // bytes of all layers, uncompressed
	Scratch string // folder for temporary files; they can need as much space as the image
	// Base is the file of an image in the fleet's form, or "". Layers that it has may be empty files in the archive.
	Base string
	// Guard, if it is not nil, wraps each temporary file, so that the caller can end the work when the disk gets full.
	Guard FileGuard
}

// FileGuard watches over the files that Store writes.
type FileGuard interface {
	// Guarded returns the writer through which a file is written.
	Guarded(file io.Writer) io.Writer
}

func (o Options) guarded(file io.Writer) io.Writer {
	if o.Guard == nil {
		return file
	}
	return o.Guard.Guarded(file)
}

// Store reads an archive and writes the image to out in the fleet's form.
func Store(ctx context.Context, archive string, out io.Writer, o Options) (hostapi.Image, Config, error) {
	scratch, err := os.MkdirTemp(o.Scratch, "image-")
	if err != nil {
		return hostapi.Image{}, Config{}, err
	}
	defer func() { _ = os.RemoveAll(scratch) }()
	img, err := open(ctx, archive, scratch, o)
	if err != nil {
		return hostapi.Image{}, Config{}, err
	}
	c, err := configOf(img, o.Arch)
	if err != nil {
		return hostapi.Image{}, Config{}, err
	}
	o.Scratch = scratch
	layers, err := layersOf(ctx, img, c.Layers, o)
	if err != nil {
		return hostapi.Image{}, Config{}, err
	}
	w := &summed{to: out, sum: sha256.New()}
	z, err := zstd.NewWriter(w, zstd.WithEncoderLevel(zstd.SpeedFastest))
	if err != nil {
		return hostapi.Image{}, Config{}, err
	}
	if err := errors.Join(write(ctx, tar.NewWriter(z), layers, &c, o.Largest), z.Close()); err != nil {
		return hostapi.Image{}, Config{}, err
	}
	return hostapi.Image{Digest: "sha256:" + hex.EncodeToString(w.sum.Sum(nil)), Size: w.size, Unpacked: c.Unpacked}, c, nil
}

type summed struct {
	to   io.Writer
	sum  hash.Hash
	size int64
}

func (s *summed) Write(b []byte) (int, error) {
	n, err := s.to.Write(b)
	s.sum.Write(b[:n])
	s.size += int64(n)
	return n, err
}

// write writes the config and the layers. It sets c.Unpacked.
func write(ctx context.Context, t *tar.Writer, layers []v1.Layer, c *Config, largest int64) error {
	// Each layer is read twice. The first time gives the sizes, which come before the content, and checks the digest, because the library does
	// not check it for docker archives.
	sizes := make([]int64, len(layers))
	for i, l := range layers {
		m, err := measure(ctx, l, largest)
		if err != nil {
			return fmt.Errorf("layer %d: %w", i+1, err)
		}
		if m.digest != c.Layers[i] {
			return fmt.Errorf("the archive is damaged: layer %d is not the one that the image's config names", i+1)
		}
		sizes[i], largest, c.Unpacked = m.size, largest-m.size, c.Unpacked+m.unpacked
	}
	text, err := json.Marshal(c)
	if err != nil {
		return err
	}
	if err := t.WriteHeader(&tar.Header{Name: "config.json", Mode: 0o644, Size: int64(len(text))}); err != nil {
		return err
	}
	if _, err := t.Write(text); err != nil {
		return err
	}
	for i, l := range layers {
		if err := t.WriteHeader(&tar.Header{Name: fmt.Sprintf("%d.tar", i+1), Mode: 0o644, Size: sizes[i]}); err != nil {
			return err
		}
		if err := readLayer(ctx, l, func(r io.Reader) error { _, err := io.Copy(t, r); return err }); err != nil {
			return fmt.Errorf("layer %d: %w", i+1, err)
		}
	}
	return t.Close()
}

// readLayer calls read with the tar archive of a layer. The library assumes that all layers of a docker archive are compressed like the
// first, so a layer may still need to be decompressed here.
func readLayer(ctx context.Context, l v1.Layer, read func(io.Reader) error) error {
	r, err := l.Uncompressed()
	if err != nil {
		return err
	}
	defer r.Close()
	plain, err := compressed.NewReader(bufio.NewReader(r))
	if err != nil {
		return err
	}
	defer plain.Close()
	return read(contextReader{ctx, plain})
}

// measured describes the tar archive of a layer.
type measured struct {
	size, unpacked int64
	digest         string
}

func measure(ctx context.Context, l v1.Layer, largest int64) (m measured, err error) {
	all := &summed{to: io.Discard, sum: sha256.New()}
	err = readLayer(ctx, l, func(r io.Reader) error {
		r = io.TeeReader(io.LimitReader(r, largest+1), all)
		files := tar.NewReader(r)
		for h, err := files.Next(); err == nil; h, err = files.Next() { // a damaged layer is reported when a host unpacks it
			m.unpacked += spaceOf(h)
		}
		_, err := io.Copy(io.Discard, r)
		return err
	})
	switch {
	case all.size > largest:
		return m, errTooLarge
	case err != nil:
		return m, fmt.Errorf("the archive is damaged: %w", err)
	}
	m.size, m.digest = all.size, "sha256:"+hex.EncodeToString(all.sum.Sum(nil))
	return m, nil
}

var errTooLarge = errors.New("the image is larger than allowed")

// contextReader fails once its context has ended, so that long copies can be stopped.
type contextReader struct {
	ctx context.Context //nolint:containedctx // for the length of one copy
	io.Reader
}

func (r contextReader) Read(b []byte) (int, error) {
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	return r.Reader.Read(b)
}
