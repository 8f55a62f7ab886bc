// Package image reads container images from archives, such as "docker save" writes, and unpacks them on hosts.
//
// Docker and OCI archives of the same image differ in their digests. So the fleet stores images in a form of its own, made once by Store:
// a tar archive, compressed with zstd, whose first file is a Config as JSON, and whose other files are the layers as tar archives, the
// lowest first.
package image

import (
	"archive/tar"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"
	"os"
	"slices"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/klauspost/compress/zstd"

	"github.com/palisade/palisade/feature/apps/hostapi"
)

// Config is what an image says about itself.
type Config struct {
	Arch string   `json:"arch"` // as Go names it
	Args []string `json:"args"` // entry point and arguments
	Env  []string `json:"env,omitempty"`
	Dir  string   `json:"dir,omitempty"`
	User string   `json:"user,omitempty"`
	Stop string   `json:"stop,omitempty"` // signal
	// Ports are the TCP ports that the image exposes, lowest first.
	Ports  []uint16 `json:"ports,omitempty"`
	Layers []string `json:"layers"` // digests of the layers' tar archives
}

// Options of Store.
type Options struct {
	Name    string // of the image in an archive that has several; "" if it has one
	Arch    string // the processor type that the image must be for; "" for any
	Largest int64  // bytes of all layers, uncompressed
	Scratch string // folder for temporary files; they can need as much space as the image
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
	w := &summed{to: out, sum: sha256.New()}
	z, err := zstd.NewWriter(w, zstd.WithEncoderLevel(zstd.SpeedFastest))
	if err != nil {
		return hostapi.Image{}, Config{}, err
	}
	if err := errors.Join(write(ctx, tar.NewWriter(z), img, c, o.Largest), z.Close()); err != nil {
		return hostapi.Image{}, Config{}, err
	}
	return hostapi.Image{Digest: "sha256:" + hex.EncodeToString(w.sum.Sum(nil)), Size: w.size}, c, nil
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

func write(ctx context.Context, t *tar.Writer, img v1.Image, c Config, largest int64) error {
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
	layers, err := img.Layers()
	if err != nil {
		return fmt.Errorf("the archive is damaged: %w", err)
	}
	if len(layers) != len(c.Layers) {
		return fmt.Errorf("the archive is damaged: it has %d layers, and its config names %d", len(layers), len(c.Layers))
	}
	for i, l := range layers {
		// Each layer is read twice. The first time gives the size, which a tar archive has before the content, and checks the digest,
		// because the library does not check it for docker archives.
		size, digest, err := measure(ctx, l, largest)
		if err != nil {
			return fmt.Errorf("layer %d: %w", i+1, err)
		}
		if digest != c.Layers[i] {
			return fmt.Errorf("the archive is damaged: layer %d is not the one that the image's config names", i+1)
		}
		largest -= size
		if err := t.WriteHeader(&tar.Header{Name: fmt.Sprintf("%d.tar", i+1), Mode: 0o644, Size: size}); err != nil {
			return err
		}
		r, err := l.Uncompressed()
		if err != nil {
			return err
		}
		_, err = io.Copy(t, contextReader{ctx, r})
		if err := errors.Join(err, r.Close()); err != nil {
			return fmt.Errorf("layer %d: %w", i+1, err)
		}
	}
	return t.Close()
}

func measure(ctx context.Context, l v1.Layer, largest int64) (int64, string, error) {
	r, err := l.Uncompressed()
	if err != nil {
		return 0, "", fmt.Errorf("the archive is damaged: %w", err)
	}
	defer r.Close()
	sum := sha256.New()
	size, err := io.Copy(sum, io.LimitReader(contextReader{ctx, r}, largest+1))
	if err != nil {
		return 0, "", fmt.Errorf("the archive is damaged: %w", err)
	}
	if size > largest {
		return 0, "", errTooLarge
	}
	return size, "sha256:" + hex.EncodeToString(sum.Sum(nil)), nil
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

func configOf(img v1.Image, arch string) (Config, error) {
	f, err := img.ConfigFile()
	if err != nil {
		return Config{}, fmt.Errorf("the archive is damaged: its config can't be read: %w", err)
	}
	if f.OS != "" && f.OS != "linux" {
		return Config{}, fmt.Errorf("this image is for %s; hosts run Linux", f.OS)
	}
	if arch != "" && f.Architecture != "" && f.Architecture != arch {
		return Config{}, fmt.Errorf("this image is for %s processors, and the hosts have %s: "+
			"build it with docker build --platform linux/%s", f.Architecture, arch, arch)
	}
	c := Config{
		Arch: f.Architecture, Args: slices.Concat(f.Config.Entrypoint, f.Config.Cmd), Env: f.Config.Env, Dir: f.Config.WorkingDir,
		User: f.Config.User, Stop: f.Config.StopSignal,
	}
	if len(c.Args) == 0 {
		return c, errors.New("the image does not say what to run: give its Dockerfile a CMD")
	}
	for port := range f.Config.ExposedPorts {
		var n uint16
		if _, err := fmt.Sscanf(port+"/tcp", "%d/tcp", &n); err == nil { // "80", "80/tcp", but not "80/udp"
			c.Ports = append(c.Ports, n)
		}
	}
	slices.Sort(c.Ports)
	for _, d := range f.RootFS.DiffIDs {
		c.Layers = append(c.Layers, d.String())
	}
	return c, nil
}
