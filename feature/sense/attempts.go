package sense

import (
	"cmp"
	"context"
	"net/url"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/sense/internal/detect"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/node/fanout"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/language"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/text"
)

const attemptsPath = "/v1/blocked-attempts"

// maxAttemptVMs limits the VMs about which one request asks.
const maxAttemptVMs = 5000

// BlockedAttempt is abuse or an attack that goes on behind a block, and would get through without it.
type BlockedAttempt struct {
	VM       string  `json:"vm" doc:"Its id"`
	Name     string  `json:"name" doc:"Of the VM"`
	Kind     string  `json:"kind" doc:"A kind of incident"`
	Rate     float64 `json:"rate" doc:"The present value, with what blocks drop, in the unit of the kind's peak"`
	Incident string  `json:"incident,omitempty" doc:"Missing if no incident is open: blocked attempts begin none"`
}

// BlockedAttempts is the body of GET /v1/blocked-attempts.
type BlockedAttempts struct {
	Items  []BlockedAttempt  `json:"items" nullable:"false"`
	Silent []wire.SilentNode `json:"silent" nullable:"false" doc:"Nodes that have some of these VMs, and did not answer"`
}

type attemptsInput struct {
	Blocks string `query:"blocks" maxLength:"8192" doc:"Ids of blocks, separated by commas. Those that are not in force are ignored"`
	VM     string `query:"vm" maxLength:"255" doc:"Only this VM: its id, or a name that only one has. Without blocks, all its blocks count"`
}

func attemptsRoute() api.Route {
	return api.Get(attemptsPath, "list-blocked-attempts", "List the abuse and the attacks that go on behind some blocks", fsm.ScopeViewer,
		listAttempts, wire.CodeNotFound, wire.CodeAmbiguous)
}

func listAttempts(ctx context.Context, f api.Fleet, in *attemptsInput) (*feature.Output[BlockedAttempts], error) {
	if in.Blocks == "" && in.VM == "" {
		return nil, api.Refuse(wire.CodeInvalid, "give blocks, a vm, or both")
	}
	only, err := feature.VMID(f, "vm", in.VM)
	if err != nil {
		return nil, err
	}
	view := f.View()
	blocks := blocksByVM(view, strings.FieldsFunc(in.Blocks, func(r rune) bool { return r == ',' }), only)
	var vms, nodes []string
	for id := range blocks {
		if vm, _ := view.VM(id); vm.State == fsm.VMRunning || vm.State == fsm.VMMigrating {
			vms, nodes = append(vms, id), append(nodes, vm.Node)
		}
	}
	out := BlockedAttempts{Items: []BlockedAttempt{}, Silent: []wire.SilentNode{}}
	if len(vms) == 0 {
		return &feature.Output[BlockedAttempts]{Body: out}, nil
	}
	slices.Sort(nodes)
	answers, silent := fanout.Ask(ctx, f.Only(slices.Compact(nodes)), askAttempts, vms)
	out.Silent = silent
	for _, answer := range answers {
		for _, a := range *answer.Answer {
			vm, known := view.VM(a.VM)
			if known && vm.Node == answer.Node && slices.ContainsFunc(blocks[a.VM], func(b *fsm.Block) bool { return hinders(b, a.Kind) }) {
				a.Name = vm.Name
				out.Items = append(out.Items, a)
			}
		}
	}
	slices.SortFunc(out.Items, func(a, b BlockedAttempt) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.VM, b.VM), cmp.Compare(a.Kind, b.Kind))
	})
	return &feature.Output[BlockedAttempts]{Body: out}, nil
}

// blocksByVM returns the active blocks with these ids, by the VMs that they apply to. If only names a VM, it leaves out the others, and
// no ids mean all its blocks.
func blocksByVM(view *fsm.View, ids []string, only string) map[string][]*fsm.Block {
	byVM := map[string][]*fsm.Block{}
	if vm, known := view.VM(only); known {
		for _, b := range view.ApplyingTo(vm) {
			if len(ids) == 0 || slices.Contains(ids, b.ID) {
				byVM[only] = append(byVM[only], b)
			}
		}
		return byVM
	}
	for _, id := range ids {
		b, known := view.Block(id)
		if !known || b.State != fsm.BlockActive {
			continue
		}
		for vm := range view.Targeted(b.Target) {
			if len(byVM) < maxAttemptVMs && slices.ContainsFunc(view.ApplyingTo(vm), func(h *fsm.Block) bool { return h.ID == id }) {
				byVM[vm.ID] = append(byVM[vm.ID], b)
			}
		}
	}
	return byVM
}

