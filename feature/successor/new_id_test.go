package successor

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// report reports a VM on a node of its own. All have the same name and MAC address.
func (b *bed) report(id, fingerprint string, phase fsm.Phase) {
	time.Sleep(time.Second)
	b.Apply(fsm.ObserveVM{ID: id, Name: "web", Kind: "kvm", Node: "node-" + id, Phase: phase, Epoch: 1, Fingerprint: fingerprint,
		NICs: []fsm.NIC{{MAC: fsm.MAC{2, 1}}}})
	synctest.Wait()
}

func withBlockedSource(t *testing.T, test func(b *bed)) {
	t.Helper()
	run(t, func(b *bed) {
		b.Form()
		b.report("old", "f1", fsm.PhaseRunning)
		b.Apply(fsm.DeclareVM{ID: "old", Owner: "alice"})
		b.block("token:staff", fsm.AddBlock{Target: fsm.Target{VM: "old"}, Reason: "abuse"})
		test(b)
	})
}

func TestABlockPrecedesALiveMigrationToAnotherID(t *testing.T) {
	withBlockedSource(t, func(b *bed) {
		b.report("new", "f1", fsm.PhaseIncoming)
		if b.blocked("new") != "abuse by token:staff" || shared.LastReplacement(b.View(), "old") != "old" {
			t.Errorf("during the migration, %q blocks the target, and %s has the settings", b.blocked("new"), shared.LastReplacement(b.View(), "old"))
		}
		b.lead()
		b.report("new", "f1", fsm.PhaseRunning)
		b.report("old", "f1", fsm.PhaseStopped)
		if b.blocked("new") != "abuse by token:staff" || b.owner("new") != "alice" || b.problem() != "" {
			t.Errorf("%q blocks the VM of %q; the problem is %q", b.blocked("new"), b.owner("new"), b.problem())
		}
	})
}

func TestALiftOutlastsARestartOfTheSource(t *testing.T) {
	withBlockedSource(t, func(b *bed) {
		b.report("old", "f1", fsm.PhaseStopped)
		b.report("new", "f1", fsm.PhaseStopped)
		b.Apply(fsm.LiftBlock{ID: "b2"})
		b.report("old", "f1", fsm.PhaseRunning)
		if heir := shared.LastReplacement(b.View(), "old"); heir != "old" {
			t.Errorf("the traffic of the running source counts for %s", heir)
		}
		time.Sleep(2 * remembered)
		b.report("old", "f1", fsm.PhaseStopped)
		if b.blocked("new") != "" || b.blocked("old") != "abuse by token:staff" {
			t.Errorf("%q blocks the new VM, and %q the source", b.blocked("new"), b.blocked("old"))
		}
	})
}

func TestTheSettingAppliesOnceTheSourceIsGone(t *testing.T) {
	withBlockedSource(t, func(b *bed) {
		b.call("PUT", "/v1/successors", `{"follow":["mac"]}`, 200)
		b.report("old", "f1", fsm.PhaseStopped)
		b.report("new", "f2", fsm.PhaseRunning)
		before := b.blocked("new")
		b.report("old", "f1", fsm.PhaseRemoved)
		if before != "" || b.blocked("new") == "" {
			t.Errorf("%q blocks the new VM while the old one exists, and %q afterwards", before, b.blocked("new"))
		}
	})
}

func TestWhenABlockFollowsToAnotherID(t *testing.T) {
	for name, c := range map[string]struct {
		source             fsm.Phase
		fingerprint, owner string
		blocked, asked     bool
	}{
		"source kept":        {source: fsm.PhaseStopped, fingerprint: "f1", blocked: true},
		"source deleted":     {source: fsm.PhaseRemoved, fingerprint: "f1", blocked: true},
		"no fingerprint":     {source: fsm.PhaseStopped, asked: true},
		"other fingerprint":  {source: fsm.PhaseStopped, fingerprint: "f2", asked: true},
		"other owner":        {source: fsm.PhaseStopped, fingerprint: "f1", owner: "bob"},
		"source keeps going": {source: fsm.PhaseRunning, fingerprint: "f2"},
	} {
		withBlockedSource(t, func(b *bed) {
			b.report("old", "f1", c.source)
			b.Apply(fsm.DeclareVM{ID: "new", Owner: c.owner})
			b.report("new", c.fingerprint, fsm.PhaseRunning)
			if (b.blocked("new") != "") != c.blocked || strings.Contains(b.problem(), "not blocked by b1") != c.asked {
				t.Errorf("%s: %q blocks the new VM; the problem is %q", name, b.blocked("new"), b.problem())
			}
			if !c.asked {
				return
			}
			b.call("POST", "/v1/successors/new/accept", "", 200)
			if b.blocked("new") == "" || b.problem() != "" {
				t.Errorf("%s: after accepting, %q blocks the new VM; the problem is %q", name, b.blocked("new"), b.problem())
			}
		})
	}
}

func TestStaffAreAskedOnlyIfBothVMsRunAfterAnHour(t *testing.T) {
	for name, c := range map[string]struct {
		target fsm.Phase
		after  time.Duration
		want   string
	}{
		"a slow migration":       {fsm.PhaseIncoming, remembered + time.Minute, stateFollows},
		"the end of a migration": {fsm.PhaseRunning, time.Minute, stateFollows},
		"two VMs":                {fsm.PhaseRunning, remembered + time.Minute, stateAsked},
	} {
		withBlockedSource(t, func(b *bed) {
			b.report("new", "f1", fsm.PhaseIncoming)
			b.report("new", "f1", c.target)
			time.Sleep(c.after)
			synctest.Wait()
			if f, _ := kindFormer.Get(b.View(), "old"); f.State != c.want {
				t.Errorf("%s: the record is %+v, want the state %q", name, f, c.want)
			}
		})
	}
}
