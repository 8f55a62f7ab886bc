package sense

import (
	"cmp"
	"context"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/sense/internal/detect"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/console"
)

const (
	ignoredPath = "/v1/ignored-destinations"
	// maxIgnored is low, because each destination takes a slot of the packet counter for every NIC.
	maxIgnored = 16
)

// ignoredDestination is a prefix that some detectors ignore for all VMs. It is stored as an exemption of the prefix for each kind.
type ignoredDestination struct {
	Destination string   `json:"destination,omitempty" maxLength:"64" doc:"The prefix. It is ignored in requests"`
	Kinds       []string `json:"kinds" nullable:"false" minItems:"1" maxItems:"32" doc:"Kinds of abuse by VMs" example:"mail"`
	Note        string   `json:"note,omitempty" maxLength:"1024"`
}

type ignoredList struct {
	Items []ignoredDestination `json:"items" nullable:"false"`
}

// ignoredDestinations returns the traffic that is expected of all VMs, by kind.
func ignoredDestinations(view *fsm.View) map[string][]detect.Expected {
	byKind := map[string][]detect.Expected{}
	for e := range view.AddressExemptions() {
		if kind := e.From.Incident; e.From.Remote.IsValid() {
			byKind[kind] = append(byKind[kind], detect.Expected{Remote: e.From.Remote, Rate: float64(e.From.Rate)})
		}
	}
	return byKind
}

func ignoredRoutes() []api.Route {
	return []api.Route{
		api.Get(ignoredPath, "list-ignored-destinations", "List the destinations that detectors ignore for all VMs", api.ScopeInfrastructure,
			listIgnored),
		api.Handle(api.Operation{
			Method: http.MethodPut, Path: ignoredPath + "/{id}", ID: "put-ignored-destination", Scope: fsm.ScopeAdmin,
			Summary: "Have detectors ignore traffic of all VMs to an address or prefix", Codes: []wire.Code{wire.CodeConflict, wire.CodeUpgrade},
		}, putIgnored),
		api.Handle(api.Operation{
			Method: http.MethodDelete, Path: ignoredPath + "/{id}", ID: "delete-ignored-destination", Summary: "Stop ignoring a destination",
			Status: http.StatusNoContent, Scope: fsm.ScopeAdmin, Codes: []wire.Code{wire.CodeNotFound},
		}, deleteIgnored),
	}
}

func listIgnored(_ context.Context, f api.Fleet, _ *struct{}) (*feature.Output[ignoredList], error) {
	return &feature.Output[ignoredList]{Body: ignoredList{Items: allIgnored(f.View())}}, nil
}

func allIgnored(view *fsm.View) []ignoredDestination {
	all := []ignoredDestination{}
	for e := range view.AddressExemptions() { // by subject
		if !e.From.Remote.IsValid() {
			continue
		}
		if prefix := e.Subject.Prefix.String(); len(all) == 0 || all[len(all)-1].Destination != prefix {
			all = append(all, ignoredDestination{Destination: prefix, Note: e.Note})
		}
		last := &all[len(all)-1]
		last.Kinds = append(last.Kinds, e.From.Incident)
	}
	return all
}

// parseDestination reads an address or prefix. It refuses one that is so wide that it would rather switch a detector off.
func parseDestination(field, text string) (netip.Prefix, error) {
	p, refused := api.ParsePrefix(field, text)
	if refused != nil {
		return p, api.RefuseField(field, text, "%s", refused.Detail)
	}
	if p.Bits() < 16 || p.Addr().Is6() && p.Bits() < 32 {
		return p, api.RefuseField(field, text, "is too wide for a destination; the widest are /16 for IPv4 and /32 for IPv6")
	}
	return p, nil
}

type ignoreInput struct {
	api.WriteInput
	ID   string `path:"id" maxLength:"255" doc:"An address or prefix"`
	Body ignoredDestination
}

