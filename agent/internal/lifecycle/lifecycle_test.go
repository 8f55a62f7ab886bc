package lifecycle

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/testutil/featuretest"
)

func TestObjectsEndAsTheirKindsDeclare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := apitest.New(t)
		for _, vm := range []string{"sold", "deleted", "bystander"} {
			f.Apply(fsm.DeclareVM{ID: vm, Owner: "ann"})
		}
		block := f.Apply(fsm.AddBlock{Target: fsm.Target{AllVMs: true},
			Terms: fsm.Terms{Kind: fsm.Limit, Rate: fsm.Rate{Packets: 1000}}}).Block.ID
		for _, l := range New().New(featuretest.Node(f, feature.Node{})).Leading {
			go func() { _ = l.Run(t.Context()) }()
		}
		synctest.Wait()
		var left []fsm.PutObject
		put := func(op fsm.PutObject) {
			f.Apply(op)
			left = append(left, op)
		}
		wantEnded := func(after string, want ...string) {
			t.Helper()
			synctest.Wait()
			var ended []string
			left = slices.DeleteFunc(left, func(op fsm.PutObject) bool {
				_, exists := f.View().Object(op.Kind, op.ID)
				if !exists {
					ended = append(ended, op.Kind+"/"+op.ID)
				}
				return !exists
			})
			if !slices.Equal(ended, want) {
				t.Errorf("after %s, %q have ended; want %q", after, ended, want)
			}
		}
		for vm := range f.View().VMs("") {
			put(shared.Exceptions.Put(vm.ID, fsm.Exception{Block: block, VM: vm.ID, Owner: "ann"}, nil))
			put(shared.Quotas.Put(objects.OfVM+vm.ID, shared.Quota{}, nil))
			put(shared.ThresholdSets.Put(objects.OfVM+vm.ID, shared.Thresholds{}, nil))
			put(shared.Policies.Put(vm.ID, shared.Policy{VM: vm.ID}, nil))
		}
		put(shared.ThresholdSets.Put("fleet", shared.Thresholds{}, nil))
		put(shared.Exceptions.Put("timed", fsm.Exception{Block: block, Account: "ann", EndsAt: time.Now().Add(time.Minute)}, nil))
		put(shared.Exceptions.Put("late", fsm.Exception{Block: "b99", Account: "ann"}, nil))
		put(fsm.PutObject{Kind: fsm.ObjectException, ID: "unreadable", Data: `{"block":7}`})
		put(shared.ExceptionsForSale.Put(block, shared.BlockBilling{Allowed: true}, nil))
		put(shared.Revocations.Put("ann", shared.Revocation{Account: "ann"}, nil))
		wantEnded("they were written", "exception/late")

		f.Apply(fsm.DeclareVM{ID: "sold", Owner: "bob"})
		wantEnded("a sale", "exception/sold", "ceilings/vm:sold", "policy/sold")
		f.Apply(fsm.ForgetVM{ID: "deleted"})
		wantEnded("a deletion", "exception/deleted", "quota/vm:deleted", "ceilings/vm:deleted", "policy/deleted")
		time.Sleep(time.Minute - time.Second)
		wantEnded("59 seconds")
		time.Sleep(time.Second)
		wantEnded("a minute", "exception/timed")
		f.Apply(fsm.LiftBlock{ID: block})
		wantEnded("the block's end", "exception/bystander") // billing keeps its right, in case of an undo
		time.Sleep(shared.MaxLinkValidity)
		wantEnded("the last link has expired")
		time.Sleep(time.Hour)
		wantEnded("another hour", "customer-revoked/ann")
	})
}
