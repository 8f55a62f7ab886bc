// Package web is the user interface that every node serves: the built page, embedded.
package web

import (
	"bytes"
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"errors"
	"io/fs"
	"net/http"
	"path"
	"strings"
	"sync"
	"time"

	"github.com/klauspost/compress/gzhttp"
)

//go:embed dist
var dist embed.FS

// policy is the Content-Security-Policy. The page can only load and request what this node serves, and inline scripts and styles are
// ignored.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; font-src 'self'; " +
	"base-uri 'none'; form-action 'self'; frame-ancestors 'none'"

// Values of Cache-Control: forever is for files whose names have a hash of their content, and askFirst for all others.
const (
	forever   = "public, max-age=31536000, immutable"
	askFirst  = "no-cache"
	indexFile = "index.html"
)

// file is one file of the build, ready to be sent.
type file struct {
	kind  string
	cache string
	tag   string // ETag; a weak one, because it stands for the compressed form too
	body  []byte
}

// Handler answers GET and HEAD with the page and its assets. A path without a file is a client-side route and gets the page, unless it
// begins with /assets/. No login is needed, because the files are public and the same for everybody.
func Handler() http.Handler {
	files := sync.OnceValue(func() http.Handler { // loaded at the first request, because the agent has more urgent work when it starts
		files, errFiles := load(dist)
		compress, err := gzhttp.NewWrapper(gzhttp.EnableZstd(false), gzhttp.ExceptContentTypes([]string{"font/woff2"}))
		if err := errors.Join(errFiles, err); err != nil {
			panic("web: " + err.Error()) //nolint:forbidigo // the files are part of the binary: a build that is broken, found by the first test
		}
		return compress(handler(files))
	})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { files().ServeHTTP(w, r) })
}

type handler map[string]*file

// ServeHTTP implements http.Handler.
func (files handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Content-Security-Policy", policy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("Permissions-Policy", "camera=(), geolocation=(), microphone=()")
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		h.Set("Allow", "GET, HEAD")
		http.Error(w, "only GET and HEAD", http.StatusMethodNotAllowed)
		return
	}
	f, ok := files[strings.TrimPrefix(path.Clean("/"+r.URL.Path), "/")]
	switch {
	case ok:
	case strings.HasPrefix(r.URL.Path, "/assets/"):
		// An asset of another build. The page must learn that it is gone, and not get HTML instead of a script.
		h.Set("Cache-Control", askFirst)
		http.Error(w, "no such file", http.StatusNotFound)
		return
	default:
		f = files[indexFile] // a VM may have any name, also one that looks like a file's
	}
	h.Set("Content-Type", f.kind)
	h.Set("Cache-Control", f.cache)
	h.Set("ETag", f.tag)
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(f.body))
}

// load reads the build.
func load(fsys fs.FS) (map[string]*file, error) {
	files := map[string]*file{}
	err := fs.WalkDir(fsys, "dist", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		b, err := fs.ReadFile(fsys, name)
		if err != nil {
			return err
		}
		sum := sha256.Sum256(b)
		f := &file{kind: kindOf(name), cache: askFirst, tag: `W/"` + hex.EncodeToString(sum[:8]) + `"`, body: b}
		name = strings.TrimPrefix(name, "dist/")
		if strings.HasPrefix(name, "assets/") {
			f.cache = forever
		}
		files[name] = f
		return nil
	})
	if err != nil {
		return nil, err
	}
	if files[indexFile] == nil {
		return nil, fs.ErrNotExist
	}
	return files, nil
}

// kindOf returns the media type for a file name. It does not use the system's table of types, which differs from node to node.
func kindOf(name string) string {
	switch path.Ext(name) {
	case ".html":
		return "text/html; charset=utf-8"
	case ".js":
		return "text/javascript; charset=utf-8"
	case ".css":
		return "text/css; charset=utf-8"
	case ".svg":
		return "image/svg+xml"
	case ".woff2":
		return "font/woff2"
	}
	return "application/octet-stream"
}
