package host

import (
	"os"
	"testing"
)

func TestARemovedHostKeepsNoTemporaryFiles(t *testing.T) {
	path := t.TempDir()
	d := dir(path)
	for _, name := range []string{".status.json.767576204", ".membership.json.17", "lock"} {
		if err := os.WriteFile(d.file(name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := d.forget(); err != nil {
		t.Fatal(err)
	}
	if left, err := os.ReadDir(path); err != nil || len(left) != 1 || left[0].Name() != "lock" {
		t.Errorf("left are %v, want only the lock: %v", left, err)
	}
}
