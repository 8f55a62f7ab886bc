package qemu

import (
	"fmt"
	"strings"
	"testing"

	"github.com/palisade/palisade/deploy/fleet"
)

// TestSlowPalisadeMovesAGuest asks libvirt for a live migration to another subnet and back. No client may notice. New clients reach the
// guest there by a second address, which the guest does not know.
func TestSlowPalisadeMovesAGuest(t *testing.T) {
	l := ownLab(t, fleet.Options{Nodes: 2, Segments: 2, Config: "[move]\nmigrate = true\npool = [\"10.92.7.0/28\"]\n"})
	f := l.Flows(t)
	clients := f.Clients("guest1", fleet.Unmanaged, "node-2")
	f.Passing(clients.All())
	for _, to := range []string{"node-2", "node-1"} {
		out, err := l.Palisade(t.Context(), "vm", "move", "guest1", to)
		t.Logf("%s", out)
		if err != nil || !strings.Contains(out, "runs on "+to) || !strings.Contains(out, "the longest silence was") {
			t.Fatal(err)
		}
		l.AwaitOn(t, "guest1", to)
		f.Passing(clients.All())
		if to == "node-2" {
			l.Eventually(t, "the second address leads to the guest", func() error {
				const talk = "exec 3<> /dev/tcp/10.92.7.0/7 && echo hello >&3 && head -n 1 <&3"
				answer, err := l.Exec(t.Context(), fleet.Outside, "timeout", "2", "bash", "-c", talk)
				if err != nil || string(answer) != "hello\n" {
					return fmt.Errorf("it says %q, %w", answer, err)
				}
				return nil
			})
		}
	}
	f.Unbroken(clients)
	if _, err := l.Palisade(t.Context(), "vm", "move", "guest1", "node-1"); err == nil || !strings.Contains(err.Error(), "already") {
		t.Errorf("a move of guest1 to the node where it already runs must be refused: %v", err)
	}
}
