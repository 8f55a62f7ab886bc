package httpapi

import (
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

func (d helpDesk) verdictOn(query string) wire.Restriction {
	d.Helper()
	return decode[wire.Restriction](d, d.s.do(d, request{method: http.MethodGet, path: "/v1/restriction?" + query}), http.StatusOK)
}

// wantSchedule reads the schedule in pages of one row.
func (d helpDesk) wantSchedule(want ...string) {
	d.Helper()
	var got []string
	for cursor := new(""); cursor != nil; {
		page := decode[wire.Page[wire.Due]](d, d.s.do(d, request{method: http.MethodGet, path: "/v1/schedule?limit=1&cursor=" + *cursor}),
			http.StatusOK)
		for _, row := range page.Items {
			if (row.Only == nil) != (row.Exemption == nil) {
				d.Errorf("the row for %v has the exemption %v", row.Only, row.Exemption)
			}
			text := row.What + " " + row.Block.ID
			if row.Only != nil {
				text += " " + row.OnlyName + row.Only.Prefix
			}
			got = append(got, text)
		}
		cursor = page.Next
	}
	if !slices.Equal(got, want) {
		d.Errorf("the schedule is %q, want %q", got, want)
	}
}

func TestTimeToPayForAVMShowsThatTheBlockReturns(t *testing.T) {
	d := newHelpDesk(t)
	if r := d.support("/b1/unblock", `{"only":{"vm":"web"},"duration":"3d"}`).Restriction; r.Verdict != wire.VerdictPlanned {
		t.Errorf("the answer has the verdict %s", r.Verdict)
	}
	d.support("/b1/unblock", `{"only":{"vm":"mail"},"duration":"1d"}`)
	for query, hours := range map[string]float64{"vm=web": 72, "vm=mail": 24, "account=alice": 24} {
		r := d.verdictOn(query)
		if r.Verdict != wire.VerdictPlanned || time.Until(r.Starts).Round(time.Hour).Hours() != hours {
			t.Errorf("%s is %s", query, r.Text())
		}
		if p := r.Details.Planned; len(p) != 1 || p[0].Block != "b1" || !p[0].Returns || !p[0].Since.Equal(r.Starts) {
			t.Errorf("%s has the planned causes %+v", query, p)
		}
	}
	d.wantSchedule("start b1 mail", "start b1 web")

	b, _ := d.f.View().Block("b1")
	d.f.Apply(fsm.PatchBlock{ID: "b1", IfRevision: b.Revision, EndsAt: new(time.Now().Add(48 * time.Hour))})
	d.wantSchedule("start b1 mail", "end b1")
	if r := d.verdictOn("vm=web"); r.Verdict != wire.VerdictOnline {
		t.Errorf("the block ends before it would return, but web is %s", r.Text())
	}
}

func TestTimeToPayLeavesAClosedPortInForce(t *testing.T) {
	d := newHelpDesk(t)
	const closePort = `{"target":{"vm":"web"},"kind":"ports","ports":["tcp/80"]}`
	decode[wire.Block](d, d.post(adminToken, "?wait=enforced", closePort), http.StatusCreated)
	r := d.support("/b1/unblock?wait=enforced", `{"only":{"vm":"web"},"duration":"3d"}`).Restriction
	if r.Verdict != wire.VerdictRestricted || r.NotInForce != "" {
		t.Errorf("web is %s: %s", r.Text(), r.NotInForce)
	}
}

func TestAPortThatIsOpenForAWhileClosesAgain(t *testing.T) {
	d := helpDesk{newSyncing(t)}
	mail := fsm.Terms{Kind: fsm.Ports, Direction: fsm.Out, Ports: []fsm.PortRange{{Protocol: 6, First: 25, Last: 25}}}
	d.f.Apply(fsm.AddBlock{Target: fsm.Target{AllVMs: true}, Terms: mail})
	decode[any](d, d.exemptions(http.MethodPost, "", `{"subject":{"vm":"web"},"ports":["tcp/25"],"duration":"1d"}`), http.StatusCreated)
	decode[any](d, d.exemptions(http.MethodPost, "", `{"subject":{"vm":"mail"},"ports":["tcp/25"]}`), http.StatusCreated)
	d.wantSchedule("start b1 web")
	if web, mail := d.verdictOn("vm=web").Details, d.verdictOn("vm=mail").Details; len(web.Planned) != 1 || len(mail.Planned) != 0 {
		t.Errorf("planned for web: %+v, for mail: %+v", web.Planned, mail.Planned)
	}
	d.f.Apply(fsm.DeclareVM{ID: "vm-1", Owner: "alice"})
	decode[any](d, d.exemptions(http.MethodPost, "", `{"subject":{"vm":"web"},"ports":["tcp/25"],"duration":"1d"}`), http.StatusCreated)
	decode[any](d, d.exemptions(http.MethodPost, "", `{"subject":{"account":"alice"},"ports":["tcp/25"]}`), http.StatusCreated)
	d.wantSchedule()
}

func TestARowOfTheScheduleHasOnlyItsOwnException(t *testing.T) {
	d := newHelpDesk(t)
	d.support("/b1/unblock", `{"only":{"vm":"web"},"duration":"3d"}`)
	d.support("/b1/unblock", `{"only":{"vm":"mail"},"duration":"1d"}`)
	rows := decode[wire.Page[wire.Due]](t, d.s.do(t, request{path: "/v1/schedule"}), http.StatusOK).Items
	if len(rows) != 2 || len(rows[0].Block.Exceptions) != 1 || rows[0].Block.Exceptions[0].Target != *rows[0].Only {
		t.Errorf("the rows are %+v", rows)
	}
}

func (d helpDesk) putList(name, address string) {
	d.Helper()
	d.f.Apply(fsm.DescribeList{Name: name})
	d.f.Apply(fsm.PatchList{Name: name, Add: fsm.AppendPacked(nil, netip.MustParsePrefix(address+"/32"))})
}

func TestAnAllowedAddressInvolvesOnlyTheListsThatHaveIt(t *testing.T) {
	d := helpDesk{newSyncing(t)}
	for i, name := range []string{"with", "without"} {
		d.putList(name, fmt.Sprintf("203.0.113.%d", 9+i))
		d.f.Apply(fsm.AddBlock{Target: fsm.Target{List: name}, Reason: fsm.ReasonAttack})
	}
	allow := func(prefix string) wire.ExemptionResult {
		body := fmt.Sprintf(`{"subject":{"prefix":%q},"bans":true,"duration":"30m"}`, prefix)
		return decode[wire.ExemptionResult](d, d.exemptions(http.MethodPost, "", body), http.StatusCreated)
	}
	e := allow("203.0.113.9")
	if !slices.Equal(e.Blocks, []string{"b1"}) || len(e.Changed) != 1 || e.Restriction.Verdict != wire.VerdictPlanned {
		t.Errorf("it applies to %v, changes %d blocks, and leaves the address %s", e.Blocks, len(e.Changed), e.Restriction.Text())
	}
	d.f.Apply(fsm.AddBlock{Target: fsm.Target{Prefix: netip.MustParsePrefix("203.0.113.128/25")}, Reason: fsm.ReasonAbuse})
	if e = allow("203.0.113.192/30"); len(e.Blocks) > 0 || len(e.Remaining) != 1 || e.Remaining[0].ID != "b3" {
		t.Errorf("it applies to %v, and leaves %+v", e.Blocks, e.Remaining)
	}
	d.wantSchedule("start b1 203.0.113.9")
}

func TestAVMCannotBeExemptFromACountry(t *testing.T) {
	d := helpDesk{newSyncing(t)}
	d.putList("feed", "203.0.113.9")
	source := fsm.ListSource{URL: "https://example.net/is.txt", Interval: 24 * time.Hour, MaxBytes: 1, OutsideOnly: true}
	d.f.Apply(fsm.DescribeList{Name: "country", Source: &source})
	d.wantRefusal(d.exemptions(http.MethodPost, "", `{"subject":{"vm":"web"},"list":"country"}`), "would change nothing")
	decode[any](d, d.exemptions(http.MethodPost, "", `{"subject":{"prefix":"203.0.113.9"},"list":"country"}`), http.StatusCreated)
	decode[any](d, d.exemptions(http.MethodPost, "", `{"subject":{"vm":"web"},"list":"feed"}`), http.StatusCreated)
}

func TestAScheduledBlockOfAListIsPlannedForItsAddresses(t *testing.T) {
	d := helpDesk{newSyncing(t)}
	d.putList("feed", "203.0.113.9")
	d.f.Apply(fsm.AddBlock{Target: fsm.Target{List: "feed"}, StartsAt: time.Now().Add(time.Hour)})
	if r := d.verdictOn("address=203.0.113.9"); len(r.Planned) != 1 {
		t.Errorf("the address is %s", r.Text())
	}
}

func TestAnEndInThePastIsAnsweredWithTheEndedBlock(t *testing.T) {
	d := newHelpDesk(t)
	before, _ := d.f.View().Block("b1")
	go func() { // as the leader's scheduler does
		for t.Context().Err() == nil {
			if b, _ := d.f.View().Block("b1"); !b.EndsAt.IsZero() {
				d.f.Apply(fsm.FireBlock{ID: b.ID, Revision: b.Revision, At: b.Due()})
				return
			}
			time.Sleep(time.Millisecond)
		}
	}()
	b := decode[wire.Block](d, d.s.do(d, request{
		method: http.MethodPatch, path: "/v1/blocks/b1?wait=enforced", header: map[string]string{"If-Match": api.ETag(before.Revision)},
		body: fmt.Sprintf(`{"ends_at":%q}`, time.Now().Add(-time.Hour).Format(time.RFC3339)),
	}), http.StatusOK)
	if b.State != "ended" || b.Restriction.Verdict != wire.VerdictOnline {
		t.Errorf("the answer is %+v", b)
	}
}

func TestAVMThatWasAddedByHandIsNotCalledOnline(t *testing.T) {
	d := helpDesk{newSyncing(t)}
	d.f.Apply(fsm.DeclareVM{ID: "by-hand"})
	if r := d.verdictOn("vm=by-hand"); r.Text() != "on no node, and not blocked" {
		t.Errorf("it is %s", r.Text())
	}
}

func TestTimeToPayForAWholeBlockIsAPause(t *testing.T) {
	d := newHelpDesk(t)
	d.support("/b1/unblock", `{"duration":"3d"}`)
	if p := d.verdictOn("vm=web").Details.Planned; len(p) != 1 || !p[0].Paused || p[0].Returns {
		t.Errorf("the planned causes are %+v", p)
	}
}
