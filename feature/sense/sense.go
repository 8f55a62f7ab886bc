// Package sense monitors the traffic of VMs and detects abuse. Each node counts the packets of its own VMs and keeps the counts until it is
// asked for them.
package sense

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/internal/stored"
	"github.com/palisade/palisade/feature/internal/usage"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/node/fanout"
	"github.com/palisade/palisade/internal/node/nodereport"
)

// Config is the section [sense] of the config file.
type Config struct {
	// Counters is "ebpf", "tc" or "interfaces"; see docs/reference/detection.md.
	Counters string `toml:"counters"`
	// EvidenceMaxBytes limits the packets of incidents that this node keeps, 0: none.
	EvidenceMaxBytes int64 `toml:"evidence_max_bytes"`
	// UplinkMbit is how much each uplink can carry, in Mbit/s, if that is less than the speed of its NIC, or if that speed is unknown. 0: the
	// speed of the NIC.
	UplinkMbit int64 `toml:"uplink_mbit"`
}

// Validate implements feature.Config.
func (c *Config) Validate() error {
	if c.Counters != byEBPF && c.Counters != byTC && c.Counters != byInterface {
		return fmt.Errorf("counters: %q is not one of %q, %q and %q", c.Counters, byEBPF, byTC, byInterface)
	}
	if c.EvidenceMaxBytes < 0 {
		return fmt.Errorf("evidence_max_bytes: %d is less than 0", c.EvidenceMaxBytes)
	}
	if c.UplinkMbit < 0 {
		return fmt.Errorf("uplink_mbit: %d is less than 0", c.UplinkMbit)
	}
	return nil
}

const (
	byEBPF      = "ebpf"
	byTC        = "tc" // before Linux 6.6: cheaper than byEBPF, but in the way of bandwidth limits
	byInterface = "interfaces"
)

// New returns the feature.
func New() feature.Feature {
	return newFeature(func(n *feature.Node, counters string) counterReader { return newMeter(n.Log, n.View, counters) })
}

func newFeature(open func(n *feature.Node, counters string) counterReader) feature.Feature {
	cfg := &Config{Counters: byEBPF, EvidenceMaxBytes: 64 << 20}
	return feature.Feature{Name: "sense", Config: cfg, Commands: &commands{}, New: func(n feature.Node) feature.Parts {
		u := newUplinks(cfg.UplinkMbit)
		s := newSampler(n.Guests, u)
		e := newEvidence(n, cfg.EvidenceMaxBytes)
		d := newDetector(n, e.looks)
		total, limits := newSums(n), &quotas{node: n}
		s.judge, s.remotes, e.shown = d.look, d.splitRemotes, d.shown
		// Samples can be stored in a database, with one row for each minute. So their times must be those of the voters' clocks: the clock
		// of this node may be wrong.
		s.minute.publish = func(all *feature.Samples) {
			all.Begin = all.Begin.Add(time.Until(n.Now())).Round(time.Minute)
			total.take(all)
			n.Publish(all)
		}
		s.attacks = attackReporter{victims: d.victims, publish: n.Publish, now: n.Now}
		if logged := feature.Find[feature.Evidence](n.Extras).Logged; logged != nil {
			d.logs = &logReader{node: n.ID, agent: logged, kernel: readKernelLog}
		}
		u.busiest = func(in bool) (string, Rates) {
			id, rates := s.busiest(in)
			if vm, known := n.View().VM(id); known && vm.Name != "" {
				return vm.Name, rates
			}
			return id, rates
		}
		if n.Metrics != nil {
			n.Metrics.MustRegister(newIncidentCollector(n.View), newTrafficCollector(s))
		}
		m := &mover{detector: d, sampler: s}
		p := newPast(s)
		p.log.suppressed = func(vm string) bool { return isSuppressed(n.View(), vm) }
		answers := map[string]fsm.Answerer{}
		add := func(topic string, answer fsm.Answerer) { answers[topic] = answer }
		add(askTop.By(s.Top))
		add(askPackets.By(e.Packets))
		add(askFlows.By(newFlowCaptures(n).Answer))
		add(askPast.By(p.Answer))
		add(usage.AskActivity.By((&activity{past: p, view: n.View, now: n.Now}).Answer))
		add(askIncident.By(d.Current))
		add(askAttempts.By(d.Attempts))
		add(askGateEffects.By(d.GateEffects))
		add(askDiscarded.By(d.Discarded))
		add(askLoads.By(d.TakeLoads))
		add(askArrived.By(m.Take))
		add(askSums.By(total.Answer))
		add(askShares.By(d.Shares))
		add(askSample.By(d.Sample))
		return feature.Parts{
			Loops: []feature.Loop{{Name: "traffic", Run: func(ctx context.Context) error {
				return s.Run(ctx, &n, open(&n, cfg.Counters))
			}}, {Name: "past", Run: func(ctx context.Context) error { return p.Run(ctx, &n) }},
				{Name: "record", Run: d.Run}, {Name: "discarded", Run: d.readDiscarded},
				{Name: "usual", Run: d.keepUsual}, {Name: "evidence", Run: e.Run}, {Name: "moves", Run: m.Run},
				{Name: "activity", Run: func(ctx context.Context) error { return p.log.keep(ctx, n) }},
				{Name: "sums", Run: total.Run}},
			Leading: []feature.Loop{{Name: "incidents", Run: func(ctx context.Context) error { return tidy(ctx, n) }},
				{Name: "quotas", Run: limits.Run}, {Name: "spread", Run: (&spread{node: n}).Run}},
			Problems: []feature.Problem{{
				Code: "uplink_full", Severity: fsm.Warning, After: 10 * time.Second, Look: u.Problem,
				Advice: "Packets of all VMs are lost when an uplink is full. See who has the traffic: palisade traffic. Block an attacker or the target of an attack, or move VMs to other nodes.",
			}, {
				Code: "ceilings_unreported", Severity: fsm.Warning, Look: limits.problem,
				Advice: "The VMs and accounts beyond that number cause no notification, and no policy acts on them. Raise the thresholds traffic_day and traffic_month, or use quotas.",
			}},
			Answers: answers,
			Reported: nodereport.Contribution{
				Sections: []nodereport.Section{sharesSection(), sumsSection()},
				Keys:     func() []nodereport.Key { return append(p.keys(), total.keys()...) },
			},
			Routes: routes(),
		}
	}}
}

