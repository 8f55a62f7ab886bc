package readme

import (
	"slices"
	"strings"
	"testing"

	"github.com/palisade/palisade/internal/testutil/testenv"
	"github.com/palisade/palisade/test/internal/command"
)

// TestEverySlowTestIsLeftOut checks that a plain go test runs no slow or release test in any package.
func TestEverySlowTestIsLeftOut(t *testing.T) {
	const module, tier = "github.com/palisade/palisade/", "internal/testutil/tier"
	costly := command.Must(t, testenv.Online("go", "-C", "../..", "run", "./test/selecttests", "-list", "--", "-quick", "./...")...)
	if !strings.Contains(costly, "./test TestSlow") {
		t.Fatalf("the list of slow tests lacks those of ./test:\n%s", costly)
	}
	list := command.Must(t, testenv.Online("go", "list", "-test", "-f", `{{.ImportPath}} {{join .Deps " "}}`, "../../...")...)
	for line := range strings.Lines(strings.ReplaceAll(list, module, "")) {
		packages := strings.Fields(line)
		dir, isTest := strings.CutSuffix(packages[0], ".test")
		if !isTest || slices.Contains(packages, tier) {
			continue
		}
		if strings.Contains(costly, "./"+dir+" ") {
			t.Errorf("%s has a slow or release test, so it needs a tier_test.go with: import _ %q", dir, module+tier)
		}
	}
}
