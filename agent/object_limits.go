package agent

import (
	"sync/atomic"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects"
)

// refusalShown is how long the status shows that an object was refused.
const refusalShown = 10 * time.Minute

// objectLimits keeps the number of objects of each kind within its limit. It works on the leader.
type objectLimits struct {
	view    func() *fsm.View
	refused atomic.Pointer[refusedObject] // the last one
}

type refusedObject struct {
	why string
	at  time.Time
}

// screen is a function for featureParts.screen.
func (l *objectLimits) screen(op fsm.Op) (fsm.Op, *fsm.Error, error) {
	put, isPut := op.(fsm.PutObject)
	if !isPut {
		return nil, nil, nil
	}
	limit := fsm.MaxObjectsOfKind
	if kind, declared := objects.Lookup(put.Kind); declared {
		limit = kind.LimitIn(l.view())
	}
	refused := l.view().CheckRoom(put, limit)
	if refused != nil {
		l.refused.Store(&refusedObject{refused.Detail, time.Now()})
	}
	return nil, refused, nil
}

func (l *objectLimits) problem() feature.Problem {
	return feature.Problem{
		Code: "records_full", Severity: fsm.Warning,
		Advice: "Delete records of this kind that are no longer needed. Blocks and other kinds of records are not affected.",
		Look: func(now time.Time) string {
			if last := l.refused.Load(); last != nil && now.Sub(last.at) < refusalShown {
				return "a new record was refused: " + last.why
			}
			return ""
		},
	}
}
