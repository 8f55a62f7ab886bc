package lookup

import (
	"fmt"
	"strings"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
)

func TestTheIndexFollowsTheState(t *testing.T) {
	f := apitest.New(t)
	f.RunVM("vm-1", "web", "n1", "192.0.2.7")
	f.RunVM("vm-2", "db", "n1", "192.0.2.8")
	index := NewIndex(f)
	expect := func(text, want string) {
		t.Helper()
		_, found := index.Find(t.Context(), NewVMSearch(text, fsm.ScopeAdmin))
		if got := strings.Join(api.Each(found, func(vm *fsm.VM) string { return vm.ID }), " "); got != want {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
	}
	expect("web", "vm-1")
	for i := range 20 { // so that old records are thrown away
		f.Apply(fsm.DeclareVM{ID: "vm-1", Name: fmt.Sprintf("name-%d", i), Owner: "alice"})
		expect(fmt.Sprintf("name-%d", i), "vm-1")
		expect("web", "")
	}
	expect("name-1", "vm-1")
	expect("name-3", "")
	f.Apply(fsm.DeclareVM{ID: "vm-3", Name: "web"})
	expect("web", "vm-3")
	expect("db", "vm-2")
	if size := len(index.text); size > 1000 {
		t.Errorf("the index of three VMs takes %d bytes", size)
	}
}
