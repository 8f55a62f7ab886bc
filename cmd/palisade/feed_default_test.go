package main

import (
	"testing"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
)

func TestAFeedSparesOwnVMsUnlessToldOtherwise(t *testing.T) {
	f := newConfigFleet(t)
	expect := func(name string, want bool) {
		t.Helper()
		if list, _, _ := f.View().List(name); list.Source.OutsideOnly != want {
			t.Fatalf("outside_only of %s is not %t", name, want)
		}
	}
	const set = "list source a https://lists.example/a.txt"
	for _, step := range []struct {
		command string
		want    bool
	}{
		{set, true},
		{"list edit a --interval 2h", true},
		{"list edit a --no-outside-only", false},
		{"list edit a --interval 3h", false},
		{set, false},
		{"list edit a --reset outside-only", true},
		{set + " --no-outside-only", false},
		{set + " --outside-only", true},
		{set + " --no-outside-only", false},
	} {
		f.exits(cli.ExitOK, step.command)
		expect("a", step.want)
	}
	f.exits(cli.ExitOK, "config export", "outside_only = false")

	feed := func(name, more string) string {
		return "[feeds." + name + "]\nurl = 'https://lists.example/" + name + ".txt'\n" + more + "\n"
	}
	f.apply(feed("a", "interval = '1h'") + feed("b", "interval = '1h'") + feed("c", "interval = '1h'\noutside_only = false"))
	expect("a", false)
	expect("b", true)
	expect("c", false)
	f.writesNothing(cli.ExitOK, "config diff FILE")
	f.apply(feed("a", "interval = '2h'") + feed("b", "interval = '2h'") + feed("c", "interval = '2h'\noutside_only = true"))
	expect("a", false)
	expect("b", true)
	expect("c", true)
}