// hinders reports whether a block can drop packets of a kind of incident.
func hinders(b *fsm.Block, kind string) bool {
	fromVM := incident.KindOf(kind).FromVM
	switch {
	case b.CutsOff(), b.SparesReplies(): // in the other direction, it drops the answers
		return true
	case fromVM && !b.ActsOn(fsm.Out), !fromVM && !b.ActsOn(fsm.In):
		return false
	case !b.ClosesPorts(), flowsOf(kind) == nil:
		return true
	}
	return slices.ContainsFunc(flowsOf(kind), func(t flow) bool {
		ofProtocol := func(p fsm.PortRange) bool { return p.Protocol == t.protocol }
		return t.closedBy(b) || t.port == 0 && slices.ContainsFunc(b.Ports, ofProtocol)
	})
}

// askAttempts asks a node what those of the given VMs that run there try now, and what is tried against them.
const askAttempts fsm.Question[[]string, []BlockedAttempt] = "attempts"

// Attempts answers askAttempts.
func (d *detector) Attempts(_ context.Context, vms []string) *[]BlockedAttempt {
	view, all := d.node.View(), []BlockedAttempt{}
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, vm := range vms {
		if m, here := d.latest[vm]; here {
			all = append(all, d.attemptsOf(view, vm, m.WithAttempts())...)
		}
	}
	return &all
}

// attemptsOf returns the present values of a VM's open incidents and cases, and of abuse that only blocks keep from being an incident.
// The caller holds mu.
func (d *detector) attemptsOf(view *fsm.View, vm string, m *detect.Moment) (all []BlockedAttempt) {
	rules := d.rulesOf(vm)
	unreported := map[int]float64{}
	for _, f := range detect.Judge(rules, d.thresholdsOf(vm), &detect.Habit{}, m, 0) {
		if rules[f.Rule].FromVM && !d.causedByBlocks(view, vm, f, m) {
			unreported[f.Rule] = f.Value
		}
	}
	for i := range rules {
		r := &rules[i]
		a := BlockedAttempt{VM: vm, Kind: r.ID, Rate: unreported[i]}
		if o := d.open[[2]string{vm, r.ID}]; o != nil && o.record.Ended == nil {
			// Below its threshold, the value of a flood is mostly ordinary traffic.
			if r.Minute || d.last.Sub(o.last) < staleReading && o.tried >= o.record.Ceiling {
				a.Incident, a.Rate = o.id, o.tried
			}
		} else if r.Minute || r.ID == "scan" {
			// Behind a block, a few ordinary connections look like a scan, too.
			id, level := openCase(view, vm, r.ID)
			if value := r.Value(m); id != "" && (r.Minute || value >= level) {
				a.Incident, a.Rate = id, value
			}
		}
		if a.Rate >= 1 {
			all = append(all, a)
		}
	}
	return all
}

// openCase returns the id of a VM's confirmed case about a kind of abuse, or "", and the connections a second that confirm a report.
func openCase(view *fsm.View, vm, kind string) (id string, level float64) {
	const countedFor = 5 * time.Minute // see incident.AllKinds
	for o, i := range shared.Incidents.Each(shared.Incidents.OfVM(view, vm)) {
		if i.Kind == incident.Reported+kind && i.Ended == nil && i.Founded() {
			return o.ID, i.Ceiling / countedFor.Seconds()
		}
	}
	return "", 0
}

// WarnOfAttempts asks what goes on behind blocks, with the parameters of GET /v1/blocked-attempts. It returns a function that prints the
// warnings, because a command must ask before it lifts the blocks. It fails open: a caller who may not read incidents gets no warning.
func WarnOfAttempts(ctx context.Context, t console.Terminal, query url.Values) (warn func()) {
	var found BlockedAttempts
	if t.JSON() || t.Get(ctx, attemptsPath, query, &found) != nil {
		return func() {}
	}
	return func() {
		const maxLines = 10
		for _, a := range found.Items[:min(len(found.Items), maxLines)] {
			t.Note("palisade: warning: %s\n", text.OneLine(a.text(), unicode.ReplacementChar)) // customers choose names
		}
		if more := len(found.Items) - maxLines; more > 0 {
			t.Note("palisade: warning: and %d more like these\n", more)
		}
	}
}

func (a *BlockedAttempt) text() string {
	kind := incident.KindOf(a.Kind)
	what := " is still attacked behind the block: "
	if kind.FromVM {
		what = " keeps trying behind the block: "
	}
	return cmp.Or(a.Name, a.VM) + what + language.IncidentName(language.English, a.Kind) + ", " + incident.Figure(a.Rate) + " " + kind.Unit
}
