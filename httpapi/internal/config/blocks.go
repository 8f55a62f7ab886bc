package config

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/fleetconfig"
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// blockRule has the fields of a block that never change. A name refers to its block by them, because the block's id is unknown until the
// batch is committed, and differs after a restore.
type blockRule struct {
	Target wire.Target `json:"target"`
	wire.Terms
	Reason string `json:"reason"`
}

// standingBlock is the value of an entry. A file can't have EndsAt, so an end that staff have set shows as a difference.
type standingBlock struct {
	blockRule
	Note       string    `json:"note,omitempty"`
	PublicNote string    `json:"public_note,omitempty"`
	EndsAt     time.Time `json:"ends_at,omitzero"`
}

func ruleOf(b *fsm.Block) blockRule {
	terms := api.WireTerms(b.Terms)
	terms.Ports = append([]wire.Port(nil), terms.Ports...) // nil if empty, as in a rule that was decoded
	return blockRule{Target: api.WireTarget(b.Target), Terms: terms, Reason: b.Reason}
}

// mayStand reports whether a block is confirmed, has begun, and is not meant for a certain customer.
func mayStand(b *fsm.Block) bool {
	return (b.State == fsm.BlockActive || b.Paused()) && b.ConfirmBy.IsZero() && !b.IsForCustomer() && b.Incident == ""
}

// find returns the block with this rule, preferably one without an end; nil if there is none.
func (rule blockRule) find(view *fsm.View) (found *fsm.Block) {
	target := fsm.Target{List: rule.Target.List, AllVMs: rule.Target.AllVMs}
	target.Prefix, _ = api.ParsePrefix("", rule.Target.Prefix) // zero for other targets
	for b := range view.OpenOn(target) {
		if mayStand(b) && reflect.DeepEqual(ruleOf(b), rule) && (found == nil || !found.EndsAt.IsZero()) {
			found = b
		}
	}
	return found
}

// standingBlocks returns the blocks that a file has named. It adds the endless blocks on lists and on all VMs under generated names. Other
// blocks on prefixes are left out, because they may be bans or a customer's.
func standingBlocks(view *fsm.View) map[string]*fsm.Block {
	byName, named := map[string]*fsm.Block{}, map[*fsm.Block]bool{}
	for o, rule := range kindBlockName.All(view) {
		if b := rule.find(view); b != nil {
			byName[o.ID], named[b] = b, true
		}
	}
	for _, b := range slices.AppendSeq(slices.Collect(view.OpenOnLists()), view.OpenOn(fsm.Target{AllVMs: true})) {
		if rule := ruleOf(b); !named[b] && b.EndsAt.IsZero() && rule.find(view) == b {
			name := fmt.Sprintf("%.40s-%.6s", cmp.Or(b.Target.List, b.SenderList(), "all-vms"), hash(rule))
			for byName[name] != nil {
				name += "x"
			}
			byName[name] = b
		}
	}
	return byName
}

func blockEntries(view *fsm.View) map[string]objects.Entry {
	entries := map[string]objects.Entry{}
	for name, b := range standingBlocks(view) {
		entries[name] = objects.Entry{Value: standingBlock{blockRule: ruleOf(b), Note: b.Note, PublicNote: b.PublicNote, EndsAt: b.EndsAt}}
	}
	return entries
}

// putBlock gives a name to the block that an entry describes. It adds that block if the fleet lacks it, and lifts the name's earlier one.
func (p *planner) putBlock(ctx context.Context, s *step) *wire.Problem {
	target, _ := s.values["target"].(fleetconfig.Values)
	if slices.ContainsFunc([]string{"vm", "account", "to_vm", "to_account"}, func(field string) bool { return target[field] != nil }) {
		return api.RefuseField("body.target", nil, "want a prefix, a list or all_vms; blocks of customers are not in the file")
	}
	wanted, problem := p.normalizeBlock(ctx, s)
	if problem != nil {
		return problem
	}
	id := hash(wanted.blockRule)
	if other := p.blockPaths[id]; other != "" && other != s.path {
		return api.Refuse(wire.CodeInvalid, "is the same block as %s", other)
	}
	p.blockPaths[id] = s.path
	before := p.draft.view
	old, existing := standingBlocks(before)[s.name], wanted.find(before)
	replaces := old != nil && old != existing
	if replaces {
		if problem := p.removeBlock(ctx, s.name); problem != nil {
			return problem
		}
	}
	switch {
	case existing == nil, existing != old && !existing.EndsAt.IsZero(): // somebody else's temporary block stays as it is
		problem = s.route.Call(ctx, api.SimulatedRequest{Body: blockRequest(s), Force: p.request.Force})
	case existing.Note != wanted.Note || existing.PublicNote != wanted.PublicNote || !existing.EndsAt.IsZero():
		problem = p.draft.add(ctx, fsm.PatchBlock{ID: existing.ID, Note: &wanted.Note, PublicNote: &wanted.PublicNote, EndsAt: &time.Time{}})
	}
	if problem == nil && p.request.Force {
		problem = p.forceListBlock(ctx, wanted.find(p.draft.view))
	}
	if problem != nil {
		return problem
	}
	if replaces && losesExemptions(before, old, wanted.find(p.draft.view)) {
		reason := "replaces block " + old.ID + ", whose exemptions, or billing's right to grant them, would not apply to the new block"
		if !p.request.Force {
			return api.Refuse(wire.CodeConflict, "%s; use --force, and grant them again", reason)
		}
		p.draft.server.Fleet().WarnOverridden(ctx, []string{s.path + " " + reason})
	}
	if stored, _ := kindBlockName.Get(p.draft.view, s.name); hash(stored) == id {
		return nil
	}
	return p.draft.add(ctx, kindBlockName.Put(s.name, wanted.blockRule, nil))
}

