package readme

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/palisade/palisade/internal/testutil/testenv"
	"github.com/palisade/palisade/test/internal/command"
)

// TestEverySlowTestIsLeftOut checks that a plain go test runs no slow or release test in any package.
func TestEverySlowTestIsLeftOut(t *testing.T) {
	const module, tier = "github.com/palisade/palisade/", "internal/testutil/tier"
	costly := regexp.MustCompile(`(?m)^func Test(Slow|Release)\w*`)
	list := command.Must(t, testenv.Online("go", "list", "-test", "-f", `{{.ImportPath}} {{join .Deps " "}}`, "../../...")...)
	for line := range strings.Lines(strings.ReplaceAll(list, module, "")) {
		packages := strings.Fields(line)
		dir, isTest := strings.CutSuffix(packages[0], ".test")
		if !isTest || slices.Contains(packages, tier) {
			continue
		}
		files, _ := filepath.Glob("../../" + dir + "/*_test.go")
		for _, file := range files {
			if source, err := os.ReadFile(file); err != nil {
				t.Error(err)
			} else if test := costly.Find(source); test != nil {
				t.Errorf("%s has %s, so it needs a tier_test.go with: import _ %q", dir, test, module+tier)
			}
		}
	}
}
