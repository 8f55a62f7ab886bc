package test

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/testutil/probe"
)

// setAntiSpoofing sets the anti-spoofing of a guest through a node, and waits until the guest's own node has applied it.
func (l *lab) setAntiSpoofing(t *testing.T, node, guest, to string, bound bool) {
	t.Helper()
	l.AwaitApplied(t) // the last change of the guest may have gone through another node
	v, err := l.Clients[node].VM(t.Context(), guest)
	if err != nil {
		t.Fatal(err)
	}
	body := client.VMRequest{Name: v.Name, Owner: v.Owner, Addresses: v.Declared, SourceGuard: to}
	if _, err := l.Clients[node].PutVM(t.Context(), v.ID, body, client.Write{IfMatch: v.Revision}); err != nil {
		t.Fatal(err)
	}
	l.awaitBound(t, node, guest, bound)
}

func (l *lab) awaitBound(t *testing.T, node, guest string, bound bool) {
	t.Helper()
	g, err := l.Guest(guest)
	if err != nil {
		t.Fatal(err)
	}
	l.Eventually(t, fmt.Sprintf("%s is bound: %t", guest, bound), func() error {
		v, err := l.Clients[node].VM(t.Context(), guest)
		switch s := v.GuardedSource; {
		case err != nil:
			return err
		case bound && (s == nil || !s.MACs || !s.Addresses):
			return fmt.Errorf("%+v", s)
		case !bound && s != nil:
			return fmt.Errorf("%+v", s)
		case !bound && strings.Contains(l.Ruleset(t, g.Node), fmt.Sprintf("%q . ", g.Tap)):
			return errors.New("it is in the kernel")
		}
		return nil
	})
}

// TestSlowAGuestUsesItsOwnAddressesAlone turns anti-spoofing on and off through the API, for a guest and for the fleet. While it is on,
// packets from false addresses are dropped. The guest's own traffic and that of others continues.
func TestSlowAGuestUsesItsOwnAddressesAlone(t *testing.T) {
	l := sharedLab(t)
	v4, _ := l.Ends(t, "guest1")
	near, _ := l.Ends(t, "guest2")
	other := v4
	for range 100 {
		other.Addr = other.Addr.Next()
	}
	if out, err := l.Exec(t.Context(), "guest1", "ip", "addr", "add", other.Addr.String()+"/32", "dev", "eth0"); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	f := l.Flows(t)
	pretended := f.One("guest1", "guest2", other, near)
	own := append(f.UDP("guest1", "guest2"), f.UDP("guest1", "guest3")...)
	own = append(own, f.UDP("guest2", fleet.Outside)...)
	own = append(own, f.UDP("guest7", "guest3")...)
	f.Passing(append([]*probe.Flow{pretended}, own...))

	l.setAntiSpoofing(t, "node-2", "guest1", "on", true)
	began := time.Now()
	f.Silent([]*probe.Flow{pretended}, began)
	l.Eventually(t, "the API counts what was dropped", func() error {
		v, err := l.Clients["node-3"].VM(t.Context(), "guest1")
		if err == nil && (v.GuardedSource == nil || v.GuardedSource.Dropped.Packets == 0 || v.SourceGuard != "on") {
			err = fmt.Errorf("%s, %+v", v.SourceGuard, v.GuardedSource)
		}
		return err
	})
	l.setAntiSpoofing(t, "node-3", "guest1", "inherit", false)
	f.Passing([]*probe.Flow{pretended})

	fleetWide := func(to string) {
		t.Helper()
		s, err := l.Clients["node-1"].Settings(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		s.SourceGuard = to
		if _, err = l.Clients["node-1"].PutSettings(t.Context(), s.SettingsRequest, client.Write{IfMatch: s.Revision}); err != nil {
			t.Fatal(err)
		}
	}
	fleetWide("on")
	for _, g := range []string{"guest1", "guest2", "guest3", "guest7"} {
		l.awaitBound(t, "node-1", g, true)
	}
	began = time.Now()
	f.Silent([]*probe.Flow{pretended}, began)
	fleetWide("off")
	for _, g := range []string{"guest1", "guest2", "guest3", "guest7"} {
		l.awaitBound(t, "node-1", g, false)
	}
	f.Passing([]*probe.Flow{pretended})
	f.Lossless(own)
	if out, err := l.Exec(t.Context(), "guest1", "ip", "addr", "del", other.Addr.String()+"/32", "dev", "eth0"); err != nil {
		t.Errorf("%v: %s", err, out)
	}
}

// TestABlockedGuestGetsAnInterface adds a second interface with another MAC and address to a blocked guest. It is blocked as soon as the
// inventory reports it, and no other guest is affected.
func TestABlockedGuestGetsAnInterface(t *testing.T) {
	l := sharedLab(t)
	g, err := l.Guest("guest1")
	if err != nil {
		t.Fatal(err)
	}
	n, err := l.Node(g.Node)
	if err != nil {
		t.Fatal(err)
	}
	f := l.Flows(t)
	unblocked := f.UDP("guest2", "guest3")
	f.Passing(unblocked)
	l.Block(t, "node-2", client.Target{VM: g.VM})
	m := l.machine(t, g.Node)
	const tap, mac = "hot0", "52:54:00:99:99:02"
	v4, _ := l.Ends(t, "guest1")
	near, _ := l.Ends(t, "guest2")
	for range 101 {
		v4.Addr = v4.Addr.Next()
	}
	add := exec.CommandContext(t.Context(), "ip", "-n", n.Netns, "link", "add", tap, "type", "veth", "peer", "name", "eth1",
		"address", mac, "netns", g.Netns)
	if out, err := add.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	m.exec(t, "ip", "link", "set", tap, "master", "br0", "up")
	file := filepath.Join(n.Dir, "vms.d", g.VM+".json")
	original, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		m.exec(t, "ip", "link", "del", tap)
		if err := os.WriteFile(file, original, 0o600); err != nil {
			t.Error(err)
		}
	}()
	for _, args := range []string{"link set eth1 up", "addr add " + v4.Addr.String() + "/32 dev eth1", "route add " + near.Addr.String() +
		"/32 dev eth1 src " + v4.Addr.String()} {
		if out, err := l.Exec(t.Context(), "guest1", append([]string{"ip"}, strings.Fields(args)...)...); err != nil {
			t.Fatalf("ip %s: %v: %s", args, err, out)
		}
	}
	var doc map[string]any
	if err := json.Unmarshal(original, &doc); err != nil {
		t.Fatal(err)
	}
	doc["nics"] = append(doc["nics"].([]any), map[string]any{"mac": mac, "tap": tap})
	changed, err := json.Marshal(doc)
	if err != nil {
		t.Fatal(err)
	}
	flow := f.One("guest1", "guest2", v4, near)
	f.Passing([]*probe.Flow{flow}) // the inventory has not reported it yet
	draft := file + ".draft"
	if err := errors.Join(os.WriteFile(draft, changed, 0o600), os.Rename(draft, file)); err != nil {
		t.Fatal(err)
	}
	l.Eventually(t, "the interface is bound", func() error {
		if !strings.Contains(l.Ruleset(t, g.Node), `"`+tap+`"`) {
			return errors.New("it is not in the kernel")
		}
		return nil
	})
	began := time.Now()
	f.Silent([]*probe.Flow{flow}, began)
	f.Lossless(unblocked)
}
