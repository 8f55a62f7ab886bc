// Package compressed reads files that may be compressed. It recognizes them by their first bytes, because pipes and uploads have no names.
package compressed

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"io"

	"github.com/klauspost/compress/zstd"
)

const (
	gzipMagic = "\x1f\x8b"
	zstdMagic = "\x28\xb5\x2f\xfd"

	maxZstdMemory = 256 << 20 // bytes
)

// IsGzip reports whether a file that begins with head is compressed with gzip.
func IsGzip(head []byte) bool { return bytes.HasPrefix(head, []byte(gzipMagic)) }

// IsZstd reports whether a file that begins with head is compressed with zstd.
func IsZstd(head []byte) bool { return bytes.HasPrefix(head, []byte(zstdMagic)) }

// Gunzip returns the content of r, decompressed if it is compressed with gzip.
func Gunzip(r *bufio.Reader) (io.Reader, error) {
	if head, _ := r.Peek(len(gzipMagic)); !IsGzip(head) { // a shorter file is not compressed
		return r, nil
	}
	return gzip.NewReader(r)
}

// NewReader is like Gunzip, but also reads zstd. Closing the result releases the decoder, and does not close r.
func NewReader(r *bufio.Reader) (io.ReadCloser, error) {
	if head, _ := r.Peek(len(zstdMagic)); !IsZstd(head) {
		plain, err := Gunzip(r)
		return io.NopCloser(plain), err
	}
	z, err := zstd.NewReader(r, zstd.WithDecoderMaxMemory(maxZstdMemory))
	if err != nil {
		return nil, err
	}
	return z.IOReadCloser(), nil
}
