package sense

import (
	"cmp"
	"context"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/tenancy"
)

type incidentsInput struct {
	VM    string `query:"vm" maxLength:"255" doc:"Only of this VM: its id, or a name that only one has"`
	Limit int    `query:"limit" minimum:"1" maximum:"1000" default:"100"`
}

// Incidents is the body of GET /v1/incidents.
type Incidents struct {
	Items []Listed `json:"items" nullable:"false"`
	Total int      `json:"total"`
}

func incidents(ctx context.Context, f api.Fleet, in *incidentsInput) (*feature.Output[Incidents], error) {
	vm, err := feature.VMID(f, "vm", in.VM)
	if err != nil {
		return nil, err
	}
	all := newestFirst(f.View(), vm)
	out := Incidents{Items: []Listed{}, Total: len(all)}
	out.Items = append(out.Items, all[:min(len(all), in.Limit)]...)
	var shown []*Listed
	for i := range out.Items {
		shown = append(shown, &out.Items[i])
		out.Items[i].setBlocked(ctx, f, func() *incident.Summary {
			record, _ := kindRecord.Get(f.View(), out.Items[i].ID)
			return record.summary()
		})
	}
	setGateEffects(ctx, f, shown...)
	return &feature.Output[Incidents]{Body: out}, nil
}

type incidentInput struct {
	ID string `path:"id" maxLength:"255"`
}

// Detailed is the body of GET /v1/incidents/{id}.
type Detailed struct {
	Listed
	Details
	ActiveBlocks []string `json:"active_blocks,omitempty" doc:"Ids of the blocks against this incident that are still in force, also after its end"`
	PeakMayBeLow bool     `json:"peak_may_be_low,omitempty" doc:"The VM was blocked, or its rate is still rising, so the peak is no basis for a threshold"`

	Victims []Victim `json:"victims,omitempty" nullable:"false" doc:"Of the kind spread_in: the VMs that it has hit, up to 5,000"`
}

func getOne(ctx context.Context, f api.Fleet, in *incidentInput) (*feature.Output[Detailed], error) {
	found, err := find(f, in.ID)
	if err != nil {
		return nil, err
	}
	if found.Ended == nil && found.Node != "" { // its node has later values than the replicated state
		if now, err := api.AskOne(ctx, f, askIncident, in.ID, found.Node); err == nil && now != nil {
			found = now
		}
	}
	if f.Needs(ctx, fsm.ScopeOperator, "the log") != nil {
		found.Log, found.LogCut, found.LogProblem = nil, false, ""
	}
	out := Detailed{Listed: listed(f.View(), in.ID, found.Incident, new(tenancy.Reader)), Details: found.Details}
	out.ActiveBlocks = shared.ActiveBlocksOf(f.View(), in.ID)
	out.Victims = victimsOf(f.View(), in.ID, &found.Incident)
	out.setBlocked(ctx, f, found.summary)
	setGateEffects(ctx, f, &out.Listed)
	out.PeakMayBeLow = incident.KindOf(found.Kind).FromVM && found.peakIsUnreliable(0)
	return &feature.Output[Detailed]{Body: out}, nil
}

func find(f api.Fleet, id string) (*Record, error) {
	record, known := kindRecord.Get(f.View(), id)
	if !known {
		return nil, api.Refuse(wire.CodeNotFound, "there is no incident %s", strconv.QuoteToASCII(id))
	}
	return &record, nil
}

type packetsOutput struct {
	ContentType string `header:"Content-Type"`
	Body        []byte
}

// askPackets asks a node for the packets of an incident, by its id.
const askPackets fsm.Question[string, []byte] = "incident_packets"

// packetsWait is how long a node may take to send the packets of an incident, which can have 600 KB.
const packetsWait = 10 * time.Second

// Packets answers askPackets.
func (e *evidence) Packets(_ context.Context, id string) *[]byte {
	data, err := e.store.load(id)
	if err != nil {
		e.node.Log.Warn("the packets of an incident can't be read", "incident", id, "err", err)
	}
	return &data
}

