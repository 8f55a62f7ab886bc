package neutron

import (
	"context"
	"fmt"
	"iter"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/neutron/internal/cloud"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/testutil/featuretest"
)

// fleet has a leader whose rounds the test starts.
type fleet struct {
	*apitest.Fleet
	t      testing.TB
	cloud  *standIn
	poller *poller
	api    http.Handler
	now    time.Time
}

// reversed stands for the voters' key.
type reversed struct{}

func (r reversed) Open(_, _ string, data []byte) ([]byte, error) { return r.Seal("", "", data) }

func (reversed) Seal(_, _ string, data []byte) ([]byte, error) {
	data = slices.Clone(data)
	slices.Reverse(data)
	return data, nil
}

func newFleet(t testing.TB) *fleet {
	f := &fleet{Fleet: apitest.New(t), t: t, cloud: newStandIn(t), now: time.Now()}
	f.Form()
	f.Apply(fsm.Network{Prefix: netip.MustParsePrefix("192.168.0.0/16")}.Put())
	f.poller = newPoller(new(featuretest.Node(f, feature.Node{Secrets: reversed{}, Now: func() time.Time { return f.now }})))
	server, err := httpapi.New(api.Options{Backend: f, Routes: routes()})
	if err != nil {
		t.Fatal(err)
	}
	f.api = server.Handler()
	if w := f.connect(secret); w.Code != http.StatusOK {
		t.Fatal(w.Body)
	}
	return f
}

func (f *fleet) Ask(ctx context.Context, _ string, q fsm.Query) (fsm.Report, error) {
	return featuretest.Answer(ctx, f.poller.parts().Answers, q), nil
}

func (f *fleet) call(method, body string) *httptest.ResponseRecorder {
	r := httptest.NewRequest(method, route, strings.NewReader(body))
	r.Header.Set("Authorization", "Bearer "+apitest.Tokens()["root"])
	r.Header.Set("Content-Type", "application/json")
	w := httptest.NewRecorder()
	f.api.ServeHTTP(w, r)
	return w
}

func (f *fleet) connect(secret string) *httptest.ResponseRecorder {
	const body = `{"auth_url": "%s/v3", "application_credential_id": "a", "application_credential_secret": %q}`
	return f.call(http.MethodPut, fmt.Sprintf(body, f.cloud.URL, secret))
}

// addServer runs a VM with a new port.
func (f *fleet) addServer(id, project, network, address string) *cloud.Port {
	port := f.cloud.addPort(project, network, address)
	port.Device = id
	mac, _ := fsm.ParseMAC(port.MAC)
	nics := []fsm.NIC{{MAC: mac, Tap: tapOf(port), ManagedBy: "openstack"}}
	f.Apply(fsm.ObserveVM{ID: id, Node: "n1", Phase: fsm.PhaseRunning, Epoch: 1, NICs: nics})
	return port
}

func (f *fleet) round() error {
	f.now = f.now.Add(interval)
	_, err := f.poller.round(f.t.Context())
	return err
}

func (f *fleet) holders() (all []string) {
	for vm := range f.View().VMs("") {
		for _, a := range vm.Assignments {
			all = append(all, fmt.Sprintf("%s %s %s", vm.ID, a.Use, fsm.Target{Prefix: a.Prefix}))
		}
	}
	for _, held := range shared.AccountAddresses.All(f.View()) {
		for _, a := range held.Addresses {
			all = append(all, held.Account+" "+a.Prefix.Addr().String())
		}
	}
	slices.Sort(all)
	return all
}

// expect runs a round, and compares all assignments.
func (f *fleet) expect(want ...string) {
	f.t.Helper()
	if err := f.round(); err != nil {
		f.t.Fatal(err)
	}
	if got := f.holders(); !slices.Equal(got, want) {
		f.t.Errorf("got  %q\nwant %q", got, want)
	}
}

func (f *fleet) lastGap() shared.CoverageGap {
	c, _ := shared.SourceCoverage.Get(f.View(), source)
	return c.Gaps[len(c.Gaps)-1]
}

