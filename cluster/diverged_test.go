package cluster

import (
	"testing"
	"testing/synctest"
)

func TestADivergedNodeDoesNotLead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, _ := memFleet(t, 3)
		f.start().ready()
		wrong := f.leader()
		wrong.c.SetDiverged(true)
		f.await("another leader", func() bool { return f.leader() != wrong })
		if wrong.c.streams.Room() == 0 { // the distance to a free place
			t.Error("the node offers its state to non-voters")
		}
		for range 10 { // it wins some of these elections
			last := f.leader()
			last.crash()
			f.await("the third node to lead", func() bool { return f.leader() != wrong })
			f.leader().propose(declare("vm", last.id))
			last.start()
			f.ready()
		}
		f.stopVirtual()
	})
}
