package syncstate

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

// fleet is a state to which root writes.
type fleet struct {
	t     *testing.T
	store *fsm.Store
	now   time.Time
}

func (f *fleet) write(key string, op fsm.Op) {
	f.t.Helper()
	f.now = f.now.Add(time.Second)
	data, err := fsmtest.Marshal(fsm.Command{Time: f.now, Actor: "unix:0", Key: key, Op: op})
	if err != nil {
		f.t.Fatal(err)
	}
	if _, err := f.store.ApplyBatch([]fsm.Entry{{Index: f.store.View().Index() + 1, Data: data}}); err != nil {
		f.t.Fatal(err)
	}
}

func (f *fleet) state() *State { return Read(f.store.View(), "unix:0", "unpaid") }

// own returns the VMs of the sync's blocks if the list has some VMs.
func (f *fleet) own(listed ...string) string {
	var vms []string
	for _, b := range f.state().Own(func(t fsm.Target) bool { return slices.Contains(listed, t.VM) }) {
		vms = append(vms, b.Target.VM)
	}
	return strings.Join(vms, " ")
}

func newFleet(t *testing.T, vms string) *fleet {
	f := &fleet{t, fsm.NewStore(), time.Now()}
	for vm := range strings.FieldsSeq(vms) {
		f.write("", fsm.DeclareVM{ID: vm})
	}
	return f
}

func block(vm string) fsm.AddBlock { return fsm.AddBlock{Target: fsm.Target{VM: vm}, Reason: "unpaid"} }

func batch(vm string) fsm.Batch { return fsm.Batch{Ops: []fsm.Op{block(vm)}} }

// A write without a key stands for one whose result is forgotten.
func TestASyncOwnsOnlyWhatASyncHasMade(t *testing.T) {
	f := newFleet(t, "forgotten hand old-sync bulk command later new-sync")
	f.write("", block("forgotten"))
	f.write("auto-A", block("hand"))
	f.write("auto-B", batch("old-sync"))
	f.write("auto-C#0", batch("bulk"))
	f.write("key-of-a-command", block("command"))
	f.write("", block("later"))
	f.write(NewKey(), batch("new-sync"))
	if got := f.own("hand", "bulk", "command"); got != "forgotten old-sync new-sync" {
		t.Errorf("the sync owns %q", got)
	}
	if got := f.own("later"); got != "forgotten old-sync later new-sync" {
		t.Errorf("with its first list, the sync owns %q", got)
	}
	s := f.state()
	lines := s.Remember(nil)
	f.write("", fsm.Batch{Ops: append(lines, s.Claim())})
	if got := f.own("later"); got != "forgotten old-sync new-sync" {
		t.Errorf("with a later list, the sync owns %q", got)
	}
}

func TestTheCopyOnAReinstalledVMBelongsToTheSync(t *testing.T) {
	f := newFleet(t, "old new")
	f.write("", block("old"))
	s := f.state()
	lines := s.Remember(map[string]string{"b1": Digest("web")})
	f.write("", fsm.Batch{Ops: append(lines, s.Claim())})
	f.write("auto-A", block("new"))
	f.write("", block("new"))
	f.write("", fsm.PutObject{Kind: shared.SuccessionName, ID: "old", Data: `{"state":"followed","vm":"new","blocks":["b1"]}`})
	s = f.state()
	if own := s.Own(nil); len(own) != 2 || own[1].ID != "b3" || s.Lines["b3"] != Digest("web") {
		t.Errorf("the sync owns %v, with the lines %v", own, s.Lines)
	}
}
