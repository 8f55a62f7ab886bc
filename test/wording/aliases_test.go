package wording

import (
	"regexp"
	"strings"
	"testing"
)

// The OpenAPI document names an alias only where the server has attached it to a route or a field.
func TestTheAPIHasTheAliasesOfTheGlossary(t *testing.T) {
	table := regexp.MustCompile(`(?s)\| API paths.*?\n\n`).FindString(read(t, "docs/reference/glossary.md"))
	if table == "" {
		t.Fatal("the glossary has no aliases of the API")
	}
	document := read(t, "docs/openapi.json")
	for row := range strings.Lines(strings.TrimSpace(table)) {
		standardNames := strings.Split(row, "|")[2]
		for name := range strings.SplitSeq(standardNames, ",") {
			if name = strings.Trim(name, " `"); !strings.Contains(document, "Alias: `"+name) {
				t.Errorf("the API has no alias %s", name)
			}
		}
	}
}
