package cli

import (
	"archive/tar"
	"bufio"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/palisade/palisade/internal/util/compressed"
)

// findLayers returns the names of the files in an archive that are among the layers with these digests. It finds none in a pipe, which
// can be read only once, or in a damaged archive, which the node explains.
func findLayers(ctx context.Context, archive string, digests []string) (names []string) {
	if info, err := os.Stat(archive); len(digests) == 0 || err != nil || !info.Mode().IsRegular() {
		return nil
	}
	if eachEntry(archive, func(h *tar.Header, content io.Reader) error {
		sum := sha256.New()
		err := decompressed(content, func(r io.Reader) error { _, err := io.Copy(sum, r); return err })
		if slices.Contains(digests, fmt.Sprintf("sha256:%x", sum.Sum(nil))) {
			names = append(names, h.Name)
		}
		return cmp.Or(err, ctx.Err())
	}) != nil {
		return nil
	}
	return names
}

// writeWithout copies an archive, but leaves the files with these names empty.
func writeWithout(w io.Writer, archive string, names []string) error {
	out := tar.NewWriter(w)
	if err := eachEntry(archive, func(h *tar.Header, content io.Reader) error {
		if slices.Contains(names, h.Name) {
			h.Size = 0
		}
		if err := out.WriteHeader(&tar.Header{Typeflag: h.Typeflag, Name: h.Name, Linkname: h.Linkname, Size: h.Size}); err != nil {
			return err
		}
		_, err := io.CopyN(out, content, h.Size)
		return err
	}); err != nil {
		return err
	}
	return out.Close()
}

func eachEntry(archive string, visit func(*tar.Header, io.Reader) error) error {
	f, err := os.Open(archive)
	if err != nil {
		return err
	}
	defer f.Close()
	return decompressed(f, func(r io.Reader) error {
		for entries := tar.NewReader(r); ; {
			h, err := entries.Next()
			if errors.Is(err, io.EOF) {
				return nil
			}
			if err != nil {
				return err
			}
			if err := visit(h, entries); err != nil {
				return err
			}
		}
	})
}

// decompressed calls read with the content of from, which may be compressed with gzip or zstd.
func decompressed(from io.Reader, read func(io.Reader) error) error {
	r, err := compressed.NewReader(bufio.NewReader(from))
	if err != nil {
		return err
	}
	defer r.Close()
	return read(r)
}
