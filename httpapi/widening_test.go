package httpapi

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

// TestAChangeThatWidensABlockIsCheckedLikeANewOne: each of these changes would cut off the office, from which the request comes.
func TestAChangeThatWidensABlockIsCheckedLikeANewOne(t *testing.T) {
	const office = "198.51.100.7"
	for name, c := range map[string]struct {
		before []fsm.Op
		change request
	}{
		"an address for a blocked VM": {
			[]fsm.Op{fsm.DeclareVM{ID: "web"}, fsm.AddBlock{Target: fsm.Target{VM: "web"}}},
			request{method: "PUT", path: "/v1/vms/web", body: `{"addresses":["198.51.100.0/24"]}`},
		},
		"a VM for a blocked account": {
			append(onNode("jump", "n1", "52:54:00:00:00:01", "acct-1", office), fsm.AddBlock{Target: fsm.Target{Account: "acct-2"}}),
			request{method: "PUT", path: "/v1/vms/jump", body: `{"owner":"acct-2"}`},
		},
		"the end of a protection": {
			[]fsm.Op{fsm.AddBlock{Target: fsm.Target{Prefix: mustPrefix(t, "198.51.100.0/24")}}, fsm.PutProtected{Prefix: mustPrefix(t, office+"/32")}},
			request{method: "DELETE", path: "/v1/guards/" + office + "/32"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFleet(t)
			f.Apply(fsm.Batch{Ops: c.before})
			s := newServer(t, f)
			with := func(query string) request {
				r := c.change
				r.path, r.from = r.path+query, office+":4711"
				return r
			}
			index := f.View().Index()
			if p := decode[wire.Problem](t, s.do(t, with("")), 409); p.Code != wire.CodeTooMany || f.View().Index() != index ||
				!strings.Contains(p.Detail, "you work from "+office) || !strings.Contains(p.Detail, "block b1") {
				t.Errorf("refused with %+v", p)
			}
			if would := decode[wire.Preview](t, s.do(t, with("?dry_run=true")), 200).Would; would.Status != 409 {
				t.Errorf("a dry run says %+v", would)
			}
			if res := s.do(t, with("?force=true")); res.StatusCode >= 300 {
				t.Errorf("with force: %d", res.StatusCode)
			}
		})
	}
}

func TestATokenRemembersAllAddressesOfAWeek(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		s := newServer(t, f)
		use := func(from string) {
			decode[wire.Status](t, s.do(t, request{method: "GET", path: "/v1/status", from: from + ":4711"}), 200)
			synctest.Wait()
		}
		remembered := func() (all []string) {
			f.Apply(fsm.PutAccount{ID: "a", Note: time.Now().String()}) // brings the time into the state
			for _, a := range f.View().Administrators() {
				all = append(all, a.Address.String())
			}
			slices.Sort(all)
			return all
		}
		for _, from := range []string{"198.51.100.1", "198.51.100.2", "198.51.100.3"} {
			time.Sleep(2 * time.Hour)
			use(from)
		}
		use("198.51.100.4") // only once, and right after another one
		index := f.View().Index()
		if use("198.51.100.2"); f.View().Index() != index {
			t.Error("an address that is known for today was written again")
		}
		time.Sleep(6 * 24 * time.Hour)
		if got := remembered(); len(got) != 4 {
			t.Errorf("after six days: %q", got)
		}
		time.Sleep(2 * 24 * time.Hour)
		if got := remembered(); len(got) != 0 {
			t.Errorf("after eight days: %q", got)
		}
	})
}
