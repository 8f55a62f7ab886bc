package cluster

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/pki"
)

// TestRecoveryAfterAMissedRotation: one node is down while all keys are rotated. Then the fleet is recovered, on that node or on another.
func TestRecoveryAfterAMissedRotation(t *testing.T) {
	t.Parallel()
	for _, onLate := range []bool{false, true} {
		t.Run(fmt.Sprint("on the late node: ", onLate), func(t *testing.T) {
			t.Parallel()
			f := rotatableFleet(t)
			f.agree(f.leader().store.View().Index())
			late := f.follower()
			late.crash()
			renewAll := func() (failed error) {
				for _, n := range f.nodes {
					if n.alive() {
						failed = errors.Join(failed, renew(n))
					}
				}
				return failed
			}
			f.commit(fsm.ReplaceSealKey{Generation: 1})
			f.await("the rotation to wait for the late node only", func() bool {
				return renewAll() == nil && len(f.state().CAs) == 2 && len(f.leader().store.View().AwaitingCA()) == 1
			})
			survivor, generation := f.leader(), 1
			if onLate {
				survivor, generation = late, 0
			}
			for _, n := range f.nodes {
				if n.alive() {
					n.crash()
				}
			}
			survivor.recover()
			survivor.start()
			for _, n := range f.nodes {
				if n != survivor {
					n.start().rejoin(2)
				}
			}
			f.ready().agree(survivor.propose(declare("vm", "one")).Index)
			f.awaitSealKey(generation)
			f.await("a single CA", func() bool { return renewAll() == nil && len(f.state().CAs) == 1 })
		})
	}
}

// TestSlowAnUnverifiedEpochIsDiagnosed: both sides name the epoch as the reason why they do not talk.
func TestSlowAnUnverifiedEpochIsDiagnosed(t *testing.T) {
	t.Parallel()
	f := realFleet(t, 3).start().ready()
	behind, ahead := f.leader(), f.follower()
	id := ahead.c.identity
	ahead.crash()
	if err := id.FollowEpoch(&pki.EpochProof{Epoch: 2, Node: ahead.id}); err != nil {
		t.Fatal(err)
	}
	ahead.start()
	for from, to := range map[*node]*node{behind: ahead, ahead: behind} {
		f.await("a diagnosis on "+from.id, func() bool {
			_, err := from.c.helloTo(t.Context(), to.id)
			var known interface{ Diagnosis() string }
			return errors.As(err, &known) && strings.Contains(known.Diagnosis(), "--node "+behind.id+" --again")
		})
	}
}
