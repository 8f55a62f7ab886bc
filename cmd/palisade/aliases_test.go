package main

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
)

func TestStandardAndOriginalNamesMeanTheSame(t *testing.T) {
	parsed := func(line string) string {
		var c rootCmd
		parser, err := newParser(&c, io.Discard, io.Discard)
		if err != nil {
			t.Fatal(err)
		}
		kctx, err := c.Parse(parser, strings.Fields(line))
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
		{"account revoke-urls ann", "account revoke ann"},
		{"host invite --role entry", "host invite --role front"},
		{"host invite --role app", "host invite"},
		{"incident thresholds mail=5 brute_force=7", "incident thresholds mail=5 guessing=7"},
		{"policy set p --on carpet_bombing,report_brute_force --on mail", "policy set p --on spread_in,report_guessing,mail"},
		{"report assign r1 192.0.2.7 now --kind brute_force", "report assign r1 192.0.2.7 now --kind guessing"},
		{"notify rules set r --to ann --events problem:token_expiring", "notify rules set r --to ann --events problem:token_ending"},
		{"incident thresholds spam=5", "incident thresholds mail=5"},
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

// TestWordsThatAreNoCommandsAreRefused: none of these may be taken for a target, or for the name of an object to show.
func TestWordsThatAreNoCommandsAreRefused(t *testing.T) {
	for line, advice := range map[string]string{
		"block resume b1": "exemption rm", "block resume": "exemption rm", "blocks resume b1": "exemption rm",
		"block --force resume b1": "exemption rm", "block --only web resume b1": "reads like a command",
		"block exceptions": "exemption ls", "block --key k exceptions": "reads like a command",
		"block unexcept e1": "exemption rm", "block --key k unexcept e1": "reads like a command",
		"answers": "response", "guard add web": "protected", "ca show": "keys ca", "gossip-key rotate": "keys gossip",
		"incident ceilings": "thresholds", "notify gateways": "channels", "notify gateway rm mail": "channels",
		"customer link ann": "account", "account link ann": "url", "user scope ann viewer": "role",
		"app link shop db:3306": "connect", "app unlink shop db": "disconnect",
		"token create ci --scope viewer": "mean:\n  --role", "app run shop --link db:3306": "mean:\n  --connect",
		"vm set web --do-not-block-until 1d": "exemption add", "vm set web --no-protection": "exemption rm",
		"--ca-file ca.pem status": "unknown flag",
	} {
		var stderr strings.Builder
		code := run(t.Context(), append(strings.Fields(line), "--socket", t.TempDir()+"/none"), io.Discard, &stderr)
		if code != cli.ExitUsage || !strings.Contains(stderr.String(), advice) {
			t.Errorf("palisade %s: exit code %d, %s; want %q", line, code, &stderr, advice)
		}
	}
}
