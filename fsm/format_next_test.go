//go:build nextformat

package fsm

import "testing"

func TestANewOpNeedsAFinishedUpgrade(t *testing.T) {
	s := NewStore()
	log := newLog(s)
	log.format = Format - 1
	log.ok(t, forming())
	op := PutSettings{Settings: Settings{MaxVMs: 7}}
	for _, format := range []uint32{Format - 1, Format} {
		log.ok(t, PutNode{Node{ID: "n1", Format: format}})
		if refused := s.View().Readable(op); refused == nil {
			t.Errorf("it may be written while the node reads %d and the log has format %d", format, s.View().Format())
		}
	}
	log.ok(t, FinishUpgrade{Format: Format})
	if refused := s.View().Readable(op); refused != nil {
		t.Error(refused)
	}
	log.ok(t, op)
}
