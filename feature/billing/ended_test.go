package billing

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
)

func TestAVMThatOutlivesItsServiceIsAProblem(t *testing.T) {
	for name, resolve := range map[string]func(*bed){
		"deleted":   func(b *bed) { b.remove("a") },
		"id reused": func(b *bed) { b.remove("a"); b.create("a") },
		"blocked":   func(b *bed) { b.f.Apply(fsm.AddBlock{Target: fsm.Target{VM: "a"}}) },
		"blocked in each direction": func(b *bed) {
			b.f.Apply(fsm.AddBlock{Target: fsm.Target{VM: "a"}, Terms: fsm.Terms{Direction: fsm.Out}})
		},
		"sold":        func(b *bed) { b.f.Apply(fsm.DeclareVM{ID: "a", Owner: "buyer"}) },
		"new service": func(b *bed) { b.cron("3/c/active", "4/a/active") },
		"detached": func(b *bed) {
			b.want(http.StatusNoContent, "", http.MethodPost, servicesPath+"/1/rebind", apitest.Tokens()["staff"], "")
			b.cron("3/c/active")
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := newShop(t)
			after := func(d time.Duration, want string) {
				t.Helper()
				b.later(d)
				if got := strings.Join(findUnbilled(b.f.View(), b.now), "; "); got != want {
					t.Fatalf("the problem is %q, want %q", got, want)
				}
			}
			b.cron("1/a/active", "2/b/suspended", "3/c/active")
			b.cron("1/a/ended", "2/b/ended", "3/c/active") // the fleet has missed the suspension of service 1
			after(23*time.Hour, "")
			b.cron("3/c/active")
			b.f.Apply(fsm.AddBlock{Target: fsm.Target{VM: "a"}, Terms: fsm.Terms{Direction: fsm.In}}) // it can still send
			after(2*time.Hour, "VM a still runs, although its service 1 has ended")
			resolve(b)
			after(48*time.Hour, "")
		})
	}
}
