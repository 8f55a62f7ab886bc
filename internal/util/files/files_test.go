package files

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestAFailedWriteLeavesTheOldFile(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "keys")
	if err := ReplaceBytes(path, []byte("old")); err != nil {
		t.Fatal(err)
	}
	cut := errors.New("cut off")
	err := Replace(path, func(w io.Writer) error {
		_, _ = io.WriteString(w, "half of the n")
		return cut
	})
	if !errors.Is(err, cut) {
		t.Errorf("a write that failed: %v", err)
	}
	if got, err := os.ReadFile(path); err != nil || string(got) != "old" {
		t.Errorf("after it the file has %q, %v", got, err)
	}
	if err := ReplaceBytes(path, []byte("new")); err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(path); err != nil || string(got) != "new" {
		t.Errorf("the file has %q, %v", got, err)
	}
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("%v, %v", info.Mode(), err)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) != 1 {
		t.Errorf("left behind: %v, %v", left, err)
	}
}

// TestInParts: a long content is written and synced in parts, and is complete.
func TestInParts(t *testing.T) {
	var got bytes.Buffer
	var synced []int
	w := InParts(&got, func() error {
		synced = append(synced, got.Len())
		return nil
	})
	want := bytes.Repeat([]byte("0123456789"), partBytes/4) // 2.5 parts
	for _, part := range [][]byte{want[:7], want[7 : partBytes+9], want[partBytes+9:]} {
		if n, err := w.Write(part); err != nil || n != len(part) {
			t.Fatalf("%d of %d bytes were written, %v", n, len(part), err)
		}
	}
	if !bytes.Equal(got.Bytes(), want) || !slices.Equal(synced, []int{partBytes, 2 * partBytes}) {
		t.Errorf("%d of %d bytes, synced at %v", got.Len(), len(want), synced)
	}
	broken := errors.New("no disk")
	if _, err := InParts(io.Discard, func() error { return broken }).Write(want); !errors.Is(err, broken) {
		t.Errorf("a sync that failed: %v", err)
	}
}
