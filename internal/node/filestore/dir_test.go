//test:race files are replicated while they are written

package filestore

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"
)

func names(d *Dir) (all []string) {
	files, _ := d.List()
	for _, f := range files {
		all = append(all, f.Name)
	}
	return all
}

func TestOnlyExpendableFilesMakeRoom(t *testing.T) {
	d := NewDir(t.TempDir(), Limits{Bytes: 30, Unit: 10, Expendable: func(all []File) []File { return all[1:] }})
	for _, name := range []string{"a", "b", "c", "d"} {
		if err := d.Put(name, []byte("1")); err != nil {
			t.Fatal(err)
		}
	}
	again := NewDir(d.path, Limits{Bytes: 30, Unit: 10})
	if err := again.Put("e", []byte("1")); !errors.Is(err, ErrFull) || !slices.Equal(names(again), []string{"a", "c", "d"}) {
		t.Errorf("the files are %q, and one more gives %v", names(again), err)
	}
}

func TestOldAndUnfinishedFilesAreDeleted(t *testing.T) {
	d, now := NewDir(t.TempDir(), Limits{}), time.Now()
	for name, age := range map[string]time.Duration{"old": 25 * time.Hour, "young": 23 * time.Hour, ".young.4711": 2 * time.Hour} {
		path := filepath.Join(d.path, name)
		if err := errors.Join(os.WriteFile(path, nil, 0o600), os.Chtimes(path, now, now.Add(-age))); err != nil {
			t.Fatal(err)
		}
	}
	err := d.Expire(now.Add(-24 * time.Hour))
	if left, _ := os.ReadDir(d.path); err != nil || len(left) != 1 || left[0].Name() != "young" {
		t.Errorf("%v are left, %v", left, err)
	}
}

func TestANameCantLeaveTheDirectory(t *testing.T) {
	d := NewDir(filepath.Join(t.TempDir(), "inner"), Limits{})
	for _, name := range []string{"", "..", "../outside", "a/b", "a@1"} {
		if d.Put(name, nil) == nil {
			t.Errorf("%q is accepted", name)
		}
	}
}
