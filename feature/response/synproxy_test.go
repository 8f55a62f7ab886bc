package response

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"maps"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/table"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/incident"
)

// fakeKernel stands for the kernel of a node. It has the declared tables, and connections that the SYN proxy has accepted.
type fakeKernel struct {
	feature.Table
	feature.Connections
	tables []table.Table
	lacks  error
	serves []string // clients whose connections were made through the SYN proxy
}

func (k *fakeKernel) node(n feature.Node) feature.Node {
	n.Tables = feature.Tables{New: func(string) feature.Table { return k }}
	n.Extras = feature.Extras{feature.Responding{Proxied: k}}
	return n
}

func (k *fakeKernel) Supports(context.Context, ...table.Table) error { return k.lacks }

func (k *fakeKernel) Apply(_ context.Context, tables ...table.Table) error {
	k.tables = tables
	return nil
}

func (k *fakeKernel) Elements(context.Context) (map[string]table.Elements, error) {
	sets := map[string]table.Elements{}
	for _, t := range k.tables {
		for _, s := range t.Sets {
			sets[s.Name] = s.Elements
		}
	}
	return sets, nil
}

func (k *fakeKernel) List(_ context.Context, to []netip.Prefix) (list [][]byte, err error) {
	for _, c := range k.serves {
		list = append(list, []byte(c+" to "+to[0].String()))
	}
	return list, nil
}

func (k *fakeKernel) Add(_ context.Context, connections [][]byte, replace bool) error {
	if replace {
		k.serves = nil
	}
	for _, c := range connections {
		k.serves = append(k.serves, string(c))
	}
	return nil
}

func (k *fakeKernel) Delete(context.Context, []netip.Prefix) error {
	k.serves = nil
	return nil
}

// proxyNode is a node, n1, with a routed VM and a bridged one.
type proxyNode struct {
	*proxy
	kernel *fakeKernel
	fleet  *fleet
	nics   map[string][]fsm.NIC
}

func newProxyNode(f *fleet) *proxyNode {
	n := &proxyNode{kernel: &fakeKernel{}, fleet: f, nics: map[string][]fsm.NIC{
		"vm-1": {{Tap: "rt0", Network: fsm.NetworkRouted}}, "vm-2": {{Tap: "vnet0", Network: fsm.NetworkBridge}},
	}}
	n.proxy = newProxy(n.kernel.node(feature.Node{
		ID: "n1", Log: slog.New(slog.NewTextHandler(f.t.Output(), nil)), Guests: func() iter.Seq2[string, []fsm.NIC] { return maps.All(n.nics) },
	}))
	topic, can := askSynProxy.By(n.Can)
	f.Set(func() { f.Peers["n1"] = &apitest.Member{Answers: map[string]fsm.Answerer{topic: can}} })
	return n
}

// answers reconciles and returns the services for which the kernel answers.
func (n *proxyNode) answers() string {
	n.fleet.t.Helper()
	synctest.Wait()
	s := feature.State{View: n.fleet.View(), Reset: true, CaughtUp: true, Local: enforce.Local{Reported: true, NICs: enforce.MapOf(n.nics)}}
	if err := n.Reconcile(n.fleet.t.Context(), s); err != nil {
		n.fleet.t.Fatal(err)
	}
	var out []string
	for _, s := range n.table.services {
		out = append(out, fmt.Sprintf("%s %d-%d", s.Prefix, s.First, s.Last))
	}
	return strings.Join(out, ", ")
}

const attackedPorts = `{"vm":%q,"kind":"syn_flood","seen":{"sources":[],"to_ports":[{"of":"TCP 443","percent":90},{"of":"TCP 22","percent":5},{"of":"UDP 53","percent":10}]}}`

