package spread

import (
	"context"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/linux/cores"
	"github.com/palisade/palisade/internal/node/fanout"
)

// Report says which cores of a node process packets.
type Report struct {
	Interfaces []CardCores   `json:"interfaces" nullable:"false" doc:"Physical NICs, and the interfaces that the config names"`
	Packets    []CorePackets `json:"packets" nullable:"false" doc:"How many packets each core processes, of all interfaces together"`
}

// CardCores is a network interface with receive queues.
type CardCores struct {
	Name   string `json:"name"`
	Queues int    `json:"queues" doc:"Receive queues"`
	Mode   string `json:"mode" enum:"off,hash,load,other" doc:"How its packets are spread over cores; other: another program or an administrator has set that"`
	Cores  string `json:"cores" doc:"The cores that they are spread over, as in 0-3,8; empty if they are not spread: then the core that takes the interrupt processes them"`
}

// CorePackets is the work of one core.
type CorePackets struct {
	Core    int     `json:"core"`
	Packets float64 `json:"packets" doc:"A second, in the last seconds"`
}

const askCores fsm.Question[struct{}, Report] = "cores"

// Answer answers askCores. It returns nil until the steerer has read the masks for the first time.
func (s *steerer) Answer(context.Context, struct{}) *Report {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.report.Interfaces == nil {
		return nil
	}
	out := s.report
	return &out
}

// show describes a NIC. The queues of a NIC usually have the same cores; if another program has given them different cores, show returns
// the cores of the first queue that has any.
func (s *steerer) show(c *nic) CardCores {
	out := CardCores{Name: c.name, Queues: len(c.queues), Mode: off}
	for _, q := range c.queues {
		if len(q.set) == 0 {
			continue
		}
		out.Mode, out.Cores = "other", cores.List(q.set)
		if s.memory.Ours(q.id, q.set) {
			out.Mode = s.cfg.Mode
		}
		break
	}
	return out
}

type input struct {
	Node string `query:"node" maxLength:"255" doc:"Only this node"`
}

// Cores is the body of GET /v1/cores.
type Cores struct {
	Nodes  []NodeCores       `json:"nodes" nullable:"false"`
	Silent []wire.SilentNode `json:"silent" nullable:"false"`
}

// NodeCores is the report of one node.
type NodeCores struct {
	Node string `json:"node"`
	Report
}

func ask(ctx context.Context, f api.Fleet, in *input) (*feature.Output[Cores], error) {
	nodes, err := f.OnlyNamed(in.Node)
	if err != nil {
		return nil, err
	}
	answers, silent := fanout.Ask(ctx, nodes, askCores, struct{}{})
	out := Cores{Nodes: []NodeCores{}, Silent: silent}
	for _, a := range answers {
		out.Nodes = append(out.Nodes, NodeCores{a.Node, *a.Answer})
	}
	return &feature.Output[Cores]{Body: out}, nil
}
