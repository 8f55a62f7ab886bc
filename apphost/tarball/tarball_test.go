package tarball

import (
	"archive/tar"
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/palisade/palisade/internal/testutil/testenv"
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
	testenv.NeedRoot(t)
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

func TestASparseFileStaysSparse(t *testing.T) {
	from, to := emptyRoot(t), emptyRoot(t)
	content := make([]byte, 8<<20+1)
	copy(content[1<<20-2:], "rows")
	var archive bytes.Buffer
	if err := errors.Join(from.WriteFile("db", content, 0o600), Pack(from, &archive, 0), Unpack(&archive, to, 0)); err != nil {
		t.Fatal(err)
	}
	info, err := to.Stat("db")
	if err != nil {
		t.Fatal(err)
	}
	got, _ := to.ReadFile("db")
	if used := info.Sys().(*syscall.Stat_t).Blocks * 512; used > 1<<20 || !bytes.Equal(got, content) {
		t.Errorf("the file takes %d bytes of the disk, and has %d of %d bytes or other ones", used, len(got), len(content))
	}
}

func TestAnArchiveThatIsCutOffIsRefused(t *testing.T) {
	testenv.NeedRoot(t)
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	for _, name := range []string{"first", "second"} {
		err := w.WriteHeader(&tar.Header{Name: name, Size: 2000})
		if _, failed := w.Write(make([]byte, 2000)); errors.Join(err, failed) != nil {
			t.Fatal(err, failed)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	for size := 16; size <= archive.Len(); size += 16 {
		if err := Unpack(bytes.NewReader(archive.Bytes()[:size]), emptyRoot(t), 0); (err == nil) != (size == archive.Len()) {
			t.Errorf("%d of %d bytes: %v", size, archive.Len(), err)
		}
	}
}
