package readme

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/palisade/palisade/test/internal/command"
)

// report runs functions of test/report.sh on a directory of results that has one file.
func report(t *testing.T, script, file, content string) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.WriteFile(dir+"/"+file, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return command.Must(t, "bash", "-c", `. ../report.sh; results=$0; `+script, dir)
}

func TestAProgramThatCannotStartShowsWhy(t *testing.T) {
	const cause = "unshare: unshare failed: Operation not permitted"
	log := "=== Failed\n=== FAIL: test  (0.00s)\n" + cause + "\n\nDONE 0 tests, 1 failure\n"
	if out := report(t, `reasons "$results/smoke.log"`, "smoke.log", log); !strings.Contains(out, cause) {
		t.Error(out)
	}
}

func TestTheReportCountsWhatWasLeftOut(t *testing.T) {
	var events strings.Builder
	for _, e := range []struct{ test, message, result string }{
		{"TestA", "needs root", "skip"},
		{"TestB/one", "needs root", "skip"},
		{"TestB/two", "needs root", "skip"},
		{"TestB", "", "pass"},
		{"TestC", "needs the program jq", "skip"},
		{"TestHelper", "a benchmark runs it", "skip"},
		{"TestInTheVM", "", "pass"},
		{"TestInTheVM", "needs root", "skip"},
	} {
		const event = `{"Time":"t","Action":%q,"Package":"p","Test":%q,%s}` + "\n"
		fmt.Fprintf(&events, event, "output", e.test, `"Output":"    a_test.go:7: `+e.message+`\n"`)
		fmt.Fprintf(&events, event, e.result, e.test, `"Elapsed":0`)
	}
	const want = "3 tests were left out, wholly or in part: 2 needs root 1 needs the program jq To run them"
	if out := report(t, "left_out", "events.json", events.String()); !strings.HasPrefix(strings.Join(strings.Fields(out), " "), want) {
		t.Error(out)
	}
}