func putIgnored(ctx context.Context, f api.Fleet, in *ignoreInput) (*feature.Output[ignoredDestination], error) {
	p, err := parseDestination("path.id", in.ID)
	if err != nil {
		return nil, err
	}
	body := in.Body
	body.Destination, body.Kinds = p.String(), slices.Compact(slices.Sorted(slices.Values(body.Kinds)))
	all := allIgnored(f.View())
	if i := slices.IndexFunc(all, func(d ignoredDestination) bool { return d.Destination == body.Destination }); i >= 0 {
		body.Note = cmp.Or(body.Note, all[i].Note) // each kind has its own exemption, so a new kind would have no note
	} else if len(all) >= maxIgnored {
		return nil, api.Refuse(wire.CodeConflict, "%d destinations are ignored already; remove some, or name a wider prefix", len(all))
	}
	ops := stopIgnoring(f.View(), p, body.Kinds)
	var abuses []string
	for _, r := range detect.Rules() {
		if r.FromVM { // attackers could forge an ignored source
			abuses = append(abuses, r.ID)
		}
	}
	for _, kind := range body.Kinds {
		if !slices.Contains(abuses, kind) {
			return nil, api.RefuseField("body.kinds", kind, "is not a kind of abuse by a VM; the kinds are %s", strings.Join(abuses, ", "))
		}
		// Without Remote, the exemption would also pause the blocks of a VM that has this address.
		ops = append(ops, fsm.GrantExemption{Subject: fsm.Target{Prefix: p}, From: fsm.Cause{Incident: kind, Remote: p}, Note: body.Note})
	}
	return &feature.Output[ignoredDestination]{Body: body}, proposeAll(ctx, f, in.WriteInput, ops)
}

// stopIgnoring returns the ops that end a destination's exemptions from all kinds of incidents but some.
func stopIgnoring(view *fsm.View, p netip.Prefix, keep []string) (ops []fsm.Op) {
	for _, e := range view.ExemptionsOn(fsm.Target{Prefix: p}) {
		if e.From.Remote.IsValid() && !slices.Contains(keep, e.From.Incident) {
			ops = append(ops, fsm.EndExemption{ID: e.ID})
		}
	}
	return ops
}

type destinationInput struct {
	api.WriteInput
	ID string `path:"id" maxLength:"255" doc:"An address or prefix"`
}

func deleteIgnored(ctx context.Context, f api.Fleet, in *destinationInput) (*struct{}, error) {
	p, err := parseDestination("path.id", in.ID)
	if err != nil {
		return nil, err
	}
	if ops := stopIgnoring(f.View(), p, nil); len(ops) > 0 {
		return nil, proposeAll(ctx, f, in.WriteInput, ops)
	}
	if f.Answered(ctx, in.Key) {
		return nil, nil
	}
	return nil, api.Refuse(wire.CodeNotFound, "%s is not an ignored destination", p)
}

type ignoreCmd struct {
	Destination string   `arg:"" help:"An address or prefix, such as that of your mail relay."`
	On          []string `sets:"kinds" required:"" placeholder:"KIND" help:"Kinds of abuse, as in palisade incident thresholds. They replace those that the destination has."`
	Note        string   `help:"Free-text note: why it is ignored."`
}

func (c *ignoreCmd) Run(ctx context.Context, t console.Terminal) error {
	ignored := ignoredDestination{Kinds: c.On, Note: c.Note}
	if err := t.Put(ctx, ignoredPath+"/"+url.PathEscape(c.Destination), ignored, &ignored); err != nil {
		return err
	}
	if t.JSON() {
		return t.PrintJSON(ignored)
	}
	return t.PrintText("traffic to " + ignored.Destination + " no longer counts as " + strings.Join(ignored.Kinds, " or ") + "\n")
}

type unignoreCmd struct {
	Destination string `arg:"" help:"As in: palisade incident ignored"`
}

func (c *unignoreCmd) Run(ctx context.Context, t console.Terminal) error {
	return t.Send(ctx, http.MethodDelete, ignoredPath+"/"+url.PathEscape(c.Destination), nil, nil)
}

type ignoredCmd struct{}

func (*ignoredCmd) Run(ctx context.Context, t console.Terminal) error {
	return console.Show(ctx, t, ignoredPath, nil, func(out *ignoredList) error {
		var rows [][]string
		for _, i := range out.Items {
			rows = append(rows, []string{i.Destination, strings.Join(i.Kinds, " "), i.Note})
		}
		return t.PrintTable([]string{"DESTINATION", "KINDS", "NOTE"}, rows)
	})
}
