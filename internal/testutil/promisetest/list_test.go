package promisetest

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// recorder is a test that records its errors.
type recorder struct {
	*testing.T
	errors string
}

func (r *recorder) Errorf(format string, args ...any) { r.errors += fmt.Sprintf(format, args...) }

func TestAListOnlyGrows(t *testing.T) {
	for _, c := range []struct {
		offered      string
		update       bool
		error, after string
	}{
		{"c a", false, "", "a c"},
		{"a b c", false, "-update:\nb", "a c"},
		{"b a b c", true, "", "a b c"},
		{"a", false, "no longer offers them:\nc", "a c"},
		{"a b", true, "no longer offers them:\nc", "a b c"},
	} {
		path := filepath.Join(t.TempDir(), "list")
		if err := os.WriteFile(path, []byte("a\nc\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		r := &recorder{T: t}
		Keep(r, path, strings.Fields(c.offered), c.update)
		after, err := os.ReadFile(path)
		if err != nil || strings.Join(strings.Fields(string(after)), " ") != c.after {
			t.Errorf("%+v: the list is %q, %v", c, after, err)
		}
		if !strings.HasSuffix(r.errors, c.error) || c.error == "" && r.errors != "" {
			t.Errorf("%+v: the test says %q", c, r.errors)
		}
	}
}
