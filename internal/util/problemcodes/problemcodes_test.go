package problemcodes

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// The tests of the web page check the column view.
func TestTheTableHasTheProblemsOfTheManual(t *testing.T) {
	manual, err := os.ReadFile("../../../docs/problems.md")
	if err != nil {
		t.Fatal(err)
	}
	rows := regexp.MustCompile("(?m)^\\| `(\\w+)` \\| (?:warning|critical) \\|([^|]+)").FindAllStringSubmatch(string(manual), -1)
	if len(rows) != len(All()) {
		t.Errorf("the manual has %d problems, codes.tsv %d", len(rows), len(All()))
	}
	for _, row := range rows {
		name, when := row[1], row[2]
		code := All()[name]
		if code.English == "" || code.Russian == "" {
			t.Errorf("codes.tsv needs a row for %s", name)
		}
		// All nodes report a bypass, also those that are not bypassed.
		if fleet := strings.Contains(when, "leader only") || name == "bypassed"; code.Fleet != fleet {
			t.Errorf("%s concerns the whole fleet: %t in codes.tsv, %t in the manual", name, code.Fleet, fleet)
		}
	}
}
