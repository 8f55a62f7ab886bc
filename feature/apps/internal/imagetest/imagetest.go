// Package imagetest makes container images for tests.
package imagetest

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"testing"
)

// Archive returns an image as "docker save" makes it, with one file.
func Archive(t testing.TB, content string, entrypoint ...string) *bytes.Buffer {
	t.Helper()
	return archive(t, pack(t, "www/index.html", content), entrypoint, nil)
}

// WithVolumes returns an image that declares folders with VOLUME.
func WithVolumes(t testing.TB, folders ...string) *bytes.Buffer {
	t.Helper()
	return WithFiles(t, folders, "www/index.html", "data")
}

// WithFiles is like WithVolumes, for an image with these names and contents. A content such as "-> /run" makes a symbolic link.
func WithFiles(t testing.TB, folders []string, files ...string) *bytes.Buffer {
	t.Helper()
	return archive(t, pack(t, files...), nil, folders)
}

func archive(t testing.TB, layer *bytes.Buffer, entrypoint, folders []string) *bytes.Buffer {
	t.Helper()
	declared := map[string]struct{}{}
	for _, folder := range folders {
		declared[folder] = struct{}{}
	}
	words, _ := json.Marshal(entrypoint) // strings can always be encoded
	volumes, _ := json.Marshal(declared)
	config := fmt.Sprintf(`{"architecture":"amd64","os":"linux","config":{"Cmd":["/serve"],"ExposedPorts":{"8080/tcp":{}},
		"Volumes":%s,"Entrypoint":%s},
		"rootfs":{"type":"layers","diff_ids":["sha256:%x"]}}`,
		volumes, words, sha256.Sum256(layer.Bytes()))
	return pack(t, "layer.tar", layer.String(), "config.json", config, "manifest.json",
		`[{"Config":"config.json","RepoTags":["shop:latest"],"Layers":["layer.tar"]}]`)
}

// pack makes a tar archive of names and contents.
func pack(t testing.TB, files ...string) *bytes.Buffer {
	t.Helper()
	b := &bytes.Buffer{}
	w := tar.NewWriter(b)
	for i := 0; i < len(files); i += 2 {
		h := &tar.Header{Name: files[i], Mode: 0o644, Size: int64(len(files[i+1]))}
		if target, isLink := strings.CutPrefix(files[i+1], "-> "); isLink {
			h.Typeflag, h.Linkname, h.Size = tar.TypeSymlink, target, 0
		}
		if err := w.WriteHeader(h); err != nil {
			t.Fatal(err)
		}
		if _, err := io.CopyN(w, strings.NewReader(files[i+1]), h.Size); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return b
}
