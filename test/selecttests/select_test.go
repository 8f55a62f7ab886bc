package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// inModule changes to a new module whose folders have these test files.
func inModule(t *testing.T, sources map[string]string) {
	t.Helper()
	t.Chdir(t.TempDir())
	files := map[string]string{"go.mod": "module example\n"}
	for dir, source := range sources {
		files[dir+"/a_test.go"] = source
	}
	for name, text := range files {
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

func TestFiltersChooseTests(t *testing.T) {
	inModule(t, map[string]string{
		"a": `//test:race it has goroutines
package a
func TestMain() {}
func Testify() {}
func (x) TestMethod() {}
func TestOne() {}
//test:norace it is too slow
func TestTwo() {}
func FuzzThree() {}
func TestSlowFour() { t.Parallel() }
// TestSlowFive waits.
//
//test:long it waits
func TestSlowFive() { t.Log() }`,
		"b": "//test:race-slow it has goroutines\npackage b\nfunc TestSix() {}\nfunc TestSlowSeven() {}\nfunc TestReleaseEight() {}",
	})
	for _, c := range []struct {
		filter string
		half   int
		want   string
	}{
		{"quick", 0, "-run=^(FuzzThree|TestOne|TestSix|TestTwo)$ ./a ./b"},
		{"-release", 0, "-skip=^(TestReleaseEight)$ ./a ./b"},
		{"race", 0, "-run=^(FuzzThree|TestOne|TestSlowSeven)$ ./a ./b"},
		{"slow -long", 0, "-run=^(TestSlowFour|TestSlowSeven)$ ./a ./b"},
		{"parallel", 0, "-run=^(TestSlowFour)$ ./a"},
		{"release", 0, "-run=^(TestReleaseEight)$ ./b"},
		{"slow", 1, "-run=^(TestSlowFour|TestSlowSeven)$ ./a ./b"},
		{"slow", 2, "-run=^(TestSlowFive)$ ./a"},
		{"smoke", 0, ""},
	} {
		if got, err := run([]string{c.filter, "./..."}, false, c.half); err != nil || strings.Join(got, " ") != c.want {
			t.Errorf("%q, half %d: %q, %v; want %q", c.filter, c.half, got, err, c.want)
		}
	}
	if got, err := run([]string{"norace", "./..."}, true, 0); err != nil || strings.Join(got, "\n") != "./a TestTwo" {
		t.Errorf("the list is %q, %v", got, err)
	}
}

func TestMistakesAreRefused(t *testing.T) {
	for _, c := range []struct{ source, filter, want string }{
		{"//test:lnog it waits\nfunc TestSlowA() {}", "slow", `a_test.go:2:1: unknown tag "lnog"`},
		{"//test:race it has goroutines\nfunc TestA() {}", "quick", `unknown tag "race"`},
		{"//test:long\nfunc TestSlowA() {}", "slow", "give a reason"},
		{"//test:long it waits\n\nfunc TestSlowA() {}", "slow", "directly above a test"},
		{"//test:long it waits\nfunc TestA() {}", "quick", "TestA can't be both long and quick"},
		{"func TestA() {}", "qiuck", `unknown tag "qiuck"`},
		{"//test:norace it is too slow\nfunc TestB() {}\nfunc TestC() {}", "-norace", "TestB has different tags in ./b and ./a"},
	} {
		t.Run(c.want, func(t *testing.T) {
			inModule(t, map[string]string{"a": "package a\n" + c.source, "b": "package b\nfunc TestB() {}"})
			if _, err := run([]string{c.filter, "./..."}, false, 0); err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("the error is %v", err)
			}
		})
	}
}
