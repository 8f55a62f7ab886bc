package main

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/fsm"
)

func TestATerminalLeavesOutBans(t *testing.T) {
	f, target := newEmptyEditFleet(t), fsm.Target{Prefix: netip.MustParsePrefix("203.0.113.9/32")}
	f.Apply(fsm.AddBlock{Target: target, Reason: fsm.ReasonAttack, Note: "ban: sshd", Duration: time.Hour})
	for line, listed := range map[string]bool{
		"block ls": false, "schedule": false,
		"block ls --json": true, "block ls -o csv": true, "block ls 203.0.113.9": true, "schedule --search 203.0": true,
	} {
		code, screen := f.onTerminal(line, "")
		if code != cli.ExitOK || strings.Contains(screen, "203.0.113.9") != listed || strings.Contains(screen, "bans are left out") == listed {
			t.Errorf("palisade %s: exit code %d:\n%s", line, code, screen)
		}
	}
}
