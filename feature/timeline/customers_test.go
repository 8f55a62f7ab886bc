package timeline

import (
	"slices"
	"strings"
	"testing"

	"github.com/palisade/palisade/fsm"
)

func TestExceptionsAndQuotasAreTold(t *testing.T) {
	b := newBed(t)
	for _, o := range [][3]string{
		{fsm.ObjectException, "e1", `{"block":"b1","account":"acct-1"}`},
		{fsm.ObjectException, "e2", `{"block":"b1","account":"another"}`},
		{fsm.ObjectQuota, "vm:vm-1", `{"bytes":5}`},
		{fsm.ObjectQuota, "vm:vm-1", `{"bytes":5,"reached":{"bytes":4}}`},
		{fsm.ObjectQuota, "vm:vm-1", `{"bytes":7}`},
		{fsm.ObjectQuota, "vm:vm-1", `{"bytes":7,"additions":[{"bytes":2}]}`},
		{fsm.ObjectQuota, "vm:vm-1", `{"bytes":7,"additions":[{"bytes":2}],"resets":["2026-01-01T00:00:00Z"]}`},
		{"customer-fixed", "b2", `{"account":"acct-1","vm":"vm-1","block":"b2"}`},
	} {
		b.Apply(fsm.PutObject{Kind: o[0], ID: o[1], Data: o[2]})
	}
	b.Apply(fsm.DeleteObject{Kind: fsm.ObjectException, ID: "e1"})
	b.Apply(fsm.DeleteObject{Kind: fsm.ObjectQuota, ID: "vm:vm-1"})
	line, _ := b.get("vm=web", "root")
	var all []string
	for _, m := range slices.Backward(line.Items) {
		all = append(all, strings.TrimSpace(m.Type+" "+m.Event))
	}
	const want = "vm_new, owner, exception began, quota began, quota changed, quota_added, quota_reset, fixed, exception ended, quota ended"
	if got := strings.Join(all, ", "); got != want {
		t.Errorf("got %s\nwant %s", got, want)
	}
}
