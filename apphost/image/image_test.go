package image_test

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"github.com/palisade/palisade/apphost/image"
	"github.com/palisade/palisade/internal/testutil/testenv"
)

// file is a tar entry: a link if it has a target, a folder if its name ends in "/".
type file struct {
	name, content string
	link          string
	kind          byte
	uid           int
	mode          int64
}

func pack(t testing.TB, files ...file) []byte {
	t.Helper()
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	for _, f := range files {
		h := &tar.Header{Name: f.name, Size: int64(len(f.content)), Linkname: f.link, Typeflag: f.kind, Uid: f.uid, Mode: f.mode,
			ModTime: time.Unix(1e9, 0)}
		if h.Mode == 0 {
			h.Mode = 0o755
		}
		if h.Typeflag == 0 {
			switch {
			case f.link != "":
				h.Typeflag = tar.TypeSymlink
			case strings.HasSuffix(f.name, "/"):
				h.Typeflag = tar.TypeDir
			default:
				h.Typeflag = tar.TypeReg
			}
		}
		if err := w.WriteHeader(h); err != nil {
			t.Fatal(err)
		}
		if _, err := io.WriteString(w, f.content); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func build(t testing.TB, arch string, layers ...[]file) v1.Image {
	t.Helper()
	img := empty.Image
	for _, files := range layers {
		b := pack(t, files...)
		l, err := tarball.LayerFromOpener(func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(b)), nil })
		if err != nil {
			t.Fatal(err)
		}
		if img, err = mutate.AppendLayers(img, l); err != nil {
			t.Fatal(err)
		}
	}
	c, err := img.ConfigFile()
	if err != nil {
		t.Fatal(err)
	}
	c = c.DeepCopy()
	c.OS, c.Architecture = "linux", arch
	c.Config = v1.Config{Entrypoint: []string{"/bin/app"}, Cmd: []string{"serve"},
		ExposedPorts: map[string]struct{}{"8080/tcp": {}, "80": {}, "53/udp": {}}, User: "web"}
	if img, err = mutate.ConfigFile(img, c); err != nil {
		t.Fatal(err)
	}
	return img
}

