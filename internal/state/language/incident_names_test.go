package language_test

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
	"unicode"

	"github.com/palisade/palisade/internal/state/causes"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/language"
)

var update = flag.Bool("update", false, "rewrite the web page's names of incidents")

func TestThePageHasTheNamesOfIncidents(t *testing.T) {
	const path = "../../../web/ui/src/texts/incidentNames.ts"
	var want strings.Builder
	want.WriteString("// Generated from internal/state/language/texts by go test ./internal/state/language -update. Do not edit.\n\n" +
		"export const incidentNames: Record<'en' | 'ru', Record<string, string>> = {\n")
	for _, tag := range []string{language.English, "ru"} {
		fmt.Fprintf(&want, "  %s: {\n", tag)
		for _, kind := range incident.AllKinds() {
			name := []rune(language.IncidentName(tag, kind.ID))
			name[0] = unicode.ToUpper(name[0])
			fmt.Fprintf(&want, "    %s: '%s',\n", kind.ID, string(name))
		}
		want.WriteString("  },\n")
	}
	want.WriteString("};\n\n/** The kinds, by the names that the notes of policies' blocks store. */\n" +
		"export const kindsInNotes = new Map([\n")
	for _, kind := range incident.AllKinds() {
		name := strings.TrimSuffix(strings.TrimPrefix(causes.PolicyNote("i", kind.Name, "p"), "incident i: "), ", by policy p")
		fmt.Fprintf(&want, "  ['%s', '%s'],\n", name, kind.ID)
	}
	want.WriteString("]);\n")
	if *update {
		if err := os.WriteFile(path, []byte(want.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(path); err != nil || string(got) != want.String() {
		t.Errorf("%s is outdated (%v); run this test with -update", path, err)
	}
}
