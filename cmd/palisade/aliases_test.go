package main

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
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
		{"account revoke-urls ann", "account revoke ann"},
		{"token create ci --role viewer", "token create ci --scope viewer"},
		{"vm set web --anti-spoofing on", "vm set web --source-guard on"},
		{"app update shop --entry-hosts 2 --app-hosts 3 --connect db:3306", "app update shop --fronts 2 --backs 3 --link db:3306"},
		{"host invite --role entry", "host invite --role front"},
		{"host invite --role app", "host invite"},
		{"incident thresholds mail=5 brute_force=7", "incident ceilings mail=5 guessing=7"},
		{"policy set p --on carpet_bombing,report_brute_force --on mail", "policy set p --on spread_in,report_guessing,mail"},
		{"report assign r1 192.0.2.7 now --kind brute_force", "report assign r1 192.0.2.7 now --kind guessing"},
		{"notify rules set r --to ann --events problem:token_expiring", "notify rules set r --to ann --events problem:token_ending"},
		{"incident thresholds spam=5", "incident ceilings mail=5"},
		{"policy set p --on spam,report_spam", "policy set p --on mail,report_mail"},
		{"notify rules set r --to ann --events incident:spam", "notify rules set r --to ann --events incident:mail"},
		{"notify rules set r --to ann --events decision:report_spam", "notify rules set r --to ann --events decision:report_mail"},
		{"status --wait --ignore files_not_replicated", "status --wait --ignore files_not_copied"},
	} {
		if got, want := parsed(c.standard), parsed(c.original); got != want {
			t.Errorf("palisade %s means %s, want %s", c.standard, got, want)
		}
	}
	if got := parsed("policy set brute_force --vm brute_force --on brute_force"); strings.Count(got, "brute_force") != 2 {
		t.Errorf("only the kind may be translated: %s", got)
	}
	if got := parsed("notify rules set r --to ann --events block_set:spam,block_set:report_spam"); strings.Count(got, "spam") != 2 {
		t.Errorf("a block's reason must not be translated: %s", got)
	}
}

func TestAnOriginalCommandNameIsNotTakenForATarget(t *testing.T) {
	g := newGrammar(t)
	for _, name := range []string{"guard", "customer"} {
		if err := g.check([]string{"block", name, "web"}); err == nil {
			t.Errorf(`"palisade block %s web" would block two VMs`, name)
		}
	}
}

func TestMovedCommandsKeepHiddenAliases(t *testing.T) {
	socket := serveSocket(t, func(w http.ResponseWriter, r *http.Request) { // the refusal names the request
		w.Header().Set("Content-Type", "application/problem+json")
		w.WriteHeader(http.StatusForbidden)
		fmt.Fprintf(w, `{"status":403,"code":"forbidden","detail":"%s %s"}`, r.Method, r.URL.Path)
	})
	var all strings.Builder
	run(t.Context(), []string{"help", "--all"}, &all, io.Discard)
	for _, c := range []struct{ standard, original, request string }{
		{"account url ann", "customer link ann", "POST /v1/accounts/ann/links"},
		{"account revoke-urls ann", "customer revoke ann", "DELETE /v1/accounts/ann/links"},
		{"account token ls ann", "customer token ls ann", "GET /v1/accounts/ann/tokens"},
		{"keys ca show --pem", "ca show --pem", "GET /v1/ca"},
		{"keys ca rotate", "ca rotate", "POST /v1/ca/rotate"},
		{"keys gossip rotate", "gossip-key rotate", "POST /v1/gossip-key/rotate"},
	} {
		for _, line := range []string{c.standard, c.original} {
			words := strings.Fields(line)
			if got := command(t, append(words, "--socket", socket)...); !strings.Contains(got, c.request) {
				t.Errorf("palisade %s: %s; want %s", line, got, c.request)
			}
			if listed := strings.Contains(all.String(), "\n  "+words[0]+" "); listed != (line == c.standard) {
				t.Errorf("help --all lists %s: %t", words[0], listed)
			}
		}
	}
}
