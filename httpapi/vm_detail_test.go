package httpapi

import (
	"context"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

// TestDetailsHideFields: the documents of features obey the tag hide, and a feature without anything to say is left out.
func TestDetailsHideFields(t *testing.T) {
	type document struct {
		Place string `json:"place"`
		Note  string `json:"note,omitempty" hide:"viewer"`
	}
	f := newFleet(t)
	f.RunVM("vm-1", "web", "n1", "192.0.2.7")
	s := newServer(t, f, func(o *api.Options) {
		o.VMDetails = map[string]*api.VMDetail{
			"away": api.Detail(func(_ context.Context, _ api.Fleet, vm *fsm.VM) *document {
				return &document{"far from " + vm.Node, "canary"}
			}),
			"mute": api.Detail(func(context.Context, api.Fleet, *fsm.VM) *document { return nil }),
		}
	})
	for token, want := range map[string]string{operatorToken: `{"place":"far from n1","note":"canary"}`,
		viewerToken: `{"place":"far from n1"}`} {
		vm := decode[wire.VMDetail](t, s.do(t, request{path: "/v1/vms/web", token: token}), 200)
		explained := decode[wire.Explanation](t, s.do(t, request{path: "/v1/explain?vm=web", token: token}), 200)
		for _, got := range []wire.Details{vm.Details, explained.Details} {
			if len(got) != 1 || string(got["away"]) != want {
				t.Errorf("%s reads %s, want %s", token, got, want)
			}
		}
	}
}
