package image

import (
	"archive/tar"
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"github.com/palisade/palisade/internal/util/compressed"
)

const save = "docker save APP > app.tar"

// open finds the image in an archive. The image stays readable as long as archive and scratch exist.
func open(ctx context.Context, archive, scratch string, o Options) (v1.Image, error) {
	archive, err := decompress(ctx, archive, scratch, o)
	if err != nil {
		return nil, err
	}
	kind, err := list(archive)
	switch {
	case err != nil:
		return nil, err
	case kind["manifest.json"]:
		img, err := fromDocker(archive, o.Name)
		if kind["index.json"] && (err != nil || !isFor(img, o.Arch)) { // containerd names only one platform in manifest.json
			if other, failed := fromOCI(ctx, archive, filepath.Join(scratch, "layout"), o); failed == nil {
				return other, nil
			}
		}
		return img, err
	case kind["index.json"]:
		return fromOCI(ctx, archive, filepath.Join(scratch, "layout"), o)
	case kind["etc"] || kind["bin"] || kind["usr"]:
		return nil, fmt.Errorf(`this archive has files but does not say how to start them, as "docker export" makes it; use "%s"`, save)
	}
	return nil, fmt.Errorf(`this archive has no image; make one with "%s"`, save)
}

// isFor reports whether an image runs on every host with this processor type.
func isFor(img v1.Image, arch string) bool {
	config, err := img.ConfigFile()
	return err == nil && canRun(platformOf(config), arch) && variantLevel(platformOf(config)) == 0
}

// decompress returns the name of a file with the archive as plain tar.
func decompress(ctx context.Context, archive, scratch string, o Options) (string, error) {
	in, err := os.Open(archive)
	if err != nil {
		return "", err
	}
	defer in.Close()
	r := bufio.NewReader(in)
	magic, _ := r.Peek(6) // a shorter file is reported by list
	switch {
	case bytes.HasPrefix(magic, []byte("BZh")), bytes.HasPrefix(magic, []byte("\xfd7zXZ")), bytes.HasPrefix(magic, []byte("PK\x03\x04")):
		return "", fmt.Errorf(`the archive is compressed with bzip2, xz or zip; gzip and zstd are read, `+
			`and so is the plain file that "%s" makes`, save)
	case !compressed.IsGzip(magic) && !compressed.IsZstd(magic):
		return archive, nil
	}
	plain, err := compressed.NewReader(r)
	if err != nil {
		return "", fmt.Errorf("the compressed archive is damaged: %w", err)
	}
	defer plain.Close()
	out, err := os.Create(filepath.Join(scratch, "plain.tar"))
	if err != nil {
		return "", err
	}
	defer out.Close()
	largest := o.Largest + o.Largest/8 + 1<<20 // leaves room for what an archive has besides its layers
	n, err := io.Copy(o.guarded(out), io.LimitReader(contextReader{ctx, plain}, largest+1))
	if err != nil {
		return "", fmt.Errorf("the compressed archive is damaged, or was cut: %w", err)
	}
	if n > largest {
		return "", errTooLarge
	}
	return out.Name(), out.Close()
}

// list returns the names at the top of an archive.
func list(archive string) (map[string]bool, error) {
	f, err := os.Open(archive)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	names := map[string]bool{}
	t := tar.NewReader(f)
	for {
		h, err := t.Next()
		switch {
		case errors.Is(err, io.EOF):
			return names, nil
		case err != nil && len(names) == 0:
			return nil, fmt.Errorf(`this file is not an image archive; make one with "%s"`, save)
		case err != nil:
			return nil, fmt.Errorf("the archive was cut or damaged: %w", err)
		}
		top, _, _ := strings.Cut(strings.TrimPrefix(path.Clean("/"+h.Name), "/"), "/")
		names[top] = true
	}
}

func fromDocker(archive, want string) (v1.Image, error) {
	opener := func() (io.ReadCloser, error) { return os.Open(archive) }
	all, err := tarball.LoadManifest(opener)
	if err != nil {
		return nil, fmt.Errorf("the archive is damaged: %w", err)
	}
	var names []string
	for _, m := range all {
		names = append(names, m.RepoTags...)
	}
	if want == "" && len(all) == 1 {
		img, err := tarball.Image(opener, nil)
		if err != nil {
			err = fmt.Errorf("the archive is damaged: %w", err)
		}
		return img, err
	}
	if want == "" || !slices.ContainsFunc(names, func(n string) bool { return same(n, want) }) {
		return nil, choose(names, want)
	}
	tag, err := name.NewTag(want)
	if err != nil {
		return nil, err
	}
	img, err := tarball.Image(opener, &tag)
	if err != nil {
		return nil, fmt.Errorf("the archive is damaged: %w", err)
	}
	return img, nil
}

// choose returns the error for an archive in which want does not select one image.
func choose(names []string, want string) error {
	slices.Sort(names)
	switch {
	case len(names) == 0:
		return fmt.Errorf(`the archive has no image, or several without names; make one with "%s"`, save)
	case want != "":
		return fmt.Errorf("the archive has no image %s, but %s", want, strings.Join(names, ", "))
	}
	return fmt.Errorf("the archive has several images; name the one to run: %s", strings.Join(names, ", "))
}

// same compares names as Docker does: "shop" is "docker.io/library/shop:latest".
func same(a, b string) bool {
	x, err := name.NewTag(a)
	y, err2 := name.NewTag(b)
	return err == nil && err2 == nil && x.Name() == y.Name()
}

// layoutFile matches the files of an OCI layout. Others are not unpacked.
var layoutFile = regexp.MustCompile(`^(index\.json|oci-layout|blobs/sha256/[0-9a-f]{64})$`)

func fromOCI(ctx context.Context, archive, dir string, o Options) (v1.Image, error) {
	if err := unpackLayout(ctx, archive, dir, o); err != nil {
		return nil, fmt.Errorf("the archive is damaged: %w", err)
	}
	return fromLayout(ctx, dir, o)
}

func unpackLayout(ctx context.Context, archive, dir string, o Options) error {
	f, err := os.Open(archive)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := os.MkdirAll(filepath.Join(dir, "blobs", "sha256"), 0o700); err != nil {
		return err
	}
	t := tar.NewReader(f)
	for {
		h, err := t.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		name := path.Clean(h.Name)
		if h.Typeflag != tar.TypeReg || !layoutFile.MatchString(name) {
			continue
		}
		out, err := os.Create(filepath.Join(dir, name)) // stays inside dir, because name matches layoutFile
		if err != nil {
			return err
		}
		_, err = io.Copy(o.guarded(out), contextReader{ctx, t})
		if err := errors.Join(err, out.Close()); err != nil {
			return err
		}
	}
}

func nameOf(d v1.Descriptor) string {
	if n := d.Annotations["io.containerd.image.name"]; n != "" {
		return n
	}
	return d.Annotations["org.opencontainers.image.ref.name"]
}

// readConfig reads the first file of an image in the fleet's form.
func readConfig(t *tar.Reader) (Config, error) {
	var c Config
	h, err := t.Next()
	if err != nil || h.Name != "config.json" {
		return c, errors.Join(errors.New("this is not an image as the fleet stores it"), err)
	}
	return c, json.NewDecoder(io.LimitReader(t, 1<<20)).Decode(&c)
}
