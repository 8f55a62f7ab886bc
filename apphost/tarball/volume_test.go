package tarball

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/palisade/palisade/internal/testutil/testenv"
)

func emptyVolume(t *testing.T) Volume {
	t.Helper()
	testenv.NeedRoot(t)
	v := Volume{First: filepath.Join(t.TempDir(), "data")}
	if err := os.Mkdir(v.First, 0o755); err != nil {
		t.Fatal(err)
	}
	return v
}

func TestAFolderSurvivesAnAppThatDoesNotHaveIt(t *testing.T) {
	from, between, to, image := emptyVolume(t), emptyVolume(t), emptyVolume(t), t.TempDir()
	folder, err := from.Folder(image, "/var/log")
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(os.WriteFile(folder+"/a", []byte("rows"), 0o600), os.Link(folder+"/a", folder+"/b"),
		Pipe(from.Pack, between.Unpack), Pipe(between.Pack, to.Unpack)); err != nil {
		t.Fatal(err)
	}
	folder, err = to.Folder(image, "/var/log")
	content, _ := os.ReadFile(folder + "/b")
	if left, _ := os.ReadDir(to.First); string(content) != "rows" || len(left) > 0 {
		t.Errorf("the file has %q, and the first folder %v (%v)", content, left, err)
	}
}

func TestAFolderIsNeverReachedThroughALink(t *testing.T) {
	for _, name := range []string{foldersInArchive, foldersInArchive + "/logs"} {
		v, outside := emptyVolume(t), t.TempDir()
		link := filepath.Join(v.First, name)
		if err := errors.Join(os.Mkdir(outside+"/logs", 0o755), os.MkdirAll(filepath.Dir(link), 0o755), os.Symlink(outside, link)); err != nil {
			t.Fatal(err)
		}
		if folder, err := v.Folder(t.TempDir(), "/logs"); err != nil || !isFolder(folder) || !isFolder(outside+"/logs") {
			t.Errorf("the link %s was followed (%v)", name, err)
		}
		if v.Pack(io.Discard) == nil {
			t.Errorf("with the link %s, an archive is made that can't be loaded", name)
		}
	}
}

func TestAFileOfTheImageCannotBeAVolume(t *testing.T) {
	image := t.TempDir()
	if err := os.WriteFile(filepath.Join(image, "conf"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := (Volume{First: t.TempDir()}).Seed(image, "/conf"); err == nil || !strings.Contains(err.Error(), "--file") {
		t.Errorf("the error is %v", err)
	}
}
