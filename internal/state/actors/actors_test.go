package actors

import (
	"slices"
	"strings"
	"testing"
)

func TestRootInAMessage(t *testing.T) {
	for message, want := range map[string]string{
		"unix:0: no block was added; ask unix:0.": "root: no block was added; ask root.",
		"by unix:1000 and unix:01":                "by unix:1000 and unix:01",
		"can mean unix:0 or token:root":           "can mean unix:0 or token:root",
	} {
		if got := InText(message); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

func TestNamesInFilters(t *testing.T) {
	all := []string{Root, "unix:1000", "user:root", "user:ann", "token:ann"}
	for name, want := range map[string]string{
		"Root": "unix:0 user:root", "unix:0": "unix:0", "user:root": "user:root", "Ann": "user:ann token:ann", "an": "",
	} {
		found := slices.DeleteFunc(slices.Clone(all), func(actor string) bool { return !IsCalled(actor, name) })
		if got := strings.Join(found, " "); got != want {
			t.Errorf("%s means %q, want %q", name, got, want)
		}
	}
}

func TestAChangeNeedsOneActor(t *testing.T) {
	for _, c := range []struct{ name, possible, want string }{
		{"root", "", Root}, {"root", "unix:0", Root}, {"root", "token:root", "token:root"}, {"root", "unix:0 user:root", ""},
		{"unix:0", "unix:0 user:root", Root}, {"user:root", "unix:0 user:root", "user:root"},
	} {
		got, err := resolve(c.name, func(actor string) bool { return slices.Contains(strings.Fields(c.possible), actor) })
		if got != c.want || (err != nil) != (c.want == "") {
			t.Errorf("%+v: %q, %v", c, got, err)
		}
	}
}
