package sense_test

import (
	"context"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/pki"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

const (
	leaderID   = "n1"
	voters     = fsm.DefaultVoters // the first nodes
	zones      = 3
	vmsPerNode = 20
	quotaBytes = 1_000_000_000_000
	// The first VMs of each node are in networks that span the fleet. These are IPv6 networks, because a /24 has too few addresses.
	wideNetworks = 3
)

// fleet is a simulated fleet. It must be used within a synctest bubble.
type fleet struct {
	t       *testing.T
	state   *apitest.Fleet
	nodes   []*node
	byID    map[string]*node
	network network
	api     http.Handler // of the last node
}

func newFleet(t *testing.T, size int) *fleet {
	f := &fleet{t: t, state: apitest.New(t), byID: map[string]*node{}}
	f.state.Form()
	for i := range size {
		n := f.addNode(i)
		for slot := range vmsPerNode {
			f.addGuest(n, newGuest(i, slot, size))
		}
	}
	log := slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn}))
	for _, n := range f.nodes {
		n.wire(log.With("node", n.id))
	}
	f.state.Screen = f.byID[leaderID].parts["notify"].Screen
	last := f.nodes[size-1]
	server, err := httpapi.New(api.Options{Backend: last, Routes: last.routes(), Logger: log})
	if err != nil {
		t.Fatal(err)
	}
	f.api = server.Handler()
	f.configure()
	return f
}

func (f *fleet) addNode(i int) *node {
	n := &node{
		Fleet: f.state, fleet: f, id: fmt.Sprint("n", i+1), zone: fmt.Sprint("z", i%zones+1), dir: f.t.TempDir(),
		nics: map[string][]fsm.NIC{},
	}
	f.nodes, f.byID[n.id] = append(f.nodes, n), n
	if n.id != leaderID {
		host, hash := fmt.Sprintf("[2001:db8:ffff::%x]", i), sha256.Sum256([]byte(n.id))
		f.state.Apply(fsm.CreateJoinToken{ID: n.id, Hash: hash, TTL: time.Minute})
		f.state.Apply(fsm.AdmitNode{Token: n.id, Hash: hash, Node: fsm.Admission{
			ID: n.id, Name: n.id, Zone: n.zone, Address: host + ":7420", Gossip: host + ":7421", KeyHash: hash,
			NotAfter: time.Now().Add(pki.LeafLifetime), Format: fsm.Format,
		}})
		f.state.Apply(fsm.DeleteJoinToken{ID: n.id})
	}
	return n
}

func wideNetwork(i int) netip.Prefix {
	return netip.MustParsePrefix(fmt.Sprintf("2001:db8:%x::/48", i+1))
}

// newGuest returns a VM of a node. Each account has four VMs on different nodes, so neighbouring lines of the invoice share few nodes.
func newGuest(node, slot, nodes int) *guest {
	number := node*vmsPerNode + slot
	high, low := byte(number>>8), byte(number)
	address := netip.AddrFrom4([4]byte{198, 18, high, low})
	if slot < wideNetworks {
		bytes := wideNetwork(slot).Addr().As16()
		bytes[6], bytes[7], bytes[15] = high, low, 1
		address = netip.AddrFrom16(bytes)
	}
	return &guest{
		id: fmt.Sprintf("vm-%05d", number), owner: fmt.Sprintf("customer-%05d", (slot*nodes+node)/4),
		nic:     fsm.NIC{MAC: fsm.MAC{0x52, 0x54, 0, 0, high, low}, Tap: fmt.Sprint("tap", slot), Addresses: []netip.Addr{address}},
		booted:  time.Now().Add(-time.Duration(number) * time.Second),
		scanned: slot >= vmsPerNode-2, guessing: slot == wideNetworks,
	}
}