func incidentPackets(ctx context.Context, f api.Fleet, in *incidentInput) (*packetsOutput, error) {
	found, err := find(f, in.ID)
	if err != nil {
		return nil, err
	}
	if found.Seen == nil || found.Seen.Bytes == 0 {
		return nil, api.Refuse(wire.CodeNotFound, "no packets were kept of this incident")
	}
	data, err := api.AskOneFor(ctx, f, packetsWait, askPackets, in.ID, found.Seen.Node)
	switch {
	case err != nil:
		return nil, api.Refuse(wire.CodeNotFound, "the packets can't be had now: %s %s", found.Seen.Node, err)
	case data == nil || len(*data) == 0:
		return nil, api.Refuse(wire.CodeNotFound, "%s has deleted the packets to make room", found.Seen.Node)
	}
	if err := f.RecordDownload(ctx, "packets of incident "+in.ID); err != nil {
		return nil, err
	}
	return &packetsOutput{"application/vnd.tcpdump.pcap", *data}, nil
}

type thresholdsInput struct {
	VM      string `query:"vm" maxLength:"255" doc:"Show the thresholds that apply to this VM. Without a parameter, those for VMs without thresholds of their own"`
	Account string `query:"account" maxLength:"255" doc:"Show those for VMs of this account without thresholds of their own"`
	Prefix  string `query:"prefix" maxLength:"64" doc:"Show those for VMs with an address in this prefix, without thresholds of their own" example:"192.0.2.0/24"`
	Sudden  bool   `query:"sudden" doc:"Show instead the lower values from which a sudden change is an incident. A kind whose threshold was set has none"`
	Own     bool   `query:"own" doc:"Show instead only those that were set for exactly this VM, account or prefix, or else for the fleet"`
}

func thresholds(_ context.Context, f api.Fleet, in *thresholdsInput) (*feature.Output[Thresholds], error) {
	vm, err := feature.VMID(f, "vm", in.VM)
	if err != nil {
		return nil, err
	}
	if in.Own {
		return ownThresholds(f, vm, in)
	}
	sets := thresholdSetsOf(f.View())
	if known, ok := f.View().VM(vm); ok && in.Sudden {
		return &feature.Output[Thresholds]{Body: sets.sudden(sets.specific(vm, known.Owner, known.OwnAddresses))}, nil
	}
	if in.VM != "" && !in.Sudden {
		return &feature.Output[Thresholds]{Body: thresholdsOf(f.View(), vm)}, nil
	}
	var inside []netip.Prefix
	if in.Prefix != "" {
		p, err := parsePrefix("query.prefix", in.Prefix)
		if err != nil {
			return nil, err
		}
		inside = append(inside, p)
	}
	addresses := func() []netip.Prefix { return inside }
	all, _ := sets.merged("", in.Account, addresses)
	if in.Sudden {
		all = sets.sudden(sets.specific(vm, in.Account, addresses))
	}
	return &feature.Output[Thresholds]{Body: all}, nil
}

// ownThresholds returns the thresholds that a request's subject does not inherit. vm is the id of in.VM.
func ownThresholds(f api.Fleet, vm string, in *thresholdsInput) (*feature.Output[Thresholds], error) {
	object := ofFleet
	switch {
	case in.VM != "":
		object = ofVM + vm
	case in.Account != "":
		object = ofAccount + in.Account
	case in.Prefix != "":
		p, err := parsePrefix("query.prefix", in.Prefix)
		if err != nil {
			return nil, err
		}
		object = objectOfPrefix(p)
	}
	own := Thresholds{}
	set, _ := kindThresholds.Get(f.View(), object)
	maps.Copy(own, set)
	return &feature.Output[Thresholds]{Body: own}, nil
}

func objectOfPrefix(p netip.Prefix) string {
	return ofPrefix + strings.Replace(p.String(), "/", "_", 1)
}

// parsePrefix reads a prefix in any form that a block can have, and removes the bits beyond its length. The error names the field.
func parsePrefix(field, text string) (netip.Prefix, error) {
	if p, err := netip.ParsePrefix(text); err == nil {
		return p.Masked(), nil
	}
	p, refused := api.ParsePrefix(field, text)
	if refused != nil {
		return p, api.RefuseField(field, text, "%s", refused.Detail)
	}
	return p, nil
}

