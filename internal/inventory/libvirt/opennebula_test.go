package libvirt

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/inventory"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

func oneMetadata(created int) string {
	return fmt.Sprintf(`<one:vm xmlns:one="http://opennebula.org/xmlns/libvirt/1.0"><one:stime>%d</one:stime></one:vm>`, created)
}

func oneVM(t *testing.T, uuid, name, metadata string) inventory.VM {
	t.Helper()
	vm, err := Starting(fmt.Sprintf("<domain><name>%s</name><uuid>%s</uuid><metadata>%s</metadata></domain>", name, uuid, metadata))
	if err != nil {
		t.Fatal(err)
	}
	return vm
}

func TestAVMOfOpenNebulaKeepsItsID(t *testing.T) {
	const c = "00000000-0000-0000-0000-00000000000c"
	seen := func(vm inventory.VM, phase fsm.Phase) fsm.Op {
		return fsm.ObserveVM{ID: vm.ID, Name: vm.Name, Kind: vm.Kind, Fingerprint: vm.Fingerprint, Node: "n1", Phase: phase, Epoch: 1}
	}
	first, unmarked, other := oneVM(t, a, "one-5", oneMetadata(1)), oneVM(t, a, "one-5", ""), oneVM(t, b, "one-6", oneMetadata(2))
	second := oneVM(t, b, "one-5", oneMetadata(1))
	container := unmarked
	container.Kind = "container"
	for name, tt := range map[string]struct {
		registry []fsm.Op
		starts   inventory.VM
		want     string // "": neither its UUID nor a known id
		known    bool
	}{
		"a new VM":                 {nil, first, a, false},
		"the UUID was removed":     {[]fsm.Op{seen(first, fsm.PhaseRunning), seen(first, fsm.PhaseRemoved)}, second, a, true},
		"it was registered twice":  {[]fsm.Op{seen(second, fsm.PhaseRunning), seen(first, fsm.PhaseRunning)}, first, b, true},
		"it ran under 0.10.0":      {[]fsm.Op{seen(unmarked, fsm.PhaseRunning)}, first, a, true},
		"it was off under 0.10.0":  {[]fsm.Op{seen(unmarked, fsm.PhaseRunning), seen(unmarked, fsm.PhaseRemoved)}, second, a, true},
		"another kind was off":     {[]fsm.Op{seen(container, fsm.PhaseRunning), seen(container, fsm.PhaseRemoved)}, second, b, false},
		"a namesake runs":          {[]fsm.Op{seen(unmarked, fsm.PhaseRunning)}, second, b, false},
		"billing has declared it":  {[]fsm.Op{fsm.DeclareVM{ID: a, Owner: "ann"}}, first, a, true},
		"another installation":     {[]fsm.Op{seen(first, fsm.PhaseRunning)}, oneVM(t, c, "one-5", oneMetadata(9)), c, false},
		"the UUID of another VM":   {[]fsm.Op{seen(other, fsm.PhaseRunning)}, second, "", false},
		"only the name is similar": {[]fsm.Op{seen(first, fsm.PhaseRunning)}, oneVM(t, c, "one-5", ""), c, true},
		"only the metadata":        {nil, oneVM(t, c, "web", oneMetadata(1)), c, true},
	} {
		state := fsmtest.New(t)
		for _, op := range tt.registry {
			state.Apply(op)
		}
		id, known := IDIn(state.View(), tt.starts)
		if tt.want == "" && id != a && id != b && len(id) == len(a) {
			id = ""
		}
		if id != tt.want || known != tt.known {
			t.Errorf("%s: %q, known: %v", name, id, known)
		}
	}
}

func TestANewVMOfOpenNebulaWaitsForTheRegistry(t *testing.T) {
	f, state, caughtUp := newFake(t), fsmtest.New(t), make(chan struct{})
	one := running()
	one.name, one.metadata = "one-5", oneMetadata(1)
	f.set(b, one)
	bd := start(t, f, func(o *Options) { o.Registry = inventory.Registry{Store: state.Store, CaughtUp: caughtUp} })
	bd.next()
	if !bd.driver.Incomplete() {
		t.Error("the report counts as complete")
	}
	vm := oneVM(t, a, "one-5", one.metadata)
	state.Apply(fsm.ObserveVM{ID: a, Name: vm.Name, Fingerprint: vm.Fingerprint, Node: "n2", Phase: fsm.PhaseRunning, Epoch: 1})
	close(caughtUp)
	bd.next("a running", "+a")
}

func TestModularLibvirtNeedsNoProxy(t *testing.T) {
	f := newFake(t)
	f.set(a, running())
	folder := filepath.Dir(f.path)
	if err := os.Symlink(f.path, filepath.Join(folder, "virtqemud-sock-ro")); err != nil {
		t.Fatal(err)
	}
	start(t, f, func(o *Options) { o.Socket = filepath.Join(folder, "libvirt-sock-ro") }).next("a running", "+a")
}
