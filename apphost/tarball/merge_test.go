package tarball

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// smallVolume returns a volume of 256 KiB.
func smallVolume(t *testing.T) Volume {
	t.Helper()
	v := emptyVolume(t)
	if err := unix.Mount("tmpfs", filepath.Dir(v.First), "tmpfs", 0, "size=256k"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = unix.Unmount(filepath.Dir(v.First), unix.MNT_DETACH) })
	if err := os.Mkdir(v.First, 0o755); err != nil {
		t.Fatal(err)
	}
	return v
}

// writeFiles writes files that are given as NAME=CONTENT, and links as NAME>TARGET.
func writeFiles(t *testing.T, dir, files string) string {
	t.Helper()
	for file := range strings.FieldsSeq(files) {
		at := strings.IndexAny(file, "=>")
		name, content := filepath.Join(dir, file[:at]), file[at+1:]
		err := os.MkdirAll(filepath.Dir(name), 0o755)
		if file[at] == '>' {
			err = errors.Join(err, os.Symlink(content, name))
		} else {
			err = errors.Join(err, os.WriteFile(name, []byte(content), 0o644))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// wantFiles compares the regular files below dir, in the form of writeFiles and without the random part of names.
func wantFiles(t *testing.T, dir, want string) {
	t.Helper()
	var all []string
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error {
		if err == nil && e.Type().IsRegular() {
			content, _ := os.ReadFile(filepath.Join(dir, name))
			all = append(all, regexp.MustCompile(`replaced-\w+`).ReplaceAllString(name, "replaced")+"="+string(content))
		}
		return err
	})
	if got := strings.Join(all, " "); got != want || err != nil {
		t.Errorf("the files are %.300q, want %q (%v)", got, want, err)
	}
}

// mergeImage merges an image whose /www is an absolute link to /site.
func mergeImage(t *testing.T, v Volume, files string) error {
	t.Helper()
	image := writeFiles(t, t.TempDir(), "www>/site")
	writeFiles(t, image+"/site", files)
	if v.Empty() {
		if err := v.Seed(image, "/www"); err != nil {
			t.Fatal(err)
		}
	}
	folders, err := v.Folders(image, []string{"/www"})
	return errors.Join(err, v.Merge(image, folders, nil))
}

func TestAMergeReplacesOnlyChangedFilesAndDeletesNothing(t *testing.T) {
	v, outside := smallVolume(t), t.TempDir()
	first := mergeImage(t, v, "code=1 conf=1 gone=1 install/a=1 lib/a=1 pages/a=1 theme=1")
	writeFiles(t, v.First, "conf=mine upload=mine pages/upload=mine")
	if err := errors.Join(first, os.RemoveAll(v.First+"/install"), os.RemoveAll(v.First+"/lib"), os.Symlink(outside, v.First+"/lib"),
		mergeImage(t, v, "code=2 conf=1 install/a=1 lib/a=2 new=2 pages=2 theme/a=2")); err != nil {
		t.Fatal(err)
	}
	wantFiles(t, v.First, "code=2 conf=mine gone=1 lib/a=2 new=2 pages=2 pages.replaced/a=1 pages.replaced/upload=mine "+
		"theme/a=2 theme.replaced=1 upload=mine")
	wantFiles(t, outside, "")
}

func TestAnArchiveRemembersWhatWasMerged(t *testing.T) {
	v, loaded := smallVolume(t), smallVolume(t)
	if err := errors.Join(mergeImage(t, v, "code=1"), Pipe(v.Pack, loaded.Unpack), mergeImage(t, loaded, "code=2")); err != nil {
		t.Fatal(err)
	}
	wantFiles(t, loaded.First, "code=2")
}

func TestARollbackUndoesAMergeThatHasFailed(t *testing.T) {
	v := smallVolume(t)
	if err := mergeImage(t, v, "a=1 z/a=1"); err != nil {
		t.Fatal(err)
	}
	if err := mergeImage(t, v, "a=2 large="+strings.Repeat("x", 300<<10)); err == nil || !strings.Contains(err.Error(), "--volume-size") {
		t.Errorf("without room, the error is %v", err)
	}
	wantFiles(t, v.First, "a=1 z/a=1")
	writeFiles(t, v.First, "z/"+draftName+"/obstacle=1")
	if mergeImage(t, v, "a=2 z/a=2") == nil {
		t.Error("the merge has not failed")
	}
	if err := errors.Join(os.RemoveAll(v.First+"/z/"+draftName), mergeImage(t, v, "a=1 z/a=1")); err != nil {
		t.Fatal(err)
	}
	wantFiles(t, v.First, "a=1 z/a=1")
}

func TestAVolumeIsEmptyUntilAFolderHasAFile(t *testing.T) {
	for _, path := range []string{"/tmp", "/run"} {
		v, image := smallVolume(t), t.TempDir()
		folders, err := v.Folders(image, []string{"/tmp", "/run"})
		if err := errors.Join(err, v.Merge(image, folders, nil)); err != nil || !v.Empty() {
			t.Fatalf("a new volume is not empty (%v)", err)
		}
		if writeFiles(t, folders[path], "pid=1"); v.Empty() {
			t.Errorf("it is empty with a file in %s", path)
		}
	}
}