// TestSynProxyFromItsBeginningToItsEnd: the node of the VM answers for the ports that are attacked until the blocks of the response would
// end.
func TestSynProxyFromItsBeginningToItsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		n := newProxyNode(f)
		f.policy("syn", `{"mode":"act","steps":[{"kind":"synproxy"},{"kind":"limit","after":"1m","rate":{"packets_per_second":1000}}]}`)
		_, stop := f.lead()
		defer stop()
		f.incident("i1", "vm-1", "syn_flood", false)
		want(t, "while nobody has looked at the packets", n.answers(), "")
		f.Apply(fsm.PutObject{Kind: incident.Object, ID: "i1", Data: fmt.Sprintf(attackedPorts, "vm-1")})
		want(t, "attacked", n.answers(), "192.0.2.1/32 443-443")
		want(t, "attacked", f.blocks("vm-1"), "")
		f.incident("i1", "vm-1", "syn_flood", true)
		time.Sleep(9 * time.Minute)
		want(t, "nine minutes after the attack", n.answers(), "192.0.2.1/32 443-443")
		time.Sleep(2 * time.Minute)
		want(t, "eleven minutes after the attack", n.answers(), "")
		want(t, "eleven minutes after the attack", f.state("i1"), stateOver)
	})
}

// TestANodeThatCantAnswerSaysSo, and the policy goes on with its next step.
func TestANodeThatCantAnswerSaysSo(t *testing.T) {
	for vm, why := range map[string]string{"vm-1": "no such rule", "vm-2": "only pass a bridge", "vm-3": "does not run here"} {
		synctest.Test(t, func(t *testing.T) {
			f := newFleet(t)
			n := newProxyNode(f)
			n.kernel.lacks = errors.New("no such rule")
			f.policy("syn", `{"mode":"act","steps":[{"kind":"synproxy","ports":["tcp/443"]},{"kind":"limit","rate":{"packets_per_second":1000}}]}`)
			_, stop := f.lead()
			defer stop()
			f.incident("i1", vm, "syn_flood", false)
			want(t, vm, f.blocks(vm)+n.answers(), "limit active 10m")
			if a := responses(f.View())["i1"]; !strings.Contains(a.Why, why) || a.State != stateActing {
				t.Errorf("the answer about %s is %+v", vm, a)
			}
		})
	}
}

// TestSynProxyFollowsTheVM: the SYN proxy ends on the node that the VM has left, and begins on the node where the VM arrives. A node that
// can't answer requests reports a problem.
func TestSynProxyFollowsTheVM(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		n := newProxyNode(f)
		f.policy("syn", `{"mode":"act","steps":[{"kind":"synproxy","ports":["tcp/443"]}]}`)
		_, stop := f.lead()
		defer stop()
		f.incident("i1", "vm-1", "syn_flood", false)
		want(t, "at its node", n.answers(), "192.0.2.1/32 443-443")
		nics := n.nics
		n.nics = map[string][]fsm.NIC{}
		want(t, "it has left", n.answers(), "")
		n.nics = nics
		want(t, "it has come back", n.answers(), "192.0.2.1/32 443-443")
		n.kernel.lacks = errors.New("no such rule")
		want(t, "at a node that can't do it", n.answers(), "")
		want(t, "the problem", n.problem(time.Now()), "VM vm-1: no such rule")
	})
}

// TestAServiceThatEndedLosesItsRules: also while the kernel answers for others, so that the rules do not pile up.
func TestAServiceThatEndedLosesItsRules(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kernel := &fakeKernel{}
		k := &synTable{table: kernel, proxied: kernel}
		https := service{Prefix: netip.MustParsePrefix("192.0.2.1/32"), First: 443, Last: 443}
		ssh := service{Prefix: https.Prefix, First: 22, Last: 22}
		for _, services := range [][]service{{https, ssh}, {https}} {
			if err := k.Apply(t.Context(), services); err != nil {
				t.Fatal(err)
			}
		}
		for _, wanted := range []bool{true, false} {
			if err := k.Release(t.Context()); err != nil {
				t.Fatal(err)
			}
			if got := fmt.Sprint(kernel.tables); strings.Contains(got, "dport 22") != wanted || !strings.Contains(got, "dport 443") {
				t.Errorf("rules of the service that ended: want %t\n%s", wanted, got)
			}
			time.Sleep(releaseInterval)
		}
	})
}
