package keys

import (
	"context"
	"strings"
	"sync/atomic"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/fsm"
)

const (
	rotationPatience = 2 * time.Minute // as long as palisade keys rotate waits by default
	rotationRecheck  = 5 * time.Second
)

// rotationMonitor reports, on the leader, a rotation that does not finish. The old keys stay valid until it does.
type rotationMonitor struct {
	node    *feature.Node
	waiting atomic.Value // string
}

func (m *rotationMonitor) run(ctx context.Context) error {
	defer m.waiting.Store("")
	loop := reconcile.Loop{Node: m.node, Events: func(e *fsm.Event) bool { return e.Fleet != nil }, Reconcile: m.check}
	return loop.Run(ctx)
}

func (m *rotationMonitor) check(context.Context) (time.Duration, error) {
	waiting := unfinished(m.node.View(), m.node.Secrets)
	m.waiting.Store(waiting)
	if waiting == "" {
		return reconcile.Idle, nil
	}
	return rotationRecheck, nil
}

func (m *rotationMonitor) problem() feature.Problem {
	return feature.Problem{
		Code: "rotation_unfinished", Severity: fsm.Warning, After: rotationPatience,
		Advice: "The old keys stay valid until the rotation has finished. It continues by itself once the cause is gone.",
		Look: func(time.Time) string {
			waiting, _ := m.waiting.Load().(string)
			return waiting
		},
	}
}

// unfinished returns what a rotation of all keys, of the CA or of the gossip key waits for, "" if none is under way.
func unfinished(view *fsm.View, secrets feature.Secrets) string {
	f, formed := view.Fleet()
	if !formed {
		return ""
	}
	status := statusOf(view, secrets)
	if status == nil {
		return "the leader has not received the current seal key"
	}
	var waiting []string
	for _, key := range status.Keys {
		if key.Waiting != "" {
			waiting = append(waiting, "the rotation of the "+key.Name+" waits for "+key.Waiting)
		}
	}
	switch awaited := view.AwaitingCA(); {
	case len(waiting) > 0:
		return strings.Join(waiting, "; ")
	case len(f.CAs) > 1 && len(awaited) > 0:
		return "the rotation of the CA waits for " + newCertificates(awaited)
	case len(f.GossipKeys) > 1:
		return "the rotation of the gossip key waits for all running nodes to switch"
	}
	return ""
}
