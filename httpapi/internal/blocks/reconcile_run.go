package blocks

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/internal/services"
	"github.com/palisade/palisade/internal/state/syncstate"
	"github.com/palisade/palisade/internal/util/text"
)

// servicesPerEntry keeps a log entry below chunkBytes, even with the most addresses, and if JSON escapes every character of the names.
const servicesPerEntry = 480

// reconcileRun is one request to POST /v1/billing/services. It carries out a services.Plan as a sync.
type reconcileRun struct {
	syncRun
	report services.Report
	plan   *services.Plan
	stop   *limitStop // of the last plan

	ownerRounds int  // how many plans have changed owners
	archived    bool // the request has added its share of unseen VMs to the archive
	// refusals says why billing can't change a VM's owner, for all plans of the request.
	refusals            map[string]string
	asked, platformOwns map[string]bool // by VM; see askPlatforms

	replaced        []string // the billing systems whose place the caller has taken
	replacesNothing bool
	// newDebtors is set if the hourly limit has stopped a replacement. It has the debtors that would have got a block even after that.
	newDebtors map[fsm.Target]bool

	trustsNames, trustsAddresses bool
	ownersWarning                string // see checkNames
	// newOwners has the owners that earlier plans of the request have proposed, by service.
	newOwners map[string]string
}

func newReconcileRun(run *syncRun, report *services.Report) *reconcileRun {
	return &reconcileRun{
		syncRun: *run, report: *report,
		refusals: map[string]string{}, asked: map[string]bool{}, platformOwns: map[string]bool{}, newOwners: map[string]string{},
	}
}

func (r *reconcileRun) applyReport(changes *syncPlan) error {
	v, state := changes.view, changes.state
	r.trustsNames, r.trustsAddresses = state.TrustsNames, state.TrustsAddresses
	if err := r.checkNames(state); err != nil {
		return err
	}
	if r.report.Complete {
		state.ReplacedBy = ""
	}
	fleet := r.fleetOf(changes)
	changes.order = fleet.Blocks
	if replacement := services.FindReplacement(fleet, &r.report); replacement != nil && !r.replacesNothing {
		return r.replaceSystem(changes, replacement)
	}
	r.plan = services.Reconcile(fleet, &r.report)
	if ops := r.plan.ArchiveUnseen(); len(ops) > 0 && r.in.By == "id" && !r.archived {
		return r.archiveUnseen(changes, ops)
	}
	if r.askPlatforms() && len(r.plan.Contested) > 0 {
		r.plan = services.Reconcile(fleet, &r.report)
	}
	if r.ownersWarning != "" {
		r.plan.Warnings = append(r.plan.Warnings, r.ownersWarning)
	}
	r.plan.Warnings = append(r.plan.Warnings, lostTrust(v, state)...)
	if err := r.setOwners(v, state); err != nil {
		return err
	}
	if fleet.FindsBlocks {
		changes.order = r.plan.Blocks()
	}
	r.planBlocks(changes)
	r.out.Kept = max(0, changes.kept-r.out.Blocked-r.out.Changed) // an earlier attempt may have done some
	if r.in.DryRun {
		return r.commit(changes)
	}
	if err := r.storeServices(state); err != nil {
		return err
	}
	if err := r.commit(changes); err != nil {
		return err
	}
	if err := r.recordLimit(changes, r.outcomeOfReport(changes)); err != nil {
		return err
	}
	var lines []fsm.Op
	if fleet.FindsBlocks {
		lines = state.RememberSome(changes.order, changes.lines)
	} else {
		lines = state.Remember(changes.lines)
	}
	if len(lines) > 0 {
		if _, err := r.write(state, lines); err != nil && !errors.Is(err, errOvertaken) { // the request that came between stores them
			return err
		}
	}
	return r.writeChunks(state, r.plan.Deferred)
}

// fleetOf returns the state with which the report is compared.
func (r *reconcileRun) fleetOf(changes *syncPlan) services.Fleet {
	v, state := changes.view, changes.state
	names := r.s.newSyncNames(v, r.in)
	fleet := services.Fleet{
		View: v, Now: r.s.Now(), State: state, PlatformOwns: r.platformOwns,
		FindsBlocks: !r.report.Complete && r.s.SyncBlocks.AllRecorded(r.s.Opts.Backend, state),
		Find: func(name string) []*fsm.VM {
			return api.Each(names.meanings(name), func(t fsm.Target) *fsm.VM { vm, _ := v.VM(t.VM); return vm })
		},
		OwnerAt: func(vm *fsm.VM, at time.Time) string {
			then, _ := r.s.Opts.Past.Then(v, vm.ID, at)
			return then.Owner
		},
		WasListed:        func(id string, at time.Time) bool { _, known := r.s.Opts.Past.Then(v, id, at); return known },
		NotFound:         func(name string) string { return names.unknown(name).Detail },
		IsPrivateAddress: func(name string) bool { return names.addresses && v.Private(names.prefix(name)) },
	}
	if !fleet.FindsBlocks {
		fleet.Blocks = append(state.OpenBlocks(), state.Inherited()...)
	}
	if names.addresses {
		fleet.LastAddresses = func(gone *fsm.VM) []string { return r.lastAddresses(v, gone) }
	}
	return fleet
}

