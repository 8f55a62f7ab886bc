package backup

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"filippo.io/age"
)

func TestKeysAreNeededUnlessAnAdminOpensEveryBackup(t *testing.T) {
	classic, err := age.GenerateX25519Identity()
	noError(t, err)
	hybrid, err := age.GenerateHybridIdentity()
	noError(t, err)
	const first = "palisade-f1-n1-e1.age"
	for name, c := range map[string]struct {
		add    func(h Home) // to a backup that an admin's key opens
		needed string
	}{
		"nothing else":           {func(Home) {}, ""},
		"a post-quantum admin":   {func(h Home) { writeOwn(t, h, "b.age", "f1", 7, hybrid.Recipient()) }, ""},
		"a file in plain text":   {func(h Home) { noError(t, os.WriteFile(filepath.Join(h.Folder, "README"), []byte("hello"), 0o600)) }, ""},
		"another node's backup":  {func(h Home) { writeOwn(t, Home{Folder: h.Folder, KeyDir: t.TempDir()}, "b.age", "f1", 0) }, ""},
		"an unfinished backup":   {func(h Home) { writeOwn(t, h, ".palisade-f1-n1-tmp", "f1", 0) }, ""},
		"one without an admin":   {func(h Home) { writeOwn(t, h, "palisade-f1-n1-e0.age", "f1", 0) }, "opens"},
		"the same, renamed":      {func(h Home) { writeOwn(t, h, "before-upgrade", "f1", 7) }, "before-upgrade"},
		"the same, of old fleet": {func(h Home) { writeOwn(t, h, "palisade-f0-n1-e1.age", "f0", 0) }, "palisade-f0"},
		"the same, in a folder": {func(h Home) {
			writeOwn(t, Home{Folder: filepath.Join(h.Folder, "old"), KeyDir: h.KeyDir}, "b.age", "f1", 0)
		}, "old/b.age"},
		"a later one elsewhere": {func(h Home) { noError(t, h.MarkUsed("f1", time.Now().Add(time.Hour))) }, "is not in"},
		"no folder":             {func(h Home) { noError(t, os.RemoveAll(h.Folder)) }, "is not in"},
		"a damaged key":         {func(h Home) { noError(t, os.WriteFile(filepath.Join(h.KeyDir, "f1-9.key"), nil, 0o600)) }, "f1-9.key"},
	} {
		h := HomeBeside(filepath.Join(t.TempDir(), "data"))
		noError(t, os.MkdirAll(h.KeyDir, 0o700))
		noError(t, os.WriteFile(filepath.Join(h.KeyDir, "admins.key"), []byte(classic.String()), 0o600))
		if l, err := h.Leftovers(); l != nil || err != nil {
			t.Fatalf("a node without keys of its own has %+v, %v", l, err)
		}
		file := writeOwn(t, h, first, "f1", 0, classic.Recipient())
		noError(t, h.MarkUsed("f1", time.Now().Add(-time.Hour)))
		c.add(h)
		l, err := h.Leftovers()
		noError(t, err)
		if (l.Needed == "") != (c.needed == "") || !strings.Contains(l.Needed, c.needed) {
			t.Errorf("%s: the keys are needed because %q, want %q", name, l.Needed, c.needed)
		}
		noError(t, l.DeleteKeys())
		if left, err := os.ReadDir(h.KeyDir); err != nil || len(left) != 1 || left[0].Name() != "admins.key" {
			t.Errorf("%s: the keys %v are left, %v", name, left, err)
		}
		_, err = Read(bytes.NewReader(file), Key{[]age.Identity{classic}}, io.Discard)
		noError(t, err)
	}
}