func tag(t testing.TB, s string) name.Tag {
	t.Helper()
	n, err := name.NewTag(s)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func write(t testing.TB, content []byte) string {
	t.Helper()
	f := filepath.Join(t.TempDir(), "archive")
	if err := os.WriteFile(f, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return f
}

func docker(t testing.TB, images map[name.Tag]v1.Image) []byte {
	t.Helper()
	f := filepath.Join(t.TempDir(), "docker.tar")
	if err := tarball.MultiWriteToFile(f, images); err != nil {
		t.Fatal(err)
	}
	b, err := os.ReadFile(f)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func oci(t testing.TB, images ...v1.Image) []byte {
	t.Helper()
	dir := t.TempDir()
	l, err := layout.Write(dir, empty.Index)
	if err != nil {
		t.Fatal(err)
	}
	for _, img := range images {
		c, err := img.ConfigFile()
		if err != nil {
			t.Fatal(err)
		}
		if err := l.AppendImage(img, layout.WithPlatform(v1.Platform{OS: "linux", Architecture: c.Architecture})); err != nil {
			t.Fatal(err)
		}
	}
	var files []file
	if err := fs.WalkDir(os.DirFS(dir), ".", func(p string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		b, err := os.ReadFile(filepath.Join(dir, p))
		files = append(files, file{name: "./" + p, content: string(b)})
		return err
	}); err != nil {
		t.Fatal(err)
	}
	return pack(t, files...)
}

func zip(t testing.TB, b []byte) []byte {
	t.Helper()
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	if _, err := w.Write(b); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

func options(t testing.TB) image.Options {
	t.Helper()
	return image.Options{Arch: "amd64", Largest: 1 << 20, Scratch: t.TempDir()}
}

func TestOneImageHasOneDigestHoweverItWasSaved(t *testing.T) {
	img := build(t, "amd64", []file{{name: "bin/app", content: "program"}}, []file{{name: "etc/", mode: 0o700}})
	first := ""
	for kind, archive := range map[string][]byte{
		"docker": docker(t, map[name.Tag]v1.Image{tag(t, "shop"): img}), "oci": oci(t, img),
		"gzip":          zip(t, docker(t, map[name.Tag]v1.Image{tag(t, "shop"): img})),
		"two platforms": oci(t, build(t, "arm64", []file{{name: "x"}}), img),
	} {
		o := options(t)
		stored, c, err := image.Store(t.Context(), write(t, archive), io.Discard, o)
		if err != nil {
			t.Errorf("%s: %v", kind, err)
			continue
		}
		if first == "" {
			first = stored.Digest
		}
		if stored.Digest != first || strings.Join(c.Args, " ") != "/bin/app serve" || len(c.Ports) != 2 || c.Ports[0] != 80 ||
			c.User != "web" {
			t.Errorf("%s: %v %+v", kind, stored, c)
		}
		if left, _ := os.ReadDir(o.Scratch); len(left) != 0 {
			t.Errorf("%s: temporary files are left", kind)
		}
	}
}

func TestOddArchivesAreExplained(t *testing.T) {
	img := build(t, "amd64", []file{{name: "bin/app", content: "program"}})
	good := docker(t, map[name.Tag]v1.Image{tag(t, "shop"): img})
	two := docker(t, map[name.Tag]v1.Image{tag(t, "shop"): img, tag(t, "blog:2"): build(t, "amd64", []file{{name: "x"}})})
	for want, archive := range map[string][]byte{
		"docker export": pack(t, file{name: "etc/passwd"}, file{name: "bin/sh"}), "not an image archive": []byte("<html>not found</html>"),
		"has no image": pack(t, file{name: "notes.txt"}),
		"name the one to run: blog:2, shop:latest": two, "--platform linux/amd64": docker(t, map[name.Tag]v1.Image{tag(t, "shop"): build(t,
			"arm64", []file{{name: "x"}})}),
		"cut": good[:len(good)-3000], "was cut": zip(t, good)[:200], "bzip2, xz or zip": []byte("BZh91AY"),
		"is damaged": bytes.Replace(good, []byte(`"Layers"`), []byte(`"Loyers"`), 1),
		"larger than allowed": docker(t, map[name.Tag]v1.Image{tag(t, "shop"): build(t, "amd64", []file{{name: "x",
			content: strings.Repeat("x", 2<<20)}})}),
		"for arm64, s390x": oci(t, build(t, "arm64", []file{{name: "x"}}), build(t, "s390x", []file{{name: "x"}})), "": {},
		"several without names": oci(t, img, build(t, "amd64", []file{{name: "x"}})),
	} {
		_, _, err := image.Store(t.Context(), write(t, archive), io.Discard, options(t))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want %q: %v", want, err)
		}
	}
	o := options(t)
	o.Name = "blog:2"
	if _, _, err := image.Store(t.Context(), write(t, two), io.Discard, o); err != nil {
		t.Error("an image can't be selected by its name:", err)
	}
	o.Name = "other"
	if _, _, err := image.Store(t.Context(), write(t, two), io.Discard, o); err == nil ||
		!strings.Contains(err.Error(), "no image other, but blog:2, shop:latest") {
		t.Error(err)
	}
}

const shift = 1_900_000_000

func owner(i fs.FileInfo) int { return int(i.Sys().(*syscall.Stat_t).Uid) } //nolint:forcetypeassert // it is Linux

// unpack stores an image with these layers and unpacks it. It fails the test if anything beside the folder has changed.
func unpack(t testing.TB, layers ...[]file) (string, error) {
	t.Helper()
	o := options(t)
	var stored bytes.Buffer
	if _, _, err := image.Store(t.Context(), write(t, docker(t, map[name.Tag]v1.Image{tag(t, "shop"): build(t, "amd64", layers...)})),
		&stored, o); err != nil {
		t.Fatal(err)
	}
	parent := t.TempDir()
	dir := filepath.Join(parent, "root")
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(parent, "victim"), []byte("untouched"), 0o600); err != nil {
		t.Fatal(err)
	}
	_, err := image.Unpack(t.Context(), &stored, dir, shift, 1<<20)
	if b, e := os.ReadFile(filepath.Join(parent, "victim")); e != nil || string(b) != "untouched" {
		t.Errorf("a file outside was changed: %q %v", b, e)
	}
	if all, _ := os.ReadDir(parent); len(all) != 2 {
		t.Errorf("files were made outside: %v", all)
	}
	return dir, err
}

func TestNothingIsWrittenOutside(t *testing.T) {
	testenv.NeedRoot(t)
	for name, c := range map[string]struct {
		layers [][]file
		fails  bool
	}{
		"a name that climbs":        {[][]file{{{name: "../victim", content: "x"}}}, true},
		"a name that climbs later":  {[][]file{{{name: "a/../../victim", content: "x"}}}, true},
		"an absolute name":          {[][]file{{{name: "/victim", content: "x"}}}, false},
		"through a link":            {[][]file{{{name: "out", link: ".."}, {name: "out/victim", content: "x"}}}, false},
		"through an absolute link":  {[][]file{{{name: "out", link: "/"}, {name: "out/victim", content: "x"}}}, false},
		"through a link of a layer": {[][]file{{{name: "a/out", link: "../../.."}}, {{name: "a/out/victim", content: "x"}}}, false},
		"over a link":               {[][]file{{{name: "x", link: "../victim"}, {name: "x", content: "x"}}}, false},
		"a hard link to it":         {[][]file{{{name: "x", link: "../victim", kind: tar.TypeLink}, {name: "x", content: "x"}}}, true},
		"a hard link through a link": {[][]file{{{name: "out", link: ".."}, {name: "x", link: "out/victim", kind: tar.TypeLink}}},
			true},
		"a hard link to a link": {[][]file{{{name: "l", link: "../victim"}, {name: "x", link: "l", kind: tar.TypeLink},
			{name: "x", content: "x"}}}, false},
		"a whiteout of the parent":      {[][]file{{{name: ".wh..."}}}, true},
		"a whiteout through a link":     {[][]file{{{name: "out", link: ".."}, {name: "out/.wh.victim"}}}, false},
		"an opaque folder that is out":  {[][]file{{{name: "out", link: ".."}, {name: "out/.wh..wh..opq"}}}, false},
		"links in a circle":             {[][]file{{{name: "a", link: "b"}, {name: "b", link: "a"}, {name: "a/x", content: "x"}}}, true},
		"a device":                      {[][]file{{{name: "disk", kind: tar.TypeBlock}, {name: "pipe", kind: tar.TypeFifo}}}, false},
		"a folder whose owner is a key": {[][]file{{{name: "x", uid: 4_000_000, content: "x"}}}, false},
		"many empty files":              {[][]file{make300()}, true},
	} {
		t.Run(name, func(t *testing.T) {
			dir, err := unpack(t, c.layers...)
			if (err != nil) != c.fails {
				t.Errorf("the error is %v", err)
			}
			_ = filepath.WalkDir(dir, func(p string, _ fs.DirEntry, err error) error {
				if err != nil {
					return err
				}
				info, err := os.Lstat(p)
				if err != nil {
					return err
				}
				if info.Mode()&(fs.ModeDevice|fs.ModeNamedPipe) != 0 {
					t.Error("a device was made:", p)
				}
				if u := owner(info); u < shift || u >= shift+65536 {
					t.Errorf("%s belongs to user id %d on the host, which is not one of the container's", p, u)
				}
				return nil
			})
		})
	}
}

func make300() []file {
	files := make([]file, 300)
	for i := range files {
		files[i].name = strings.Repeat("x", i%100+1) + "/" + strings.Repeat("y", i/100+1)
	}
	return files
}

func TestLayersLieOverEachOther(t *testing.T) {
	testenv.NeedRoot(t)
	dir, err := unpack(t,
		[]file{{name: "etc/old", content: "1"}, {name: "data/a"}, {name: "data/b"}, {name: "var/run", link: "/run"}, {name: "run/"},
			{name: "bin/su", mode: 0o4755, uid: 33}},
		[]file{{name: "etc/.wh.old"}, {name: "data/c"}, {name: "data/.wh..wh..opq"}, {name: "var/run/pid", content: "7"},
			{name: "copy", link: "/bin/su", kind: tar.TypeLink}},
	)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	_ = fs.WalkDir(os.DirFS(dir), ".", func(p string, d fs.DirEntry, _ error) error {
		if !d.IsDir() {
			got = append(got, p)
		}
		return nil
	})
	if s := strings.Join(got, " "); s != "bin/su copy data/c run/pid var/run" {
		t.Error(s)
	}
	info, err := os.Stat(filepath.Join(dir, "copy"))
	if err != nil || info.Mode() != fs.ModeSetuid|0o755 || owner(info) != shift+33 || info.ModTime().Unix() != 1e9 {
		t.Error(info.Mode(), owner(info), info.ModTime(), err)
	}
}