func TestAFloatingAddressFollowsItsPort(t *testing.T) {
	f := newFleet(t)
	a, b := f.addServer("a", "ann", "tenant", "192.168.0.1").ID, f.addServer("b", "bob", "public", "203.0.113.2").ID
	f.cloud.addFloating("ann", "public", "203.0.113.50", a)
	f.expect("a allowed 192.168.0.1", "a translated 203.0.113.50", "b nic 203.0.113.2")

	index := f.View().Index()
	f.cloud.change(func() { f.cloud.token++ })
	if err := f.round(); err != nil || f.View().Index() != index {
		t.Errorf("an unchanged round with an expired token: %v, %d log entries", err, f.View().Index()-index)
	}
	f.cloud.change(func() { f.cloud.FloatingIPs[0].Port = "" })
	f.Apply(fsm.DeclareVM{ID: "a", Owner: "whmcs:7"})
	f.expect("a allowed 192.168.0.1", "b nic 203.0.113.2", "whmcs:7 203.0.113.50")
	f.cloud.change(func() { f.cloud.FloatingIPs[0].Port = b })
	f.expect("a allowed 192.168.0.1", "b nic 203.0.113.2", "b translated 203.0.113.50")
	f.Apply(fsm.ObserveVM{ID: "b", Node: "n1", Phase: fsm.PhaseRemoved, Epoch: 1}) // shelved
	f.expect("a allowed 192.168.0.1", "openstack:bob 203.0.113.2", "whmcs:7 203.0.113.50")
	f.call(http.MethodDelete, "")
	f.expect()
}

func TestATenantCannotClaimOrPlantAnAddress(t *testing.T) {
	f := newFleet(t)
	victim := *f.addServer("a", "ann", "public", "203.0.113.2")
	f.cloud.addFloating("ann", "public", "203.0.113.50", victim.ID)
	squatter := f.addServer("b", "bob", "own-external", "203.0.113.2").ID
	f.cloud.addFloating("bob", "own-external", "203.0.113.50", squatter)
	hiding := f.addServer("c", "bob", "public", "203.0.113.3")
	hiding.Device, hiding.DeviceOwner = "a", cloud.OwnerGateway
	hiding.Pairs = []cloud.AddressPair{{Address: "203.0.113.2"}, {Address: "0.0.0.0/0"}, {Address: "198.51.100.0/24"}, {Address: "x"}}
	planted := f.cloud.addPort("bob", "public", "203.0.113.4")
	planted.Device, planted.MAC = "a", victim.MAC
	f.expect("a nic 203.0.113.2", "a translated 203.0.113.50", "b allowed 203.0.113.2", "c nic 203.0.113.3", "openstack:bob 203.0.113.4")
}

func TestSharedAddresses(t *testing.T) {
	f := newFleet(t)
	f.addServer("a", "ann", "public", "203.0.113.2").Pairs = []cloud.AddressPair{{Address: "203.0.113.9"}}
	f.cloud.addPort("ann", "public", "203.0.113.9")
	f.addServer("b", "bob", "tenant", "192.168.0.2")
	f.addServer("c", "cat", "tenant", "192.168.0.3")
	f.cloud.Routers = []cloud.Router{{ID: "r", Project: "admin"}}
	inside := f.cloud.addPort("admin", "tenant", "192.168.0.1")
	inside.Device, inside.DeviceOwner = "r", "network:router_interface"
	gateway := f.cloud.addPort("", "public", "203.0.113.1")
	gateway.Device, gateway.DeviceOwner = "r", cloud.OwnerGateway
	f.expect("a nic 203.0.113.2", "a nic 203.0.113.9", "b allowed 192.168.0.2", "c allowed 192.168.0.3",
		"openstack:bob 203.0.113.1", "openstack:cat 203.0.113.1")
}

func TestAHalfReadCloudRemovesNothing(t *testing.T) {
	for want, damage := range map[string]func(*standIn){
		"503":                  func(s *standIn) { s.failPages = true },
		"ports of running VMs": func(s *standIn) { s.Ports = nil },
		"floating addresses":   func(s *standIn) { s.FloatingIPs = nil },
		"subnets":              func(s *standIn) { s.Subnets = nil },
		"RBAC":                 func(s *standIn) { s.Policies = nil },
	} {
		f := newFleet(t)
		f.cloud.addFloating("ann", "public", "203.0.113.50", f.addServer("a", "ann", "tenant", "192.168.0.1").ID)
		known, whole := []string{"a allowed 192.168.0.1", "a translated 203.0.113.50"}, f.cloud.Snapshot
		f.expect(known...)
		lastRead := f.now
		f.cloud.change(func() { damage(f.cloud) })
		if f.round() == nil || !strings.Contains(f.poller.progress.problem(), want) || !slices.Equal(f.holders(), known) {
			t.Errorf("%s: the problem is %q, the holders are %q", want, f.poller.progress.problem(), f.holders())
		}
		f.cloud.change(func() { f.cloud.Snapshot, f.cloud.failPages = whole, false })
		f.expect(known...)
		if gap := f.lastGap(); !gap.From.Equal(lastRead) || !gap.Until.Equal(f.now) || f.poller.progress.problem() != "" {
			t.Errorf("%s: the gap is %v, the problem is %q", want, gap, f.poller.progress.problem())
		}
	}
}

