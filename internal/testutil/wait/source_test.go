package wait

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
)

// TestNoTestHasItsOwnDeadline keeps out tests that fail only because the machine is busy.
func TestNoTestHasItsOwnDeadline(t *testing.T) {
	repository, positions := os.DirFS("../../.."), token.NewFileSet()
	packages := map[string][]*ast.File{}
	err := fs.WalkDir(repository, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && isSkipped(name):
			return fs.SkipDir
		case entry.IsDir() || path.Ext(name) != ".go":
			return nil
		}
		text, err := fs.ReadFile(repository, name)
		if err != nil || !isTestCode(name, string(text)) {
			return err
		}
		file, err := parser.ParseFile(positions, name, text, parser.ParseComments|parser.SkipObjectResolution)
		packages[path.Dir(name)] = append(packages[path.Dir(name)], file)
		return err
	})
	if err != nil || len(packages["cluster"]) == 0 {
		t.Fatalf("the repository's tests were not read: %v", err)
	}
	var findings []string
	for _, files := range packages {
		findings = append(findings, check(positions, files)...)
	}
	slices.Sort(findings)
	for _, finding := range findings {
		t.Error(finding)
	}
}

func isSkipped(dir string) bool {
	hidden := dir != "." && strings.HasPrefix(path.Base(dir), ".")
	return hidden || path.Base(dir) == "testdata" || dir == "internal/testutil/wait" || dir == "test/bench"
}

// isTestCode reports whether a file has tests or their helpers. The storms of test/soak, which measure, are neither.
func isTestCode(name, text string) bool {
	dir := path.Dir(name)
	return strings.HasSuffix(name, "_test.go") || strings.HasSuffix(dir, "test") || dir == "test/rig" || strings.Contains(text, `"testing"`)
}

func TestWhatTheCheckRefuses(t *testing.T) {
	const helpers = `
		const brief, ample = 5 * time.Second, 2 * time.Minute
		func timed() { if time.Since(begin) > brief { t.Fatal() } }
		func (*fake) run() { timed() }
		func bubble(t *testing.T, test func()) { synctest.Test(t, func(*testing.T) { test() }) }
		func BenchmarkX(b *testing.B) { timed() }`
	for _, c := range []struct{ want, body string }{
		{ownDeadline, `for !ok() { if time.Now().After(end) { t.Fatal() } }`},
		{ownDeadline, `for { if ok() || time.Since(begin) > ample { break } }`},
		{ownDeadline, `for !ok() && time.Now().Before(end) {}`},
		{ownDeadline, `for time.Since(begin) < brief { if ok() { return } }`},
		{ownDeadline, `for range 100 { if ok() { break }; time.Sleep(pause) }`},
		{ownDeadline, `for i := 0; i < 100 && !ok(); i++ { time.Sleep(pause) }`},
		{ownDeadline, `for i := 0; !ok(); i++ { if i > 100 { t.Fatal() }; time.Sleep(pause) }`},
		{upperLimit, `timed()`},
		{upperLimit, `new(fake).run()`},
		{upperLimit, `if took := time.Since(begin); err != nil || took >= limit { t.Error() }`},
		{upperLimit, `took := time.Since(begin); best = min(best, took); if brief < best { t.Error() }`},
		{upperLimit, `switch { case time.Since(begin).Seconds() > 2: t.Error() }`},
		{upperLimit, `if time.Now().After(end) { t.Error() }`},
		{shortTimer, `select { case <-done: case <-time.After(brief): t.Fatal() }`},
		{shortTimer, `late := time.NewTimer(time.Second); select { case <-done: case <-late.C: t.Fatal() }`},
		{shortTimeout, `rig.Within(t, 2*brief, "it ends", ok)`},
		{upperLimit, `if time.Since(begin) > brief { t.Error() } // real time:`},
		{needlessException, `ok() // real time: a reason`},

		{"", `if time.Since(begin) > brief { t.Error() } // real time: a reason`},
		{"", `wait.Until(t, "it ends", ok)`},
		{"", `synctest.Test(t, func(t *testing.T) { timed() })`},
		{"", `bubble(t, timed)`},
		{"", `other.run()`},
		{"", `if time.Since(begin) < brief { t.Error() }`},
		{"", `if passed > rate*time.Since(begin).Seconds() { t.Error() }`},
		{"", `if time.Since(stamp) > ample { t.Error() }`},
		{"", `for time.Now().Before(end) { if changed() { t.Fatal() } }`},
		{"", `for range 100 { send(); time.Sleep(pause) }`},
		{"", `select { case <-done: t.Fatal(); case <-time.After(brief): }`},
		{"", `select { case <-done: case <-time.After(wait.Patience): t.Fatal() }`},
		{"", `rig.Within(t, ample, "it ends", ok)`},
	} {
		positions := token.NewFileSet()
		file, err := parser.ParseFile(positions, "x_test.go", "package x\nfunc TestX() {\n"+c.body+"\n}"+helpers, parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		_, got, _ := strings.Cut(strings.Join(check(positions, []*ast.File{file}), "\n"), ": ")
		if got != c.want {
			t.Errorf("%s\n got %q\nwant %q", c.body, got, c.want)
		}
	}
}
