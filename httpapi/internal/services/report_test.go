package services

import (
	"slices"
	"strings"
	"testing"

	"github.com/palisade/palisade/fsm"
)

func TestParse(t *testing.T) {
	const line = `{"id":"1","client":"ann","vm":"pve-1","state":"active"}` + "\n"
	with := func(old, text string) string { return strings.Replace(line, old, text, 1) }
	long := strings.Repeat("x", fsm.MaxNameBytes+1)
	for _, c := range []struct {
		name, body string
		problems   []string // a part of each service's problem; "" for a valid one
	}{
		{"each line is a service", line + "\n" + with(`"1"`, `"2"`), []string{"", ""}},
		{"a repeated line counts once", line + line, []string{""}},
		{"contradicting lines are refused", line + with("active", "ended"), []string{"listed twice"}},
		{"lines without a valid id are refused one by one", with(`"1"`, `""`) + with(`"1"`, `"a b"`), []string{"line 1", "line 2"}},
		{"an unknown field is refused", with("client", "customer"), []string{"not one JSON object"}},
		{"two objects in one line are refused", with("\n", line), []string{"not one JSON object"}},
		{"an unknown state is refused", with("active", "paid"), []string{"its state"}},
		{"a long VM is refused", with("pve-1", long), []string{"at most"}},
		{"a long client is refused", with("ann", long), []string{"at most"}},
	} {
		services, err := Parse(c.body)
		matches := func(s ReportedService, part string) bool {
			return strings.Contains(s.invalid, part) && (s.invalid == "") == (part == "")
		}
		if err != nil || !slices.EqualFunc(services, c.problems, matches) {
			t.Errorf("%s: %+v, %v; want the problems %q", c.name, services, err, c.problems)
		}
	}
}