func TestTheTimeWithoutALeaderIsAGap(t *testing.T) {
	f := newFleet(t)
	f.expect()
	died := f.now
	f.now = f.now.Add(time.Hour)
	f.poller.reset()
	f.poller.node.Leaderless = func(uint64, time.Duration) iter.Seq2[time.Time, time.Time] {
		return maps.All(map[time.Time]time.Time{died: f.now})
	}
	f.expect()
	if gap := f.lastGap(); !gap.From.Equal(died.Add(-promisedDelay)) || !gap.Until.Equal(f.now) {
		t.Errorf("the leader died at %v, and the gap is %v", died, gap)
	}
}

func TestASlowRoundIsAGap(t *testing.T) {
	f := newFleet(t)
	f.expect()
	f.now = f.now.Add(4 * time.Minute)
	f.expect()
	c, _ := shared.SourceCoverage.Get(f.View(), source)
	if c.Delay != promisedDelay || !f.lastGap().Until.Equal(f.now) || !strings.Contains(f.poller.progress.problem(), "slowly") {
		t.Errorf("%+v, and the problem is %q", c, f.poller.progress.problem())
	}
}

func TestDeletedPortsDoNotStopTheSource(t *testing.T) {
	f := newFleet(t)
	for i, project := range []string{"ann", "bob", "cat", "cat", "cat"} {
		f.addServer(fmt.Sprint("vm", i), project, "public", fmt.Sprint("203.0.113.", i))
	}
	f.cloud.Ports = f.cloud.Ports[:2]
	f.expect("vm0 nic 203.0.113.0", "vm1 nic 203.0.113.1")
}

func TestRemovalRevivesNoStaleDeclaration(t *testing.T) {
	f := newFleet(t)
	f.Apply(fsm.DeclareVM{ID: "old"})
	f.Apply(fsm.OverruleAddresses{ID: "old", Overruled: []fsm.Overruled{{Prefix: netip.MustParsePrefix("203.0.113.1/32"), Source: source}}})
	if w := f.call(http.MethodDelete, ""); w.Code != http.StatusConflict {
		t.Errorf("%d %s", w.Code, w.Body)
	}
}

func TestNoGapIsForgotten(t *testing.T) {
	var c shared.Coverage
	at := func(i int) time.Time { return time.Unix(int64(i*i*10+10), 123456789) }
	for i := range 2 * maxGaps {
		openGap(&c, at(i))
		closeGap(&c, at(i).Add(time.Second))
	}
	for i := range 2 * maxGaps {
		if !slices.ContainsFunc(c.Gaps, func(g shared.CoverageGap) bool { return !g.From.After(at(i)) && g.Until.After(at(i)) }) {
			t.Errorf("gap %d is lost", i)
		}
	}
	if size := len(shared.SourceCoverage.Put(source, c, nil).Data); size > fsm.MaxObjectBytes {
		t.Errorf("the coverage has %d bytes", size)
	}
}

func TestOnlyAWorkingCredentialIsStored(t *testing.T) {
	f := newFleet(t)
	if w := f.connect("mistyped"); !strings.Contains(w.Body.String(), "log in to Keystone: the server answers 401") {
		t.Errorf("%d %s", w.Code, w.Body)
	}
	f.expect()
	if c, _ := connections.Get(f.View(), source); strings.Contains(fmt.Sprint(f.Proposals(), string(c.Sealed)), secret) {
		t.Error("the log has the secret")
	}
}

func TestANewCredentialDoesNotShowTheOldOnesError(t *testing.T) {
	f := newFleet(t)
	f.cloud.change(func() { f.cloud.failPages = true })
	if f.round() == nil {
		t.Fatal("the round has not failed")
	}
	f.connect(secret + "-2")
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if got := f.poller.await(ended, f.now); got.Error != "" {
		t.Error(got.Error)
	}
}

// BenchmarkRound measures an unchanged round, including the stand-in's work. Half of the ports are those of floating addresses.
func BenchmarkRound(b *testing.B) {
	for _, ports := range []int{2_000, 20_000} {
		b.Run(fmt.Sprint(ports, " ports"), func(b *testing.B) {
			f := newFleet(b)
			f.cloud.pageLimit = 1000
			for i := range ports / 2 {
				project, host := fmt.Sprint("p", i/5), fmt.Sprintf("%d.%d", i/256, i%256)
				f.cloud.addFloating(project, "public", "198.18."+host, f.addServer(fmt.Sprint("vm", i), project, "tenant", "192.168."+host).ID)
			}
			if err := f.round(); err != nil || len(f.holders()) != ports {
				b.Fatalf("%d assignments, %v", len(f.holders()), err)
			}
			index := f.View().Index()
			for b.Loop() {
				if err := f.round(); err != nil || f.View().Index() != index {
					b.Fatalf("%d log entries, %v", f.View().Index()-index, err)
				}
			}
		})
	}
}
