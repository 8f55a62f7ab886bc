package response

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

// TestAnAccountAboveItsTrafficIsSlowedDown: the policy limits the account as a whole until the month is over, but only if it names this
// kind of incident.
func TestAnAccountAboveItsTrafficIsSlowedDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		f.policy("all", `{"mode":"act","steps":[{"kind":"drop"}]}`)
		_, stop := f.lead()
		defer stop()
		overQuota := incident.Incident{Owner: "alice", Kind: incident.TrafficMonth, Began: time.Now(), Peak: 2001, Ceiling: 2000}
		f.Apply(fsmtest.PutObject(incident.Object, "i1", overQuota, 0))
		want(t, "a policy for all incidents", f.state("i1"), "")
		f.policy("quota", `{"on":["traffic_month"],"mode":"act","steps":[{"kind":"limit","rate":{"bits_per_second":10000000}},{"kind":"synproxy"}]}`)
		want(t, "a policy that names it", f.state("i1"), stateActing)
		time.Sleep(time.Minute) // the second step
		writes := len(f.Proposals())
		time.Sleep(11 * time.Hour)
		if more := len(f.Proposals()) - writes; more > 0 {
			t.Errorf("%d writes in 11 hours in which nothing happens", more)
		}
		time.Sleep(20 * time.Hour)
		vm, _ := f.View().VM("vm-2")
		blocks := f.View().ApplyingTo(vm)
		if len(blocks) != 1 || blocks[0].Target.Account != "alice" || blocks[0].Reason != "traffic" {
			t.Fatalf("the blocks are %+v", blocks)
		}
		if why := responses(f.View())["i1"].Why; why != "no synproxy: it is for single VMs" {
			t.Errorf("a step for single VMs: %q", why)
		}
		const steps = `{"on":["traffic_month"],"mode":"act","steps":[{"kind":"limit","rate":{"bits_per_second":10000000}},{"kind":"synproxy","ports":["tcp/80"]}]}`
		var out PolicyPreview
		f.call("look", http.MethodPost, "/v1/policies/quota/preview", steps, &out)
		if len(out.Incidents) != 1 || len(out.Incidents[0].Blocks) != 1 {
			t.Errorf("the preview has a step for single VMs: %+v", out)
		}
		overQuota.Ended = new(time.Now())
		f.Apply(fsmtest.PutObject(incident.Object, "i1", overQuota, 0))
		synctest.Wait()
		if b, _ := f.View().Block(blocks[0].ID); time.Until(b.EndsAt) > 10*time.Minute {
			t.Errorf("after the month, the block ends at %s", b.EndsAt)
		}
	})
}
