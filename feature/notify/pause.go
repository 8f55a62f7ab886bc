package notify

import (
	"context"
	"fmt"

	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/fsm"
)

// storedPause tells the next leader that a recipient is paused.
type storedPause struct {
	Revision uint64 `json:"revision"` // of the recipient; the pause ends when the recipient changes
	Gone     bool   `json:"gone,omitempty"`
}

// loadPauses takes over the pauses of the previous leader. The caller holds s.mu.
func (s *sender) loadPauses() {
	for o, p := range kindPause.All(s.node.View()) {
		s.lanes[o.ID] = &lane{refused: map[string]*delay{}, paused: p.Revision, gone: p.Gone, answer: "its server takes no more notifications"}
	}
}

// storePauses makes the pauses in the replicated state equal those of the lanes. After a failure, the next call tries again.
func (s *sender) storePauses(ctx context.Context) error {
	if err := reconcile.WriteEach(ctx, &s.node, s.pauseChanges()); err != nil {
		return fmt.Errorf("store the pauses of recipients: %w", err)
	}
	return nil
}

func (s *sender) pauseChanges() (ops []fsm.Op) {
	view := s.node.View()
	s.mu.Lock()
	defer s.mu.Unlock()
	for o := range kindPause.Objects(view) {
		if l := s.lanes[o.ID]; l == nil || l.paused == 0 {
			ops = append(ops, kindPause.Delete(o.ID, 0))
		}
	}
	for id, l := range s.lanes {
		wanted := storedPause{Revision: l.paused, Gone: l.gone}
		if present, _ := kindPause.Get(view, id); l.paused != 0 && present != wanted {
			ops = append(ops, kindPause.Put(id, wanted, nil))
		}
	}
	return ops
}
