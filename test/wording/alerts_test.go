package wording

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// The manual says which alert stands for which problem.
func TestAlertsHaveTheSeverityOfTheirProblems(t *testing.T) {
	pairs := func(path, pattern string) map[string]string {
		text, err := os.ReadFile("../../" + path)
		found := map[string]string{}
		for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(string(text), -1) {
			found[m[1]] = m[2]
		}
		if len(found) == 0 {
			t.Fatalf("%s has no %s: %v", path, pattern, err)
		}
		return found
	}
	rules := pairs("deploy/prometheus/palisade.rules.yml", `(?s)- alert: (\w+)(.*?)annotations:`)
	severities := pairs("docs/problems.md", "(?m)^\\| `(\\w+)` \\| (warning|critical) ")
	for alert, code := range pairs("docs/monitoring.md", "(?m)^\\| `(Palisade\\w+)` \\| `(\\w+)`") {
		if !strings.Contains(rules[alert], "severity: "+severities[code]+"\n") {
			t.Errorf("%s lacks the severity %q of %s", alert, severities[code], code)
		}
	}
	if strings.Contains(rules["PalisadeProblem"], "severity:") {
		t.Error("PalisadeProblem overwrites the severities of problems")
	}
}

func TestAlertsNameTheNodeInsteadOfItsAddress(t *testing.T) {
	for line := range strings.Lines(read(t, "deploy/prometheus/palisade.rules.yml")) {
		if strings.Contains(line, "$labels.instance") && !strings.Contains(line, "palisade:node") {
			t.Errorf("this does not look up the node in palisade:node: %s", line)
		}
	}
}