func routes() []api.Route {
	return append(ignoredRoutes(), resetRoute(), overridesRoute(), expectRoute(), attemptsRoute(), flowsRoute(), flowPacketsRoute(),
		api.Get("/v1/traffic", "traffic", "List the VMs with the most traffic now", fsm.ScopeViewer, traffic,
			wire.CodeNotFound, wire.CodeAmbiguous),
		api.Get("/v1/traffic/sums", "traffic-sums", "Say how much traffic a VM or an account has had today and this month",
			fsm.ScopeViewer, trafficSums, wire.CodeNotFound, wire.CodeAmbiguous),
		api.Get("/v1/vms/{id}/traffic", "vm-traffic", "Show the past traffic of a VM", fsm.ScopeViewer, pastTraffic,
			wire.CodeNotFound, wire.CodeAmbiguous),
		api.Get("/v1/incidents", "list-incidents", "List abuse by VMs and attacks on them, those that still last first", fsm.ScopeViewer,
			incidents, wire.CodeNotFound, wire.CodeAmbiguous),
		api.Get("/v1/incidents/{id}", "get-incident", "Show an incident: its course, main addresses and ports, and blocks",
			fsm.ScopeViewer, getOne, wire.CodeNotFound),
		api.Get("/v1/incidents/{id}/packets", "incident-packets", "Get the packets of an incident from its node, as a pcap file",
			fsm.ScopeOperator, incidentPackets, wire.CodeNotFound),
		api.Get("/v1/ceilings", "get-ceilings", "Show the thresholds at which traffic becomes an incident", fsm.ScopeViewer, thresholds,
			wire.CodeNotFound, wire.CodeAmbiguous),
		api.Put("/v1/ceilings/{id}", "put-ceilings",
			"Set thresholds for all VMs (fleet), for those of an account (account:NAME) or in a prefix (prefix:192.0.2.0/24), or for one VM (its id, or vm:NAME)",
			fsm.ScopeAdmin, kindThresholds.Name(), thresholdsObject,
			wire.CodeNotFound, wire.CodeAmbiguous),
	)
}

type trafficInput struct {
	Order string `query:"order" enum:"bytes,packets,bytes_in,bytes_out,packets_in,packets_out,connections,mail" default:"bytes" doc:"What the VMs are sorted by, the busiest first; in is to the VM"`
	Limit int    `query:"limit" minimum:"1" maximum:"500" default:"50"`
	VM    string `query:"vm" maxLength:"255" doc:"Only this VM: its id, or a name that only one has"`
	Node  string `query:"node" maxLength:"255" doc:"Only VMs on this node"`
}

