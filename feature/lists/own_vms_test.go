package lists

import (
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/testutil/featuretest"
)

func TestAListThatRestrictsOwnVMsIsAProblem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := apitest.NewUpgraded(t, fsm.Format)
		loop, problem := listedVMs(new(featuretest.Node(f, feature.Node{})))
		go func() { _ = loop.Run(t.Context()) }()
		want := func(vms string) {
			t.Helper()
			time.Sleep(time.Minute) // virtual
			if got := strings.TrimPrefix(problem.Look(time.Now()), "list feed restricts your own VMs: "); got != vms {
				t.Fatalf("the problem names %q, want %q", got, vms)
			}
		}
		feed, ours := fsm.Target{List: "feed"}, fsm.AppendPacked(nil, netip.MustParsePrefix("203.0.113.0/24"))
		f.RunVM("web", "web", "n1", "203.0.113.1")
		f.RunVM("other", "other", "n1", "198.51.100.1")
		f.Apply(fsm.DescribeList{Name: "feed"})
		f.Apply(fsm.PatchList{Name: "feed", Add: ours})
		want("")
		f.Apply(fsm.AddBlock{Target: feed, Terms: fsm.Terms{Direction: fsm.Out}, Force: true})
		want("web")
		f.RunVM("mail", "mail", "n1", "203.0.113.2")
		want("mail, web")
		f.Apply(fsm.GrantExemption{Subject: fsm.Target{VM: "web"}, From: fsm.Cause{On: feed}})
		want("mail")
		f.Apply(fsm.LiftBlock{ID: "b1"})
		f.Apply(sshOnlyFromFeed())
		want("")
		f.Apply(filterForAllVMs())
		want("mail, web")
		f.Apply(fsm.GrantExemption{Subject: fsm.Target{Prefix: netip.MustParsePrefix("203.0.113.1/32")}, From: fsm.Cause{On: feed}})
		want("mail")
		f.Apply(fsm.PatchList{Name: "feed", Remove: ours})
		want("")
	})
}
