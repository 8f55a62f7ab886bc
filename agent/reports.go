package agent

import (
	"context"
	"time"

	"github.com/palisade/palisade/agent/internal/statecheck"
	"github.com/palisade/palisade/agent/watchdog"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/nodereport"
)

// newExchange creates the part that sends this node's reports to the leader, and keeps those of all nodes while this node leads.
func (w *wiring) newExchange() *nodereport.Exchange {
	m := w.member
	replies := make(chan fsm.Report)
	x := nodereport.New(nodereport.Options{
		Node: w.cfg.Node.ID, View: m.store.View, Ask: m.cluster.Ask, Now: m.now, Members: m.cluster.Members,
		Leader: func() string { return m.cluster.Status().Leader },
		Replied: func(sent time.Time, reply fsm.Report) {
			m.clock.Follow(sent, &reply)
			select {
			case replies <- reply:
			default:
			}
		},
	})
	// The leader's reply to a report has its state hash, so the comparison needs no call of its own.
	nextReply := func(ctx context.Context, _ string, _ fsm.Query) (fsm.Report, error) {
		select {
		case reply := <-replies:
			return reply, nil
		case <-ctx.Done():
			return fsm.Report{}, ctx.Err()
		}
	}
	agreement := &watchdog.Agreement{Node: w.cfg.Node.ID, Store: m.store, Status: m.cluster.Status, Ask: nextReply}
	checker := &statecheck.Checker{
		Store: m.store, Status: m.cluster.Status, Members: m.cluster.Members, Ask: m.cluster.Ask,
		LeaderDiffers: agreement.Warning, SetDiverged: m.cluster.SetDiverged,
	}
	w.vitals.StateDiffers, w.vitals.StateDisputed = checker.Outvoted, checker.Disputed
	w.plan.add(stageFleet, "state check", checker.Run)
	w.plan.add(stageFleet, "agreement", agreement.Run)
	w.plan.add(stageFleet, "send reports", m.afterLoad(x.Send))
	w.plan.add(stageFleet, "collect reports", m.asLeader(x.Collect))
	return x
}
