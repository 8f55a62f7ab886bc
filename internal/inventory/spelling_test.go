package inventory

import (
	"encoding/json"
	"strings"
	"testing"
	"unicode/utf8"

	"pgregory.net/rapid"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/proptest"
)

// TestSpelledNamesStayDifferent: whatever bytes two names have, they are the same afterwards only if they were before.
func TestSpelledNamesStayDifferent(t *testing.T) {
	seen := map[string]string{}
	parts := rapid.SliceOfN(rapid.SampledFrom([]string{`\`, "x", "C", "8", "5", "\xc8", "\\xC8", "\xd0", "\xb9", "й"}), 0, 8)
	proptest.Check(t, func(t *rapid.T) {
		name := strings.Join(parts.Draw(t, "name"), "")
		got := Spell(name)
		if before, known := seen[got]; known && before != name || !utf8.ValidString(got) {
			t.Fatalf("%q and %q became %q", name, before, got)
		}
		seen[got] = name
		var read string
		document := `"` + strings.ReplaceAll(name, `\`, `\\`) + `"`
		if err := json.Unmarshal(SpellJSON([]byte(document)), &read); err != nil || read != got {
			t.Fatalf("%q is %q in JSON, want %q: %v", name, read, got, err)
		}
	})
}

// TestLongNamesStayDifferent: a name in an old code page is four times as long once it is escaped.
func TestLongNamesStayDifferent(t *testing.T) {
	begin := strings.Repeat("\xc8", 100)
	var tracker Tracker
	r, _, err := tracker.List([]Seen{{VM: VM{ID: "a", Name: Spell(begin + "\xe0")}}, {VM: VM{ID: "b", Name: Spell(begin + "\xe1")}}}, false)
	if err != nil {
		t.Fatal(err)
	}
	a, b := r.VMs[0].Name, r.VMs[1].Name
	if a == b || max(len(a), len(b)) > fsm.MaxNameBytes || !strings.HasPrefix(a, `\xC8\xC8`) {
		t.Errorf("the names are %s and %s", a, b)
	}
}
