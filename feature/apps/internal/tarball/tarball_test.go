package tarball

import (
	"archive/tar"
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

func emptyRoot(t *testing.T) *os.Root {
	t.Helper()
	root, err := os.OpenRoot(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = root.Close() })
	return root
}

func TestFilesKeepOwnersModesAndLinks(t *testing.T) {
	from, to := emptyRoot(t), emptyRoot(t)
	var archive bytes.Buffer
	if err := errors.Join(from.Mkdir("db", 0o700), from.WriteFile("db/.wh.rows", []byte("rows"), 0o640), from.Chown("db/.wh.rows", 1033, 1034),
		from.Link("db/.wh.rows", "same"), from.Symlink("/etc/hostname", "link"),
		Pack(from, &archive, 1000), Unpack(&archive, to, 2000)); err != nil {
		t.Fatal(err)
	}
	info, err := to.Stat("same")
	if err != nil {
		t.Fatal(err)
	}
	text, _ := to.ReadFile("db/.wh.rows")
	target, _ := to.Readlink("link")
	if s := info.Sys().(*syscall.Stat_t); s.Uid != 2033 || s.Gid != 2034 || s.Nlink != 2 || info.Mode() != 0o640 || string(text) != "rows" ||
		target != "/etc/hostname" {
		t.Errorf("the file has %q and %+v, and the link leads to %q", text, s, target)
	}
}

func TestAnArchiveWritesNothingOutside(t *testing.T) {
	outside := t.TempDir()
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	if err := errors.Join(w.WriteHeader(&tar.Header{Name: "out", Typeflag: tar.TypeSymlink, Linkname: outside}),
		w.WriteHeader(&tar.Header{Name: "out/file"}), w.Close()); err != nil {
		t.Fatal(err)
	}
	err := Unpack(&archive, emptyRoot(t), 0)
	if _, missing := os.Stat(filepath.Join(outside, "file")); err == nil || missing == nil {
		t.Errorf("the error is %v, and that of the file outside %v", err, missing)
	}
}