// lastAddresses returns the addresses that a VM had when it went. Reported ones never decide which VM a service has.
func (r *reconcileRun) lastAddresses(v *fsm.View, gone *fsm.VM) []string {
	last, _ := r.s.Opts.Past.Then(v, gone.ID, gone.GoneAt.Add(-time.Nanosecond))
	held := map[string]bool{}
	for _, address := range last.Addresses {
		held[address] = true
	}
	for _, a := range last.Assignments {
		if a.Source == fsm.SourceBilling {
			delete(held, a.Address)
		}
	}
	for _, p := range gone.Declared {
		held[fsm.Target{Prefix: p}.String()] = true
	}
	return slices.Collect(maps.Keys(held))
}

// archiveUnseen makes the ops of Plan.ArchiveUnseen, and has the report planned again. A dry run only pretends to make them.
func (r *reconcileRun) archiveUnseen(changes *syncPlan, ops []fsm.Op) error {
	if r.in.DryRun {
		r.archived = true
		changes.view = changes.view.After(fsm.Command{Actor: changes.caller.Actor, Time: r.s.Now(), Op: fsm.Batch{Ops: ops}})
		return r.applyReport(changes)
	}
	if _, err := r.write(changes.state, ops); err != nil { // errOvertaken if one of the VMs has started meanwhile
		return err
	}
	r.archived = true
	return errOvertaken
}

func (r *reconcileRun) writeChunks(state *syncstate.State, ops []fsm.Op) error {
	for some := range slices.Chunk(ops, servicesPerEntry) {
		if _, err := r.write(state, some); err != nil {
			return err
		}
	}
	return nil
}

// planBlocks turns the plan into ops. If a new block is refused, its service gets the problem, and the VM keeps the blocks that it has.
func (r *reconcileRun) planBlocks(changes *syncPlan) {
	for _, b := range changes.order {
		changes.lines[b.ID] = changes.state.Line(b.ID)
	}
	unwanted := r.plan.Lift
	for _, d := range r.plan.Debtors {
		target := fsm.Target{VM: d.VM}
		changes.own[target], changes.like.Note = d.Blocks, d.Note
		if d.PreviousVM != "" && len(changes.view.MovableExemptions(d.PreviousVM)) == 0 {
			d.PreviousVM = ""
		}
		changes.want(target, syncLine{number: d.Result + 1, text: d.Name}, d.PreviousVM)
		unwanted = append(unwanted, d.Blocks...)
	}
	r.tryChanges(changes.view, changes.elements)
	r.applyLimit(changes)
	r.stop = changes.stop
	var stopped []string
	for _, e := range changes.elements {
		if e.problem == nil {
			continue
		}
		result := &r.plan.Results[e.line-1]
		result.Problem, result.Urgent = e.problem.Detail, true
		if r.stop.refuses(&e) {
			result.Problem, stopped = stoppedByLimit, append(stopped, result.ID)
		}
	}
	r.plan.LeaveAsStored(changes.state, stopped) // a wrong query must not make payers look like debtors
	for _, b := range unwanted {
		if !changes.stays[b.ID] && !changes.refused(b.Target) {
			delete(changes.lines, b.ID)
			changes.liftBlock(b)
		}
	}
}

// storeServices writes the services that have changed. A complete report also stores its time and its problems.
func (r *reconcileRun) storeServices(state *syncstate.State) error {
	if err := r.writeChunks(state, r.plan.Store); err != nil {
		return err
	}
	if !r.report.Complete || r.plan.Outdated && len(r.plan.Warnings) == 0 {
		return nil
	}
	if !r.plan.Outdated {
		state.QueriedAt, state.ReceivedAt = r.report.QueriedAt.UTC(), r.s.Now().UTC()
		state.Schedule.Expect()
		state.Schedule.Record(r.s.Now())
	}
	problems := slices.Clone(r.plan.Warnings)
	for _, s := range r.plan.Results {
		if s.Urgent && s.Problem != stoppedByLimit { // that has a problem of its own in status
			problems = append(problems, "service "+cmp.Or(s.ID, "without an id")+": "+s.Problem)
		}
	}
	const shown = 3
	state.Refusal = text.FirstFew(problems, shown, "; ")
	_, err := r.write(state, nil)
	return err
}

func (r *reconcileRun) result() services.ReconcileResult {
	if len(r.changed) == 1 && r.changed[0].State.Over() { // after a single payment, billing wants to know what else restricts the VM
		r.out.Results[0].Block.Restriction = r.s.leftBy(r.ctx, r.changed[0], nil, r.out.StillBlocked)
	}
	out := services.ReconcileResult{SyncResult: r.out, Missing: r.plan.Missing, Warnings: r.plan.Warnings, Replaced: r.replaced}
	if r.stop != nil {
		out.Warnings = slices.Insert(out.Warnings, 0, r.stop.first.Detail)
	}
	out.AcceptsAddresses, out.TrustsNames, out.TrustsAddresses = true, r.trustsNames, r.trustsAddresses
	if r.report.Table != nil {
		out.Vanished, out.IgnoredColumns = r.plan.Vanished, r.report.Table.IgnoredColumns
	}
	out.Services = []services.ServiceResult{}
	for _, s := range r.plan.Results {
		if r.in.DryRun || s.Match != syncstate.Bound || s.Outdated || s.StaleName || s.Problem != "" || s.NewOwner != "" {
			out.Services = append(out.Services, s)
		}
		if s.Urgent {
			out.Refused++
		}
	}
	return out
}
