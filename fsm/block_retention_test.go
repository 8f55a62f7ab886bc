package fsm

import (
	"bytes"
	"testing"
)

func TestEndedBansAreForgottenFirst(t *testing.T) {
	small := limits{results: 10, items: 40, over: 20, events: 100}
	ban := AddBlock{Target: Target{Prefix: prefix("198.51.100.7/32")}, Reason: ReasonAttack, Note: "ban: sshd"}
	for _, c := range []struct {
		format               uint32
		others, othersRemain int
	}{{Format, 5, 5}, {Format, 25, 18}, {endOf(bansForgottenInOrder) - 1, 5, 0}} {
		s := newStore(small)
		log := newLog(s)
		log.format = c.format
		end := func(op Op, n int) (last string) {
			for range n {
				last = log.ok(t, op).Block.ID
				log.ok(t, LiftBlock{ID: last})
			}
			return last
		}
		end(onPrefix("203.0.113.5/32"), c.others)
		end(ban, 30)
		var snapshot bytes.Buffer
		if err := s.View().WriteSnapshot(&snapshot); err != nil {
			t.Fatal(err)
		}
		if err := s.Restore(&snapshot); err != nil {
			t.Fatal(err)
		}
		last := end(ban, 30)

		others := 0
		for b := range s.View().Blocks("") {
			if !b.IsBan() {
				others++
			}
		}
		_, known := s.View().Block(last)
		if all := s.View().CountBlocks(); others != c.othersRemain || all != small.over || !known {
			t.Errorf("%+v: %d of %d blocks are not bans; the last ban is known: %v", c, others, all, known)
		}
	}
}
