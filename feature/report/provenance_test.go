package report

import (
	"fmt"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/feature/report/internal/record"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/tenancy"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

// assign has a source give a VM its addresses.
func (b *bed) assign(id, source string, addresses ...string) {
	op := fsm.AssignAddresses{ID: id, Source: source}
	for _, a := range addresses {
		op.Assignments = append(op.Assignments, fsm.Assignment{Prefix: single(netip.MustParseAddr(a)), Source: source, Use: fsm.UseOnNIC})
	}
	b.Apply(op)
}

// record writes a VM's present state into the history, as of some time ago.
func (b *bed) record(id string, ago time.Duration, changes ...func(*tenancy.Change)) {
	vm, _ := b.View().VM(id)
	c := tenancy.Of(vm)
	c.At, c.Index = time.Now().Add(-ago), 100+b.View().Index()
	for _, change := range changes {
		change(&c)
	}
	b.Apply(fsmtest.PutObject(tenancy.Object, fmt.Sprint("h", c.Index), []tenancy.Change{c}, 0))
}

func TestACaseSaysThatItsAddressCameFromBilling(t *testing.T) {
	inBed(t, func(t *testing.T, b *bed) {
		b.connects("vm-1", time.Time{}, 1000)
		b.assign("vm-1", fsm.SourceBilling, "192.0.2.1", "203.0.113.1", "203.0.113.2", "203.0.113.3", "203.0.113.4")
		b.assign("vm-1", fsm.SourceHypervisor, "203.0.113.2", "203.0.113.4")
		b.record("vm-1", 5*time.Hour)
		b.assign("vm-1", fsm.SourceBilling, "192.0.2.1", "203.0.113.1", "203.0.113.2")
		b.assign("vm-1", fsm.SourceHypervisor, "203.0.113.2")
		b.record("vm-1", time.Hour)
		for _, c := range []struct {
			address         string
			ago             time.Duration
			ofReport, ofAll string
		}{
			{"192.0.2.1", 10 * time.Minute, "", ""},
			{"203.0.113.2", 10 * time.Minute, "", ""},
			{"203.0.113.4", 3 * time.Hour, "", ""},
			{"203.0.113.1", 0, "billing", "billing"}, // no source is awaited, although this bed would not answer
			{"203.0.113.3", 3 * time.Hour, "billing", "billing"},
			{"192.0.2.1", 20 * time.Minute, "", "billing"},
		} {
			r := b.add(logLine(c.address, c.ago))
			if i := b.caseOf(r); r.Result != "confirmed" || r.AddressSource != c.ofReport || i.Case.AddressSource != c.ofAll {
				t.Errorf("%+v: %+v, in the case %+v", c, r.Finding, i.Case)
			}
		}
	})
}

func TestATypoInBillingStartsNoResponse(t *testing.T) {
	inBed(t, func(t *testing.T, b *bed) {
		b.connects("vm-2", time.Time{}, 0)
		b.assign("vm-2", fsm.SourceBilling, "203.0.113.1")
		b.record("vm-2", time.Hour)
		if i := b.caseOf(b.add(logLine("203.0.113.1", 10*time.Minute))); i.Founded() || i.Case.AddressSource != "billing" {
			t.Errorf("%+v", i.Case)
		}
	})
}

func TestStaffAssignAReportWhoseAddressBecameKnownLater(t *testing.T) {
	for name, c := range map[string]struct {
		then       func(*tenancy.Change)
		assignable bool
	}{
		"no address":        {func(*tenancy.Change) {}, true},
		"no owner yet":      {func(c *tenancy.Change) { c.Owner = "" }, true},
		"a private address": {func(c *tenancy.Change) { c.Addresses = []netip.Prefix{netip.MustParsePrefix("10.0.0.5/32")} }, true},
		"another address":   {func(c *tenancy.Change) { c.Addresses = []netip.Prefix{netip.MustParsePrefix("203.0.113.6/32")} }, false},
		"another owner":     {func(c *tenancy.Change) { c.Owner = "seller" }, false},
		"another machine":   {func(c *tenancy.Change) { c.Life++ }, false},
		"created later":     {func(c *tenancy.Change) { c.At = time.Now().Add(-30 * time.Minute) }, false},
	} {
		inBed(t, func(t *testing.T, b *bed) {
			b.forgetOwnNetwork()
			b.RunVM("vm-5", "vm-5", "n1")
			b.Apply(fsm.DeclareVM{ID: "vm-5", Owner: "bob"})
			b.record("vm-5", 24*time.Hour, c.then)
			b.connects("vm-5", time.Time{}, 1000)
			r := b.add("Source IP: 203.0.113.5\n" + logLine("203.0.113.5", time.Hour))

			b.Apply(fsm.Network{Prefix: netip.MustParsePrefix("203.0.113.0/24"), Shared: true, Ours: true}.Put())
			b.assign("vm-5", fsm.SourceBilling, "203.0.113.5")
			b.record("vm-5", 0)
			late := b.add(logLine("203.0.113.5", 2*time.Hour))
			if late.Result != record.Unclear || strings.HasSuffix(late.Why, "candidates: VM vm-5 of bob") != c.assignable {
				t.Errorf("%s: a late report is %+v", name, late.Finding)
			}
			body := fmt.Sprintf(`{"address":%q,"at":%q}`, r.Address, r.At.Format(time.RFC3339))
			code := b.call(http.MethodPost, "/v1/reports/"+r.ID+"/assign", body, &r)
			if assigned := r.Result == "confirmed" && r.Owner == "bob"; assigned != c.assignable {
				t.Errorf("%s: %d, %+v", name, code, r.Finding)
			}
		})
	}
}