// addGuest writes a VM with its quota and its case into the state. The API would not accept a quota that has existed for a month.
func (f *fleet) addGuest(n *node, g *guest) {
	n.guests, n.nics[g.id] = append(n.guests, g), []fsm.NIC{g.nic}
	f.state.Apply(fsm.ObserveVM{ID: g.id, Name: g.id, Node: n.id, NICs: n.nics[g.id], Phase: fsm.PhaseRunning, Epoch: 1})
	f.state.Apply(fsm.DeclareVM{ID: g.id, Owner: g.owner})
	f.state.Apply(fsmtest.PutObject(fsm.ObjectQuota, objects.OfVM+g.id, map[string]any{
		"bytes": quotaBytes, "counts": "both", "day": 1, "zone": "UTC", "then": "block", "vms": []string{g.id},
	}, 0))
	if !g.guessing {
		return
	}
	now := time.Now().UTC()
	reported := incident.Incident{
		VM: g.id, Node: n.id, Kind: incident.Reported + "guessing", Began: now,
		Case: &incident.Case{Check: incident.Confirmed, From: now.Add(-5 * time.Minute), To: now, LastReport: now},
	}
	vm, _ := f.state.View().VM(g.id)
	reported.SetVM(vm)
	f.state.Apply(fsmtest.PutObject(incident.Object, incident.CaseID(now, g.id, reported.Kind), reported, 0))
}

// configure closes mail for all VMs, and sets up messages and policies.
func (f *fleet) configure() {
	f.state.Apply(fsm.AddBlock{
		Target: fsm.Target{AllVMs: true}, Terms: fsm.Terms{Kind: fsm.Ports, Direction: fsm.Out,
			Ports: []fsm.PortRange{{Protocol: 6, First: 25, Last: 25}}},
	})
	f.request(http.MethodPut, "/v1/notify/gateways/phone", `{"url": "gammu://n1"}`)
	f.request(http.MethodPut, "/v1/notify/recipients/ann", `{"channel": "sms", "address": "+12025550100"}`)
	f.request(http.MethodPut, "/v1/notify/rules/problems", `{"events": ["problem"], "recipients": ["ann"]}`)
	f.request(http.MethodPut, "/v1/policies/floods", `{"on": ["syn_flood", "udp_flood"], "mode": "act", "steps": [{"kind": "gate"}]}`)
	f.request(http.MethodPut, "/v1/policies/cases", `{"on": ["report_guessing"], "mode": "propose", "steps": [{"kind": "drop"}]}`)
}

// start starts the nodes one after the other, so that their timers do not fire together. stop returns after their loops have ended.
func (f *fleet) start(within time.Duration) (stop func()) {
	ctx, cancel := context.WithCancel(f.t.Context())
	var loops sync.WaitGroup
	for _, n := range f.nodes {
		for _, run := range n.loops {
			loops.Go(func() {
				if err := run(ctx); err != nil && ctx.Err() == nil {
					f.t.Errorf("a loop of %s has failed: %v", n.id, err)
				}
			})
		}
		time.Sleep(within / time.Duration(len(f.nodes)))
	}
	return func() {
		cancel()
		loops.Wait()
	}
}

// request sends a request to the API, and returns the body of the answer and the number of calls between nodes that it took.
func (f *fleet) request(method, path, body string) (answer []byte, calls int) {
	f.t.Helper()
	r := httptest.NewRequestWithContext(context.WithValue(f.t.Context(), apiRequest{}, true), method, path, strings.NewReader(body))
	r.Header.Set("Authorization", "Bearer "+apitest.Tokens()["root"])
	r.Header.Set("Content-Type", "application/json")
	w := httptest.NewRecorder()
	for _, c := range f.network.during(func() { f.api.ServeHTTP(w, r) }) {
		if c.forAPI {
			calls++
		}
	}
	if w.Code >= http.StatusMultipleChoices {
		f.t.Fatalf("%s %s: %d %s", method, path, w.Code, w.Body)
	}
	return w.Body.Bytes(), calls
}
