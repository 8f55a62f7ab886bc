package test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
)

// announce makes the inventory of a node report a guest, or another interface of it.
func (l *lab) announce(t *testing.T, node, vm, phase, nic string) {
	t.Helper()
	n, err := l.Node(node)
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(n.Dir, "vms.d", vm+".json")
	text := fmt.Sprintf(`{"id": %q, "kind": "lxc", "phase": %q, "nics": [%s]}`, vm, phase, nic)
	if err := errors.Join(os.WriteFile(file+".draft", []byte(text), 0o600), os.Rename(file+".draft", file)); err != nil {
		t.Fatal(err)
	}
}

// unenforceable returns the fleet's report of guests on networks that can't be enforced, "" if there are none.
func (l *lab) unenforceable(t *testing.T) string {
	t.Helper()
	st, err := l.Clients["node-1"].Status(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range st.Problems {
		if p.Code == "network_unenforceable" {
			return p.Text
		}
	}
	return ""
}

// TestSlowAnInterfaceOutOfReach: one container has a macvlan in its own namespace, and another one an interface that its node does not
// have. Both are reported, and no block of them counts as in force. A guest whose tap appears late is not reported.
func TestSlowAnInterfaceOutOfReach(t *testing.T) {
	t.Parallel()
	l := newLab(t, fleet.Options{Nodes: 1, GuestsPerNode: 1})
	c := l.Clients["node-1"]
	out := map[string]string{
		"macvlan": `{"mac": "52:54:00:99:00:01"}`,
		"passed":  `{"mac": "52:54:00:99:00:02", "tap": "enp1s0f0v3"}`,
	}
	for vm, nic := range out {
		l.announce(t, "node-1", vm, "running", nic)
	}
	for vm := range out {
		l.Eventually(t, vm+" is shown as one that can't be enforced", func() error {
			v, err := c.VM(t.Context(), vm)
			if err == nil && (len(v.NICs) != 1 || v.NICs[0].Network != "unknown" || v.NICs[0].Enforceable) {
				err = fmt.Errorf("%+v", v.NICs)
			}
			return err
		})
		w, err := c.AddBlock(t.Context(), client.BlockRequest{Target: client.Target{VM: vm}, Reason: "abuse"},
			client.Write{Wait: true, Timeout: 5 * time.Second})
		if err != nil || w.Confirmed || len(w.Block.Unconfirmed) != 1 || !strings.Contains(w.Block.Unconfirmed[0].Why, "can't enforce") {
			t.Errorf("a block of %s: %+v, %v", vm, w, err)
		}
	}
	l.Eventually(t, "the node has the problem", func() error {
		if l.unenforceable(t) == "" {
			return errors.New("it has not")
		}
		return nil
	})
	l.Block(t, "node-1", client.Target{VM: "guest1"}) // for other guests the block is in force

	for vm, nic := range out {
		l.announce(t, "node-1", vm, "stopped", nic)
	}
	l.Eventually(t, "the problem ends with the guests", func() error {
		if text := l.unenforceable(t); text != "" {
			return errors.New(text)
		}
		return nil
	})
	l.announce(t, "node-1", "late", "running", `{"mac": "52:54:00:99:00:03", "tap": "late0"}`)
	l.Eventually(t, "the guest is known", func() error {
		_, err := c.VM(t.Context(), "late")
		return err
	})
	l.Block(t, "node-1", client.Target{VM: "late"})
	for _, command := range []string{
		"ip link add late0 type veth peer name late1", "ip link set late0 up", "ip link set late1 up", "ip route add 10.99.0.3 dev late0",
	} {
		if out, err := l.Exec(t.Context(), "node-1", strings.Fields(command)...); err != nil {
			t.Fatalf("%s: %v: %s", command, err, out)
		}
	}
	l.Eventually(t, "its tap is seen", func() error {
		v, err := c.VM(t.Context(), "late")
		switch {
		case err != nil:
			return err
		case !v.NICs[0].Enforceable:
			t.Fatalf("shown as one that can't be enforced: %+v", v.NICs)
		case v.NICs[0].Network != "routed":
			return fmt.Errorf("%+v", v.NICs)
		}
		return nil
	})
}