// Traffic is the body of GET /v1/traffic.
type Traffic struct {
	Step      int               `json:"step" doc:"Length of a step, in seconds"`
	VMs       []Busy            `json:"vms" nullable:"false"`
	Uplinks   []NodeUplink      `json:"uplinks" nullable:"false" doc:"Interfaces that connect the nodes to their networks; empty if only one VM is asked for"`
	All       int               `json:"all" doc:"VMs whose traffic is known, on all nodes that answered"`
	Uncounted []Uncounted       `json:"uncounted" nullable:"false" doc:"VMs whose traffic can't be counted, or only in part, with the reason"`
	Silent    []wire.SilentNode `json:"silent" nullable:"false"`
}

// Busy is one VM in Traffic.
type Busy struct {
	VM      string    `json:"vm" doc:"Its id"`
	Name    string    `json:"name"`
	Owner   string    `json:"owner,omitempty"`
	Node    string    `json:"node"`
	Blocked bool      `json:"blocked" doc:"Some block applies to it"`
	In      Rates     `json:"in" doc:"To the VM, each second, in the last step"`
	Out     Rates     `json:"out" doc:"From the VM"`
	Mail    *uint64   `json:"mail" nullable:"true" doc:"Public connections to mail servers that the VM began in the last minute; null if its node can only count bytes and packets"`
	Until   time.Time `json:"until" doc:"End of the last step, by the node's clock"`
	Curve   Curve     `json:"curve" doc:"Bytes a second in each of the last steps, the oldest first"`

	Restriction *wire.Restriction `json:"restriction,omitempty" doc:"If it is blocked: how"`
}

// NodeUplink is an uplink of one node.
type NodeUplink struct {
	Node string `json:"node"`
	Uplink
}

// Uncounted is a VM whose traffic is not known.
type Uncounted struct {
	VM   string `json:"vm"`
	Node string `json:"node"`
	Why  string `json:"why"`
	Part bool   `json:"part" doc:"Only a part is missing: another interface of the VM is counted"`
}

func traffic(ctx context.Context, f api.Fleet, in *trafficInput) (*feature.Output[Traffic], error) {
	vm, err := feature.VMID(f, "vm", in.VM)
	if err != nil {
		return nil, err
	}
	if vm != "" {
		f = stored.Knowing(ctx, f, nodereport.Subject{VMs: []string{vm}})
	}
	q := topQuery{Order: in.Order, Most: in.Limit, VM: vm}
	nodes, err := f.OnlyNamed(in.Node)
	if err != nil {
		return nil, err
	}
	answers, silent := fanout.Ask(ctx, nodes, askTop, q)
	out := Traffic{Step: int(step / time.Second), VMs: []Busy{}, Uplinks: []NodeUplink{}, Uncounted: []Uncounted{}, Silent: silent}
	view := f.View()
	var guests []Guest
	from := map[string]fanout.Answer[topAnswer]{}
	for _, a := range answers {
		out.All += a.Answer.All
		for _, g := range a.Answer.Guests {
			// During a migration both nodes may report the VM. Either is good enough.
			if _, twice := from[g.VM]; !twice {
				guests = append(guests, g)
				from[g.VM] = a
			}
		}
		for vm, why := range a.Answer.Blind {
			if q.VM == "" || q.VM == vm {
				out.Uncounted = append(out.Uncounted, Uncounted{VM: vm, Node: a.Node, Why: why, Part: a.Answer.Partly[vm]})
			}
		}
		for _, u := range a.Answer.Uplinks {
			out.Uplinks = append(out.Uplinks, NodeUplink{a.Node, u})
		}
	}
	slices.SortFunc(out.Uplinks, func(a, b NodeUplink) int { return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.Name, b.Name)) })
	for _, g := range busiest(guests, q.Order, in.Limit) {
		b := Busy{VM: g.VM, Node: from[g.VM].Node, In: g.In, Out: g.Out, Mail: g.Mail, Until: from[g.VM].Answer.End, Curve: g.Curve}
		if vm, known := view.VM(g.VM); known {
			b.Name, b.Owner, b.Blocked = vm.Name, vm.Owner, view.Restriction(vm).Level != fsm.Unrestricted
		}
		if b.Blocked {
			b.Restriction = f.Restriction(ctx, fsm.Target{VM: g.VM})
		}
		out.VMs = append(out.VMs, b)
	}
	return &feature.Output[Traffic]{Body: out}, nil
}
