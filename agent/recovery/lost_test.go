package recovery

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/causes"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

func TestHarmOfLostChanges(t *testing.T) {
	start := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	at := func(hour int) *time.Time { return new(start.Add(time.Duration(hour) * time.Hour)) }
	ann := fsm.Target{Account: "ann"}
	unpaid, planned := fsm.AddBlock{Target: ann, Reason: "unpaid"}, fsm.AddBlock{Target: ann, Reason: "unpaid", StartsAt: *at(1)}
	timed := fsm.AddBlock{Target: ann, Reason: "unpaid", EndsAt: *at(1)}
	smtp := []fsm.PortRange{{Protocol: 6, First: 25, Last: 25}}
	mail := fsm.AddBlock{Target: ann, Reason: "abuse", Terms: fsm.Terms{Kind: fsm.Ports, Direction: fsm.Out, Ports: smtp}}
	exempt := fsm.GrantExemption{Subject: ann, From: fsm.Cause{Reason: "unpaid"}, EndsAt: *at(2)}
	exemptVM := fsm.GrantExemption{Subject: fsm.Target{VM: "web"}, From: exempt.From, EndsAt: *at(2)}
	ban := fsm.AddBlock{Target: fsm.Target{Prefix: netip.MustParsePrefix("198.51.100.7/32")}, Reason: fsm.ReasonAttack, Note: "ban: ssh"}
	lift := fsm.LiftBlock{ID: "b1"}
	filter, edit := filterAndEdit()
	type ops = []fsm.Op
	for name, c := range map[string]struct {
		common, lost, since ops
		want                string // the commands
	}{
		"a lift":            {ops{unpaid}, ops{lift}, nil, "unblock b1"},
		"a lift, repeated":  {ops{unpaid}, ops{lift}, ops{lift}, ""},
		"a block":           {nil, ops{mail}, nil, "block add --account ann --reason abuse --kind ports --direction out --port tcp/25"},
		"a block, repeated": {nil, ops{mail}, ops{mail}, ""},
		"a block, changed": {nil, ops{unpaid, fsm.PatchBlock{ID: "b1", EndsAt: at(3)}}, nil,
			"block add --account ann --reason unpaid --until 2030-01-01T03:00:00Z"},
		"a secret block": {nil, ops{fsm.AddBlock{Target: ann, Reason: "abuse", MailCustomer: "no"}}, nil,
			"block add --account ann --reason abuse --mail-customer no"},
		"a block and its lift":      {nil, ops{unpaid, lift}, nil, ""},
		"repeated and lifted since": {nil, ops{unpaid}, ops{unpaid, lift}, ""},
		"its id is given out again": {nil, ops{unpaid}, ops{mail}, "block add --account ann --reason unpaid"},
		"a ban":                     {nil, ops{ban}, nil, ""},
		"a note":                    {ops{planned}, ops{fsm.PatchBlock{ID: "b1", Note: new("x")}}, nil, ""},
		"an edit of a filter":       {ops{filter}, ops{edit}, nil, "block edit b1 --port tcp/22 --except-from 198.51.100.0/25"},
		"an edit, repeated":         {ops{filter}, ops{edit}, ops{edit}, ""},
		"a later start": {ops{planned}, ops{fsm.PatchBlock{ID: "b1", StartsAt: at(2)}}, nil,
			"unblock b1 --until 2030-01-01T02:00:00Z"},
		"a new end": {ops{unpaid}, ops{fsm.PatchBlock{ID: "b1", EndsAt: at(2)}}, nil,
			"block edit b1 --until 2030-01-01T02:00:00Z"},
		"no end":      {ops{timed}, ops{fsm.PatchBlock{ID: "b1", EndsAt: &time.Time{}}}, nil, "block edit b1 --no-end"},
		"time to pay": {ops{unpaid}, ops{exempt}, nil, "unblock b1 --until 2030-01-01T02:00:00Z"},
		"time to pay for a VM": {ops{fsm.DeclareVM{ID: "web", Owner: "ann"}, unpaid}, ops{exemptVM}, nil,
			"unblock --vm web --from b1 --until 2030-01-01T02:00:00Z"},
		"an exemption":             {nil, ops{exempt}, nil, "exemption add --account ann --reason unpaid --until 2030-01-01T02:00:00Z"},
		"an exemption and its end": {nil, ops{exempt, fsm.EndExemption{ID: "e1"}}, nil, ""},
		"the end of an exemption":  {ops{exempt}, ops{fsm.EndExemption{ID: "e1"}}, nil, "exemption rm e1"},
		"an exemption's new end": {ops{exempt}, ops{fsm.ChangeExemption{ID: "e1", EndsAt: *at(3)}}, nil,
			"exemption edit e1 --until 2030-01-01T03:00:00Z"},
		"an exemption's note": {ops{exempt}, ops{fsm.ChangeExemption{ID: "e1", Note: "x"}}, nil, ""},
		"a refusal":           {nil, ops{fsm.PutAccount{}}, nil, ""},
		"a download":          {nil, ops{fsm.PutObject{Kind: "download", ID: "backup"}}, nil, ""},
		"another change":      {nil, ops{fsm.PutObject{Kind: "quota", ID: "a"}}, nil, "read"},
	} {
		old, fleet := fsm.NewStore(), fsm.NewStore()
		applyAll(t, old, start, "token:a", c.common)
		applyAll(t, fleet, start, "token:a", c.common)
		applyAll(t, old, start.Add(time.Minute), "token:a", c.lost)
		applyAll(t, old, start.Add(time.Minute), "node:n1", ops{fsm.PutObject{Kind: "incident", ID: "a"}})
		applyAll(t, old, start.Add(time.Minute), causes.QuotaActor,
			ops{fsm.AddBlock{Target: fsm.Target{Account: "bob"}, Reason: causes.QuotaReason, Note: causes.QuotaNote}})
		var lost LostChanges
		lines, _ := old.View().AuditSince(fleet.View().AuditHead().Seq)
		for line := range lines {
			lost.Add(line)
		}
		applyAll(t, fleet, start.Add(2*time.Minute), "token:a", c.since)
		var got []string
		for _, h := range lost.Harm(fleet.View(), start, "read") {
			if !h.Gone(fleet.View(), start) {
				got = append(got, strings.TrimPrefix(h.Command, "palisade "))
			}
		}
		if strings.Join(slices.Sorted(slices.Values(got)), "; ") != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func applyAll(t *testing.T, s *fsm.Store, at time.Time, actor string, ops []fsm.Op) {
	t.Helper()
	for _, op := range ops {
		data, err := fsmtest.Marshal(fsm.Command{Actor: actor, Time: at, Op: op})
		if err == nil {
			_, err = s.ApplyBatch([]fsm.Entry{{Index: s.View().Index() + 1, Data: data}})
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}
