package sense

import (
	"context"
	"slices"
	"time"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/feature/incident"
	"github.com/palisade/palisade/feature/internal/usage"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/loop"
)

const (
	quotaEvery   = time.Minute // the nodes add up their traffic by minutes
	quotaTimeout = 10 * time.Second
	gigabyte     = 1e9
)

// subject is the traffic to which a ceiling applies: that of a VM, or of all VMs of an account together, in a day or a month (kind).
type subject struct{ kind, vm, owner string }

// quotas finds VMs and accounts with more traffic in a day or a month than their ceilings allow. It runs on the leader, because no node has
// all traffic of a VM that has moved, or of an account.
type quotas struct{ node feature.Node }

// Run checks the ceilings every minute until ctx ends.
func (q *quotas) Run(ctx context.Context) error {
	for loop.Sleep(ctx, quotaEvery) {
		if err := q.round(ctx, q.node.Now()); err != nil && ctx.Err() == nil {
			q.node.Log.Warn("ceilings of traffic in a day or a month are not checked; trying again", "err", err)
		}
	}
	return nil
}

func (q *quotas) round(ctx context.Context, now time.Time) error {
	view := q.node.View()
	ceilings := quotasOf(view)
	used := map[subject]float64{}
	if len(ceilings) > 0 { // the traffic of a node that does not answer counts as soon as the node answers again
		for _, question := range sumQuestions() {
			for _, sums := range feature.AskAll(ctx, &q.node, quotaTimeout, question, struct{}{}) {
				addSums(used, sums.Of, now)
			}
		}
	}
	ops := changes(view, ceilings, used, now)
	if len(ops) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	_, err := q.node.Propose(ctx, fsm.Command{Actor: "node:" + q.node.ID, Op: fsm.Batch{Ops: ops[:min(len(ops), fsm.MaxBatchOps)]}})
	return err // what was refused is due again in the next round
}

// sumQuestions returns the questions whose answers add up to the traffic of VMs.
func sumQuestions() []fsm.Question[struct{}, usage.Totals] {
	return []fsm.Question[struct{}, usage.Totals]{usage.AskPublic, askSums}
}

// addSums adds the sums of a node for the present day and month, in GB.
func addSums(to map[subject]float64, sums map[string]usage.Sum, now time.Time) {
	for kind, total := range sums {
		if !total.Begin.Equal(usage.Begin(kind, now)) {
			continue
		}
		for owner, vms := range total.Bytes {
			for vm, bytes := range vms {
				to[subject{kind, vm, owner}] += float64(bytes) / gigabyte
				if owner != "" {
					to[subject{kind, "", owner}] += float64(bytes) / gigabyte
				}
			}
		}
	}
}

// quotasOf returns the ceilings that are set for a day or a month, by their subject.
func quotasOf(view *fsm.View) map[subject]float64 {
	sets, out := ceilingSetsOf(view), map[subject]float64{}
	for _, kind := range []string{incident.TrafficDay, incident.TrafficMonth} {
		for account, set := range sets.accounts {
			if set[kind] > 0 {
				out[subject{kind, "", account}] = set[kind]
			}
		}
		if !sets.any(kind) {
			continue
		}
		for vm := range view.VMs("") {
			if c := sets.quota(kind, vm); c > 0 {
				out[subject{kind, vm.ID, vm.Owner}] = c
			}
		}
	}
	return out
}

// any reports whether there is a ceiling of this kind for single VMs.
func (s *ceilingSets) any(kind string) bool {
	for _, set := range s.vms {
		if set[kind] > 0 {
			return true
		}
	}
	return s.fleet[kind] > 0 || slices.ContainsFunc(s.prefixes, func(p prefixCeilings) bool { return p.Ceilings[kind] > 0 })
}

// quota returns the ceiling for the traffic of a single VM. If its account has a ceiling, that is for all VMs of the account together. Then
// a single VM has a ceiling only if one was set for this VM.
func (s *ceilingSets) quota(kind string, vm *fsm.VM) float64 {
	if own, given := s.vms[vm.ID][kind]; given {
		return own
	}
	if _, given := s.accounts[vm.Owner][kind]; given && vm.Owner != "" {
		return 0
	}
	all, _ := s.merged("", "", vm.OwnAddresses)
	return all[kind]
}

// grown is the factor by which a sum must have grown before its incident is written again.
const grown = 1.1

// changes returns the ops that begin, continue and end incidents. A VM or account has one incident for each period and ceiling.
func changes(view *fsm.View, ceilings, used map[subject]float64, now time.Time) (ops []fsm.Op) {
	reported := map[subject]bool{}
	for o, record := range feature.Objects[Record](view, incident.Object) {
		if record.Kind != incident.TrafficDay && record.Kind != incident.TrafficMonth {
			continue
		}
		of := subject{record.Kind, record.VM, record.Owner}
		from, ceiling := usage.Begin(record.Kind, now), ceilings[of]
		switch {
		case record.Began.Before(from):
			if record.Ended == nil { // the day or month is over
				record.Ended = &from
				ops = append(ops, feature.PutObject(incident.Object, o.ID, record, o.Revision))
			}
		case record.Ended != nil:
			// A node with an older build ends incidents of kinds that it does not know. The traffic that began them must not begin others.
			reported[of] = reported[of] || record.Ceiling == ceiling && record.Peak >= ceiling
		case ceiling == 0 || record.Peak < ceiling: // somebody has raised the ceiling, or the VM has another owner
			record.Ended, record.Ceiling = new(now.UTC()), ceiling
			ops = append(ops, feature.PutObject(incident.Object, o.ID, record, o.Revision))
		default:
			reported[of] = true
			if used[of] >= grown*record.Peak {
				record.Peak = used[of]
				ops = append(ops, feature.PutObject(incident.Object, o.ID, record, o.Revision))
			}
		}
	}
	for of, ceiling := range ceilings {
		if used[of] < ceiling || reported[of] {
			continue
		}
		record := Record{Incident: incident.Incident{
			VM: of.vm, Owner: of.owner, Kind: of.kind, Began: now.UTC(), Peak: used[of], Ceiling: ceiling,
		}}
		if vm, known := view.VM(of.vm); known {
			record.SetVM(vm)
			record.Node = vm.Node
		}
		ops = append(ops, feature.PutObject(incident.Object, incident.ID(now, of.vm+"\x00"+of.owner, of.kind), record, 0))
	}
	return ops
}
