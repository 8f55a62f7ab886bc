package httpapi

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/httpapi/wire"
)

// guest is a VM as its hypervisor has it.
type guest struct {
	id, owner, node string
	epoch           uint64
	nic             fsm.NIC
}

// cuts is a fleet with simulated kernels: kernels has the elements that each node compiled last. While the agent of a node is dead, its
// elements stay as they are.
type cuts struct {
	*apitest.Fleet
	t       *testing.T
	s       *Server
	rnd     *rand.Rand
	guests  []*guest
	kernels map[string][]enforce.Element
	dead    map[string]bool
	blocks  []string
	made    int // VMs so far
}

// TestSlowWhatCutsAVMAgainstKernels takes random steps: it blocks, lifts, stops agents, and reinstalls, sells or moves VMs. After each
// step, the API must say correctly for each VM whether the kernel of its node drops its packets. It may only say that this is not known
// while the agent of that node is dead.
func TestSlowWhatCutsAVMAgainstKernels(t *testing.T) {
	cut, open, unknown := 0, 0, 0
	for seed := range uint64(12) {
		synctest.Test(t, func(t *testing.T) {
			c := &cuts{Fleet: newFleet(t, "n2", "n3"), t: t, rnd: rand.New(rand.NewPCG(seed, 37)), kernels: map[string][]enforce.Element{},
				dead: map[string]bool{}}
			c.s = newServer(t, c.Fleet)
			for i := range 6 {
				c.start(&guest{owner: fmt.Sprint("acct-", i%3), node: fmt.Sprint("n", i%3+1), nic: fsm.NIC{
					MAC: fsm.MAC{2, 0, 0, 0, 0, byte(i)}, Tap: fmt.Sprint("tap", i),
					Addresses: []netip.Addr{netip.AddrFrom4([4]byte{203, 0, 113, byte(i + 1)})},
				}})
			}
			story := ""
			for range 30 {
				story += "\n" + c.step()
				time.Sleep(15 * time.Second)
				c.settle()
				for _, g := range c.guests {
					r := decode[wire.VMDetail](t, c.s.do(t, request{path: "/v1/vms/" + g.id}), 200).Restriction
					dropped, doubt := c.drops(g), r.NotInForce+r.NotLifted
					switch {
					case doubt != "" && !c.dead[g.node]:
						t.Fatalf("seed %d: the agent of %s is alive, but the API doubts that %s is %s: %q%s", seed, g.node, g.id, r.Level, doubt, story)
					case doubt != "":
						unknown++
					case (r.Level == "full") != dropped:
						t.Fatalf("seed %d: %s is shown as %s, and the kernel of %s drops its packets: %t%s", seed, g.id, r.Level, g.node, dropped, story)
					case dropped:
						cut++
					default:
						open++
					}
				}
			}
		})
	}
	t.Logf("%d times a VM that is cut off, %d times one that is not, %d times not known", cut, open, unknown)
	if cut < 300 || open < 300 || unknown < 50 || unknown > cut {
		t.Error("the steps show hardly anything")
	}
}

// step changes one thing and says what.
func (c *cuts) step() string {
	c.blocks = slices.DeleteFunc(c.blocks, func(id string) bool { // a block on an address ends when its VM is sold
		b, _ := c.View().Block(id)
		return b.State.Over()
	})
	g := c.guests[c.rnd.IntN(len(c.guests))]
	node := fmt.Sprint("n", 2+c.rnd.IntN(2)) // never n1, whose agent answers the requests of the test
	switch kind := c.rnd.IntN(10); {
	case kind < 3 || len(c.blocks) == 0:
		target := []string{`"vm":"` + g.id, `"account":"` + g.owner, `"prefix":"` + g.nic.Addresses[0].String()}[c.rnd.IntN(3)] + `"`
		c.blocks = append(c.blocks, block(c.t, c.s, `{"target":{`+target+`}}`))
		return "block " + c.blocks[len(c.blocks)-1] + ": " + target
	case kind < 6:
		i := c.rnd.IntN(len(c.blocks))
		id := c.blocks[i]
		c.blocks = slices.Delete(c.blocks, i, i+1)
		decode[wire.Block](c.t, c.s.do(c.t, request{method: "DELETE", path: "/v1/blocks/" + id}), 200)
		return "lift " + id
	case kind == 6:
		c.dead[node] = !c.dead[node]
		c.Set(func() { c.Peers[node].Down, c.Peers[node].Alive = c.dead[node], !c.dead[node] })
		return fmt.Sprintf("%s is dead: %t", node, c.dead[node])
	case kind == 7 && !c.dead[g.node]:
		before := *g
		c.Apply(fsm.ObserveVM{ID: g.id, Node: g.node, Phase: fsm.PhaseRemoved, Epoch: g.epoch})
		c.guests = slices.DeleteFunc(c.guests, func(x *guest) bool { return x == g })
		c.start(&guest{owner: before.owner, node: before.node, nic: before.nic})
		return before.id + " is made anew as " + c.guests[len(c.guests)-1].id
	case kind == 8:
		g.owner = fmt.Sprint("acct-", c.rnd.IntN(4))
		c.Apply(fsm.DeclareVM{ID: g.id, Owner: g.owner})
		return g.id + " is sold to " + g.owner
	case !c.dead[node]:
		g.node = node
		g.epoch++
		c.observe(g)
		return g.id + " moves to " + node
	}
	return "nothing"
}

func (c *cuts) start(g *guest) {
	c.made++
	g.id, g.epoch = fmt.Sprint("vm", c.made), 1
	c.guests = append(c.guests, g)
	c.observe(g)
	c.Apply(fsm.DeclareVM{ID: g.id, Owner: g.owner})
}

func (c *cuts) observe(g *guest) {
	c.Apply(fsm.ObserveVM{ID: g.id, Name: g.id, Node: g.node, Phase: fsm.PhaseRunning, Epoch: g.epoch, NICs: []fsm.NIC{g.nic}})
}

// settle updates the kernels of all nodes with a live agent, and makes the server ask these nodes.
func (c *cuts) settle() {
	for i := range 3 {
		node := fmt.Sprint("n", i+1)
		if c.dead[node] {
			continue
		}
		c.Set(func() { c.Peers[node].LastHeard = time.Now() })
		here := map[string][]fsm.NIC{}
		for _, g := range c.guests {
			if g.node == node {
				here[g.id] = []fsm.NIC{g.nic}
			}
		}
		c.kernels[node] = enforce.NewCompiler().Reset(c.View(), enforce.Local{Node: node, NICs: enforce.MapOf(here), Reported: true}).Add
	}
	decode[wire.Status](c.t, c.s.do(c.t, request{path: "/v1/status"}), 200)
}

// drops reports whether the kernel of a guest's node drops its packets.
func (c *cuts) drops(g *guest) bool {
	return slices.ContainsFunc(c.kernels[g.node], func(e enforce.Element) bool {
		return e.Tap == g.nic.Tap || e.MAC == g.nic.MAC || e.Prefix.IsValid() && e.Prefix.Contains(g.nic.Addresses[0])
	})
}