// thresholdsObject checks the body of PUT /v1/ceilings/{id} and returns the id of the object to write. Kinds that are missing in the body
// keep their thresholds.
func thresholdsObject(f api.Fleet, id string, body *Thresholds) (string, error) {
	for _, kind := range slices.Sorted(maps.Keys(*body)) {
		if err := (Thresholds{kind: (*body)[kind]}).Validate(); err != nil {
			p := api.Refuse(wire.CodeInvalid, "%s", err)
			p.Errors = []wire.FieldError{{Location: "body." + kind, Message: p.Detail}}
			return "", p
		}
	}
	object := id
	prefix, isPrefix := strings.CutPrefix(id, ofPrefix)
	switch {
	case isPrefix:
		p, err := parsePrefix("path.id", prefix)
		if err != nil {
			return "", err
		}
		object = objectOfPrefix(p)
	case id != ofFleet && !strings.HasPrefix(id, ofAccount):
		vm, err := f.ResolveVM("id", id)
		if name, marked := strings.CutPrefix(id, ofVM); marked && err != nil { // a VM's own name can begin with vm:, too
			vm, err = f.ResolveVM("id", name)
		}
		if err != nil {
			return "", err
		}
		object = ofVM + vm.ID
	}
	set, _ := kindThresholds.Get(f.View(), object)
	for kind, v := range set {
		if _, given := (*body)[kind]; !given {
			(*body)[kind] = v
		}
	}
	return object, nil
}

// quiet is how long the value must stay below the threshold until the incident ends.
const quiet = time.Minute

// newestFirst returns the incidents of a VM, or of all VMs if vm is empty. Open incidents come before ended ones, and in both groups
// notes about quotas come last. Otherwise the newest comes first.
func newestFirst(view *fsm.View, vm string) (out []Listed) {
	past := new(tenancy.Reader)
	stored := shared.Incidents.Objects(view)
	if vm != "" {
		stored = shared.Incidents.OfVM(view, vm)
	}
	for o, i := range shared.Incidents.Each(stored) {
		out = append(out, listed(view, o.ID, i, past))
	}
	slices.SortStableFunc(out, func(a, b Listed) int {
		return cmp.Or(firstIf(a.Ended == nil, b.Ended == nil), firstIf(!incident.IsQuota(a.Kind), !incident.IsQuota(b.Kind)),
			b.Began.Compare(a.Began), cmp.Compare(a.ID, b.ID))
	})
	return out
}

func listed(view *fsm.View, id string, i incident.Incident, past *tenancy.Reader) Listed {
	i.Complete(view, past)
	l := Listed{ID: id, Incident: i}
	if now, ok := view.VM(i.VM); ok && now.Owner != i.Owner {
		l.OwnerNow = now.Owner
	}
	if i.Ended == nil {
		response, _ := shared.Responses.Get(view, id)
		l.OnTrial = response.OnTrial && response.State == "acting"
	}
	return l
}

// Listed is an incident with the present state of its VM.
type Listed struct {
	ID string `json:"id"`
	incident.Incident
	OwnerNow string `json:"owner_now,omitempty" doc:"Present owner of the VM, if it has changed since the incident began"`
	Blocked  bool   `json:"blocked" doc:"A block stops the traffic of this incident now"`
	Gated    bool   `json:"gated,omitempty" doc:"The attacked VM has a gate now; gate_effect says whether that helps"`
	OnTrial  bool   `json:"on_trial,omitempty" doc:"The customer has said that they have fixed it, so the policy's blocks are lifted until the abuse returns"`

	GateEffect *GateEffect `json:"gate_effect,omitempty" doc:"Of an open incident behind a gate; missing if its node does not answer"`
	// Restriction is missing if no block applies.
	Restriction *wire.Restriction `json:"restriction,omitempty" doc:"What blocks do to the VM or account now"`
}

// askIncident asks a node for an incident that it tracks, by its id. The replicated state only learns of large changes, so the course that
// is stored there ends with the last large change.
const askIncident fsm.Question[string, Record] = "incident"

// Current answers askIncident. It returns nil if the node does not track the incident.
func (d *detector) Current(_ context.Context, id string) *Record {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, o := range d.open {
		if o.id != id {
			continue
		}
		return new(o.record.copied())
	}
	return nil
}