// blockRequest returns the request that adds the block of an entry. A standing block never ends by itself, whoever has its address.
func blockRequest(s *step) fleetconfig.Values {
	return merge(s.values, fleetconfig.Values{"while_held": false})
}

// forceListBlock lifts the limit of addresses from a block on a list that was made without force. A feed's size shows only after the first
// apply, so admins repeat it with force.
func (p *planner) forceListBlock(ctx context.Context, b *fsm.Block) *wire.Problem {
	if b == nil || b.Target.List == "" || b.Forced {
		return nil
	}
	p.draft.server.Fleet().WarnOverridden(ctx, []string{fmt.Sprintf("the limit of addresses for block %s on %s", b.ID, b.Target)})
	return p.draft.add(ctx, fsm.PatchBlock{ID: b.ID, Force: true})
}

// normalizeBlock returns an entry as the state would have it, with defaults and sorted ports. It leaves the draft unchanged.
func (p *planner) normalizeBlock(ctx context.Context, s *step) (wanted standingBlock, problem *wire.Problem) {
	defaults := fleetconfig.Values{"kind": string(fsm.Drop), "direction": string(fsm.Both), "reason": fsm.ReasonManual}
	if s.values["new_only"] == true {
		defaults["direction"] = string(fsm.Out)
	}
	if s.values["from"] != nil {
		defaults["direction"] = string(fsm.In)
	}
	if current := s.get(p.draft.view, s.name); current.looksLike(&entry{values: merge(defaults, s.values)}) {
		return current.Value.(standingBlock), nil
	}
	checkpoint := *p.draft
	defer func() { *p.draft = checkpoint }()
	if problem = p.removeBlock(ctx, s.name); problem == nil { // the number of blocks on all VMs is limited
		problem = s.route.Call(api.WithWarnings(ctx, http.Header{}), api.SimulatedRequest{Body: blockRequest(s), Force: true})
	}
	if problem != nil {
		return wanted, problem
	}
	b := p.draft.lastBlock
	return standingBlock{blockRule: ruleOf(b), Note: b.Note, PublicNote: b.PublicNote}, nil
}

// removeBlock deletes a name. It also lifts the block, unless the file has given it another name.
func (p *planner) removeBlock(ctx context.Context, name string) *wire.Problem {
	all := standingBlocks(p.draft.view)
	if all[name] == nil {
		return nil
	}
	if _, stored := kindBlockName.Object(p.draft.view, name); stored {
		if problem := p.draft.add(ctx, kindBlockName.Delete(name, 0)); problem != nil {
			return problem
		}
	}
	for other, b := range all {
		if other != name && b == all[name] {
			return nil
		}
	}
	if problem := p.routes.Route(sectionBlocks.Delete).Call(ctx, api.SimulatedRequest{Name: all[name].ID}); problem != nil {
		return problem
	}
	return p.removeBlock(ctx, name) // a generated name stands for all duplicates of its block
}

// losesExemptions reports whether replacing a block takes something from customers.
func losesExemptions(view *fsm.View, old, replacement *fsm.Block) bool {
	for e := range view.Exemptions() {
		if replacement != nil && e.AppliesTo(old) && !e.AppliesTo(replacement) {
			return true
		}
	}
	forSale, _ := shared.ExceptionsForSale.Get(view, old.ID)
	return forSale.Allowed
}
