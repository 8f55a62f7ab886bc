package container_test

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/palisade/palisade/apphost/container"
	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/internal/testutil/testenv"
)

func TestFilesAreReadOnlyAndLeaveNoTrace(t *testing.T) {
	testenv.NeedRoot(t)
	root := image(t)
	volume := filepath.Join(filepath.Dir(root), "volume")
	if err := errors.Join(
		os.Mkdir(volume, 0o755), os.Chown(volume, container.Shift, container.Shift),
		os.WriteFile(filepath.Join(volume, "old"), []byte("data"), 0o644),
		os.WriteFile(filepath.Join(root, "etc/empty"), nil, 0o644), os.Symlink("/etc/empty", filepath.Join(root, "etc/link")),
		os.WriteFile(filepath.Join(root, "etc/default"), nil, 0o644), os.Symlink("/data", filepath.Join(root, "to-data")),
		os.Symlink("/bin", filepath.Join(root, "to-bin")),
	); err != nil {
		t.Fatal(err)
	}
	const secret = "pass\x00\xff\r\nword"
	paths := []string{"/etc/link", "/etc/default", "/new/folder/file", "/data/new", "/data/old", "/to-data/linked"}
	files := map[string][]byte{}
	for _, path := range paths {
		files[path] = []byte(secret)
	}
	script := fmt.Sprintf(`for f in %s; do od -An -tx1 $f; done`, strings.Join(paths, " "))
	t.Run("a user other than root reads them", func(t *testing.T) {
		r := run(t, root, script, func(o *container.Options) {
			o.Files, o.Folders, o.User = files, map[string]string{"/data": volume}, "web"
		})
		r.wait(t)
		if got := r.output(); strings.Count(got, fmt.Sprintf("% x", secret)) != len(paths) {
			t.Errorf("the app reads:\n%s", got)
		}
		if err := filepath.WalkDir(filepath.Dir(root), func(path string, d fs.DirEntry, err error) error {
			if err != nil || !d.Type().IsRegular() {
				return err
			}
			if content, _ := os.ReadFile(path); strings.Contains(string(content), secret) {
				t.Errorf("the host has the content in %s", path)
			}
			return nil
		}); err != nil {
			t.Error(err)
		}
	})
	t.Run("root can't change them", func(t *testing.T) {
		r := run(t, root, `echo x >/data/new; chmod 666 /data/new`, func(o *container.Options) {
			o.Files, o.Folders = files, map[string]string{"/data": volume}
		})
		if r.wait(t); strings.Count(r.output(), "Read-only file system") != 2 {
			t.Errorf("the app writes:\n%s", r.output())
		}
	})
	t.Run("a version without them finds what was there before", func(t *testing.T) {
		r := run(t, root, `echo /new/folder/* /data/* /etc/d* $(cat /data/old)`, func(o *container.Options) {
			o.Folders = map[string]string{"/data": volume}
		})
		if r.wait(t); r.output() != "/new/folder/* /data/old /etc/default data" {
			t.Errorf("the app finds %q", r.output())
		}
	})
	_, err := container.Create(t.Context(), container.Options{
		ID: fmt.Sprintf("test-%d-folder", os.Getpid()), Dir: filepath.Join(filepath.Dir(root), "place"), Image: root,
		Program: container.Program{Args: []string{"/bin/sh"}}, Files: map[string][]byte{"/to-bin": nil},
		Limits: hostapi.Limits{CPU: 1, Memory: 32 << 20, Disk: 16 << 20, Processes: 8, Files: 64},
	})
	if err == nil || !strings.Contains(err.Error(), "/to-bin is a folder") {
		t.Errorf("a file in place of a folder: %v", err)
	}
}
