package test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestEverySecurityPromiseNamesItsTests fails for a promise in SECURITY.md that names no test, or one that does not exist.
//
//test:smoke it needs no fleet
func TestEverySecurityPromiseNamesItsTests(t *testing.T) {
	read := func(path string) string {
		data, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return string(data)
	}
	_, promises, _ := strings.Cut(read("../SECURITY.md"), "\n## What is promised\n")
	promises, _, _ = strings.Cut(promises, "\n## ")
	name, rows := regexp.MustCompile("`([a-z/]+)\\.(Test\\w+)`"), 0
	for row := range strings.Lines(promises) {
		if !strings.HasPrefix(row, "| ") || strings.HasPrefix(row, "| promise |") {
			continue
		}
		rows++
		tests := name.FindAllStringSubmatch(row, -1)
		if len(tests) == 0 {
			t.Errorf("this promise names no test as `package.TestName`: %s", row)
		}
		for _, test := range tests {
			files, _ := filepath.Glob(filepath.Join("..", test[1], "*_test.go")) // the pattern is valid
			if !slices.ContainsFunc(files, func(file string) bool { return strings.Contains(read(file), "\nfunc "+test[2]+"(t *testing.T)") }) {
				t.Errorf("SECURITY.md names %s, which does not exist", test[0])
			}
		}
	}
	if rows == 0 {
		t.Error("SECURITY.md has no table of promises")
	}
}
