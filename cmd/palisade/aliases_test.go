package main

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"testing"
)

func TestStandardAndOriginalNamesMeanTheSame(t *testing.T) {
	parsed := func(line string) string {
		var c cli
		parser, err := newParser(&c, io.Discard, io.Discard)
		if err != nil {
			t.Fatal(err)
		}
		kctx, err := c.parse(parser, strings.Fields(line))
		if err != nil {
			t.Fatalf("palisade %s: %v", line, err)
		}
		values, err := json.Marshal(kctx.Selected().Target.Interface())
		if err != nil {
			t.Fatal(err)
		}
		return fmt.Sprintf("%s %s", commandName(kctx.Selected()), values)
	}
	for _, c := range []struct{ standard, original string }{
		{"responses", "answers"},
		{"protected add 192.0.2.7", "guard add 192.0.2.7"},
		{"notify channels rm mail", "notify gateway rm mail"},
		{"user role ann viewer", "user scope ann viewer"},
		{"app connect shop db:3306", "app link shop db:3306"},
		{"app disconnect shop db", "app unlink shop db"},
		{"customer url ann", "customer link ann"},
		{"token create ci --role viewer", "token create ci --scope viewer"},
		{"vm set web --anti-spoofing on", "vm set web --source-guard on"},
		{"app update shop --entry-hosts 2 --app-hosts 3 --connect db:3306", "app update shop --fronts 2 --backs 3 --link db:3306"},
		{"host invite --role entry", "host invite --role front"},
		{"host invite --role app", "host invite"},
		{"incident thresholds mail=5 brute_force=7", "incident ceilings mail=5 guessing=7"},
		{"policy set p --on carpet_bombing,report_brute_force --on mail", "policy set p --on spread_in,report_guessing,mail"},
		{"report assign r1 192.0.2.7 now --kind brute_force", "report assign r1 192.0.2.7 now --kind guessing"},
		{"notify rules set r --to ann --events problem:token_expiring", "notify rules set r --to ann --events problem:token_ending"},
		{"status --wait --ignore files_not_replicated", "status --wait --ignore files_not_copied"},
	} {
		if got, want := parsed(c.standard), parsed(c.original); got != want {
			t.Errorf("palisade %s means %s, want %s", c.standard, got, want)
		}
	}
	if got := parsed("policy set brute_force --vm brute_force --on brute_force"); strings.Count(got, "brute_force") != 2 {
		t.Errorf("only the kind may be translated: %s", got)
	}
}

func TestAnOriginalCommandNameIsNotTakenForATarget(t *testing.T) {
	if err := newGrammar(t).check([]string{"block", "guard", "web"}); err == nil {
		t.Error(`"palisade block guard web" would block two VMs`)
	}
}
