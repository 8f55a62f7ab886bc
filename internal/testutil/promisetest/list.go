// Package promisetest checks that whatever a release has offered to programs is still offered.
package promisetest

import (
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"
	"testing"
)

// Keep compares what this build offers, one thing a line, with the list in a file. A line that only the file has breaks a promise, and
// always fails the test. A line that the file lacks fails it unless update is set: then the line is added.
func Keep(t testing.TB, path string, offered []string, update bool) {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil && (!update || !errors.Is(err, fs.ErrNotExist)) {
		t.Fatal(err)
	}
	var promised []string
	for line := range strings.Lines(string(text)) {
		promised = append(promised, strings.TrimSpace(line))
	}
	if gone := without(promised, offered); len(gone) > 0 {
		t.Errorf("programs may rely on these lines of %s, and this build no longer offers them:\n%s", path, strings.Join(gone, "\n"))
	}
	added := without(offered, promised)
	switch {
	case len(added) == 0:
	case update:
		all := slices.Sorted(slices.Values(slices.Concat(promised, added)))
		if err := os.WriteFile(path, []byte(strings.Join(all, "\n")+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	default:
		t.Errorf("%s lacks these lines. If every later release can offer them, run this test with -update:\n%s", path, strings.Join(added, "\n"))
	}
}

// without returns the lines that are not among the others, sorted, each once.
func without(lines, others []string) []string {
	rest := slices.DeleteFunc(slices.Clone(lines), func(line string) bool { return slices.Contains(others, line) })
	slices.Sort(rest)
	return slices.Compact(rest)
}
