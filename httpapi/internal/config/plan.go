package config

import (
	"context"
	"maps"
	"net/http"
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/fleetconfig"
	"github.com/palisade/palisade/internal/state/objects"
)

// planner finds the ops that make a state match a file. It serves one request.
type planner struct {
	request  *fleetconfig.ConfigRequest
	base     *fsm.View
	draft    *draft
	routes   *api.Simulation
	sections []*section

	steps    []*step
	unlisted []*step // the entries that only the fleet has; with prune, they are among the steps

	blockPaths map[string]string // the paths of the file's blocks, by the hashes of their rules
}

// step writes or deletes one entry.
type step struct {
	*section
	name   string
	path   string             // as the file spells it
	values fleetconfig.Values // nil deletes the entry

	secretChanged bool
	problem       *wire.Problem
}

func (r *Resource) newPlanner(base *fsm.View) *planner {
	p := &planner{base: base, draft: &draft{Backend: r.Opts.Backend, server: r.Shared, view: base}, blockPaths: map[string]string{}}
	p.routes = r.Simulate(p.draft, r.resources)
	for _, declared := range objects.Sections() {
		if route := p.routes.Route(declared.Put); route != nil {
			p.sections = append(p.sections, &section{Section: declared, route: route})
		}
	}
	return p
}

// plan fills the draft. Its error has all mistakes of the file.
func (p *planner) plan(ctx context.Context, request *fleetconfig.ConfigRequest) error {
	p.request = request
	if err := p.readSteps(); err != nil {
		return err
	}
	failed, err := p.run(ctx, p.steps)
	if err != nil {
		return err
	}
	p.findUnlisted()
	if request.Prune {
		p.steps = append(p.steps, p.unlisted...)
		// A deletion can make room for an entry that was refused, for example a block on a prefix that is no longer protected.
		if failed, err = p.run(ctx, slices.Concat(p.unlisted, failed)); err != nil {
			return err
		}
	}
	var found mistakes
	for _, s := range failed {
		found.addProblem(s.path, s.problem)
	}
	if err := found.problem(wire.CodeInvalid); err != nil {
		return err
	}
	return p.checkVMLimit(ctx)
}

// checkVMLimit refuses a file whose new blocks together are on more VMs than one block may be.
func (p *planner) checkVMLimit(ctx context.Context) error {
	count := api.NewVMCount(api.CallerOf(ctx), p.base, p.draft.view)
	for _, op := range p.draft.ops {
		if add, adds := op.(fsm.AddBlock); adds {
			count.Add(add)
		}
	}
	if refusal, _ := count.Refusals(); refusal != nil {
		return refusal
	}
	return nil
}

// run takes steps, and repeats the refused ones as long as others succeed. It returns those that are still refused.
func (p *planner) run(ctx context.Context, steps []*step) (failed []*step, err error) {
	for _, s := range steps {
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		checkpoint := *p.draft
		if s.values == nil {
			s.problem = p.remove(ctx, s)
		} else {
			s.problem = p.put(ctx, s)
		}
		switch {
		case p.draft.unavailable != nil:
			return nil, p.draft.unavailable
		case s.problem == nil:
		case s.problem.Status >= http.StatusInternalServerError: // the file is not to blame
			s.problem.Detail = s.path + ": " + s.problem.Detail
			return nil, s.problem
		default:
			*p.draft, failed = checkpoint, append(failed, s)
		}
	}
	if len(failed) < len(steps) {
		return p.run(ctx, failed)
	}
	return failed, nil
}

// findUnlisted finds what pruning deletes, with the entries that refer to others first.
func (p *planner) findUnlisted() {
	listed := map[string]bool{}
	for _, s := range p.steps {
		listed[s.recordID(s.name)] = true
	}
	for _, s := range slices.Backward(p.sections) {
		if s.Delete == "" {
			continue
		}
		for _, name := range s.names(p.draft.view) {
			if e := s.get(p.base, name); e != nil && !listed[s.recordID(name)] && !e.Owner.IsCustomer() {
				p.unlisted = append(p.unlisted, &step{section: s, name: name, path: s.table(name).Path()})
			}
		}
	}
}

// put writes an entry through its route, and takes that back if it makes no difference.
func (p *planner) put(ctx context.Context, s *step) *wire.Problem {
	if s.Section == sectionBlocks {
		return p.putBlock(ctx, s)
	}
	checkpoint := *p.draft
	before := s.get(p.draft.view, s.name)
	switch {
	case before != nil && before.Owner.VM != "":
		return api.Refuse(wire.CodeConflict, "belongs to VM %s, and the file has no settings of single VMs", before.Owner.VM)
	case before.looksLike(&entry{values: s.values}):
		return nil
	case before == nil && s.Create != nil:
		if problem := p.draft.add(ctx, s.Create(s.name)); problem != nil {
			return problem
		}
	case before != nil && s.Merges && s.Kind != nil && p.request.Prune:
		// The route must not see the old object, whose other keys it would keep.
		p.draft.view = p.draft.view.After(fsm.Command{Op: s.Kind.Delete(s.objectID(s.name), 0)})
	}
	p.draft.hasSecrets, p.draft.secretChanged = s.route.Secret, false
	problem := s.route.Call(ctx, api.SimulatedRequest{Name: s.name, Body: p.body(s, before), Force: p.request.Force})
	p.draft.hasSecrets, s.secretChanged = false, p.draft.secretChanged
	if problem != nil {
		return problem
	}
	switch after := s.get(p.draft.view, s.name); {
	case after == nil:
		return api.Refuse(wire.CodeInvalid, "is not a valid name here: write a prefix as in 192.0.2.0/24, and leave out single VMs")
	case after.Owner.VM != "":
		return api.Refuse(wire.CodeInvalid, "is for one VM, whose next customer would inherit it from the file; use the account instead")
	case after.looksLike(before) && !s.secretChanged:
		*p.draft = checkpoint
	}
	return nil
}

// body returns the request that writes an entry.
func (p *planner) body(s *step, before *entry) fleetconfig.Values {
	body := fleetconfig.ValuesOf(s.Defaults)
	if before != nil && s.Merges && !p.request.Prune {
		body = merge(body, before.values)
	}
	body = merge(body, s.values)
	if s.NameKey != "" {
		body[s.NameKey] = s.name
	}
	return body
}

// merge returns the keys of both tables, also of nested ones. The values of overlay win.
func merge(base, overlay fleetconfig.Values) fleetconfig.Values {
	merged := fleetconfig.Values{}
	maps.Copy(merged, base)
	for key, value := range overlay {
		if table, nested := value.(fleetconfig.Values); nested {
			below, _ := base[key].(fleetconfig.Values)
			value = merge(below, table)
		}
		merged[key] = value
	}
	return merged
}

func (p *planner) remove(ctx context.Context, s *step) *wire.Problem {
	switch {
	case s.Section == sectionBlocks:
		return p.removeBlock(ctx, s.name)
	case s.Delete == objects.DeleteDirectly:
		return p.draft.add(ctx, s.Kind.Delete(s.objectID(s.name), 0))
	}
	return p.routes.Route(s.Delete).Call(ctx, api.SimulatedRequest{Name: s.name, Force: p.request.Force})
}
