package recovery

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
)

func TestARestoreKeepsExemptions(t *testing.T) {
	type ops = []fsm.Op
	vm1, upgrade, friday := fsm.Target{VM: "vm1"}, fsm.FinishUpgrade{Format: fsm.Format}, time.Unix(8_000_000, 0)
	unpaid, pause := fsm.AddBlock{Target: vm1, Reason: fsm.ReasonUnpaid}, fsm.Unblock{ID: "b2", Until: friday}
	// summary leaves out ids, which differ after a restore.
	summary := func(v *fsm.View) (lines []string) {
		for e := range v.Exemptions() {
			lines = append(lines, fmt.Sprint(e.Subject, e.From, e.EndsAt))
		}
		for b := range v.OpenOn(vm1) {
			lines = append(lines, string(b.State))
		}
		slices.Sort(lines)
		return lines
	}
	for name, c := range map[string]struct {
		both, later ops
		losses      int
	}{
		"granted":                     {ops{upgrade, unpaid}, ops{pause}, 1},
		"granted for a new block":     {ops{upgrade}, ops{unpaid, pause}, 2},
		"granted for one block alone": {ops{upgrade}, ops{drop(vm1), pause}, 2},
		"extended":                    {ops{upgrade, unpaid, pause}, ops{fsm.Unblock{ID: "b2", Until: friday.Add(time.Hour)}}, 1},
		"ended":                       {ops{upgrade, unpaid, pause}, ops{fsm.ResumeBlock{ID: "b2"}}, 1},
		"sold":                        {ops{upgrade, owned("vm1", "ann"), unpaid, pause, fsm.LiftBlock{ID: "b2"}}, ops{owned("vm1", "bob")}, 1},
		"only upgraded":               {ops{unpaid, pause, exception("b1", "vm1")}, ops{upgrade}, 0},
		"granted after the upgrade":   {ops{unpaid}, ops{upgrade, pause}, 1},
		"ended after the upgrade":     {ops{exception("b1", "vm1")}, ops{upgrade, fsm.EndExemption{ID: "b1-vm1"}}, 1},
	} {
		now, backup := statesInFormat(t, exceptionFormat, c.both, c.later)
		losses := restore(t, now, backup)
		if len(losses) != c.losses || slices.ContainsFunc(losses, func(l Loss) bool { return l.Unkept != "" }) {
			t.Errorf("%s: the losses are %q, want %d that can be kept", name, losses, c.losses)
		}
		if got, want := summary(backup.view()), summary(now.view()); !slices.Equal(got, want) {
			t.Errorf("%s: the restored state has %q, want %q", name, got, want)
		}
	}
}
