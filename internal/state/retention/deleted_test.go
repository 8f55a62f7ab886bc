package retention

import (
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

func TestAbsentOrDeleted(t *testing.T) {
	const day = 24 * time.Hour
	fleet, now := apitest.New(t), time.Now()
	fleet.Apply(fsm.PutObject{Kind: shared.SuccessionName, ID: "replaced", Data: `{"state":"followed","vm":"new"}`})
	fleet.Apply(fsm.PutObject{Kind: shared.SuccessionName, ID: "undecided", Data: `{"state":"asked","vm":"new"}`})
	for _, c := range []struct {
		id      string
		goneFor time.Duration
		deleted bool
	}{
		{"shelved", 29 * day, false}, {"shelved", 31 * day, true},
		{"pve-100", 10 * time.Second, false}, {"pve-100", 2 * time.Minute, true},
		{"undecided", time.Second, false}, {"replaced", time.Second, true},
	} {
		vm := &fsm.VM{ID: c.id, State: fsm.VMGone, GoneAt: now.Add(-c.goneFor)}
		if absent, deleted := Absent(fleet.View(), vm, now), Deleted(fleet.View(), vm, now); deleted != c.deleted || absent == deleted {
			t.Errorf("%s after %v: absent %t, deleted %t", c.id, c.goneFor, absent, deleted)
		}
	}
}
