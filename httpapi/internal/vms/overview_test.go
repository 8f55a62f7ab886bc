package vms

import (
	"fmt"
	"testing"

	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/httpapi/wire"
)

// TestTheOverviewIsSharedAndNeverOld: the VMs are counted again only if the state has changed, and each answer includes everything that
// was written before its request.
func TestTheOverviewIsSharedAndNeverOld(t *testing.T) {
	f := apitest.New(t)
	s := New(api.NewShared(api.Options{Backend: f}), nil)
	read := func() wire.Overview {
		out, err := s.overview(t.Context(), &overviewInput{})
		if err != nil || out.Index != out.Body.Index {
			t.Fatalf("%v, %+v", err, out)
		}
		return out.Body
	}
	for i := range 10 {
		f.RunVM(fmt.Sprintf("vm-%d", i), "", "n1", fmt.Sprintf("192.0.2.%d", i+1))
		first, second := read(), read()
		if n := first.Nodes[0]; n.VMs != i+1 || first.Index != f.View().Index() {
			t.Errorf("%+v at %d, want %d VMs at %d", n, first.Index, i+1, f.View().Index())
		}
		if &first.Nodes[0] != &second.Nodes[0] {
			t.Error("the same state was counted twice")
		}
	}
}
