package billing

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/syncstate"
)

// tableAs sends a complete table of rows "SERVICE VM STATE" with a token, and returns the answer. Each service has a client of its own.
func (b *bed) tableAs(token, options string, rows ...string) string {
	b.t.Helper()
	b.later(time.Second)
	body := bytes.NewBufferString("service,account,vm,state\n")
	for _, row := range rows {
		cells := strings.Fields(row)
		fmt.Fprintf(body, "%s,client-%[1]s,%s,%s\n", cells[0], cells[1], cells[2])
	}
	if !strings.Contains(options, "queried_at") {
		options += "&queried_at=" + b.now.UTC().Format(time.RFC3339Nano)
	}
	if !strings.Contains(options, "complete") {
		options += "&complete=true"
	}
	status, answer := b.call(http.MethodPost, servicesPath+"?format=table&by=id&set_owners=true"+options, token, body.String())
	if status != http.StatusOK {
		b.t.Fatal(answer)
	}
	return answer
}

func (b *bed) wantSystems(want string) {
	b.t.Helper()
	var actors []string
	for _, s := range syncsOf(b.f.View()) {
		actors = append(actors, strings.TrimPrefix(s.Actor, "token:"))
	}
	if got := strings.Join(slices.Sorted(slices.Values(actors)), " "); got != want {
		b.t.Fatalf("the billing systems are %q, want %q", got, want)
	}
}

func (b *bed) addToken(name string, scope fsm.Scope) string {
	b.f.Apply(fsm.CreateToken{Name: name, Scope: scope, Hash: sha256.Sum256([]byte(name))})
	return name
}

var (
	annOwes = []string{"1 a suspended", "2 b active", "3 c active"}
	allPaid = []string{"1 a active", "2 b active", "3 c active"}
)

// reportedByHand returns a fleet in which an admin has reported a debtor.
func reportedByHand(t *testing.T) (b *bed, root string) {
	t.Helper()
	b, root = newShop(t), apitest.Tokens()["root"]
	b.tableAs(root, "", annOwes...)
	b.expect("a", "")
	return b, root
}

func TestALaterReporterReplacesTheFirst(t *testing.T) {
	b, _ := reportedByHand(t)
	for _, options := range []string{"&dry_run=true", ""} {
		if answer := b.tableAs("shop-token", options, annOwes...); !strings.Contains(answer, `"replaced":["token:root"]`) ||
			!strings.Contains(answer, `"kept":1,"blocked":0,"changed":0,"lifted":0,"refused":0`) {
			t.Fatal(answer)
		}
		b.wantSystems(map[string]string{"": "shop", "&dry_run=true": "root"}[options])
	}
	b.wantStates("suspended active active") //nolint:dupword // the states of three services
	if answer := b.tableAs("shop-token", "", annOwes...); strings.Contains(answer, "replaced") {
		t.Fatal(answer)
	}
	b.tableAs("shop-token", "&complete=false", "1 a active")
	b.expect("", "")
}

func TestWhichSystemsAreReplaced(t *testing.T) {
	for name, c := range map[string]struct {
		options          string
		rows             []string
		blocked, systems string
	}{
		"the debtor has paid meanwhile":   {"", allPaid, "", "shop"},
		"two of three services":           {"", allPaid[:2], "", "shop"},
		"a debtor without a row stays":    {"", allPaid[1:], "a", "shop"},
		"one of three services":           {"", allPaid[:1], "a", "root shop"},
		"other ids":                       {"", []string{"4 a active", "5 b active", "6 c active"}, "a", "root shop"},
		"other VMs":                       {"", []string{"1 a active", "2 x active", "3 y active"}, "a", "root shop"},
		"rows that are not understood":    {"", []string{"1 a active", "2 b paid", "3 c paid"}, "a", "root shop"},
		"a partial report":                {"&complete=false", allPaid, "a", "root shop"},
		"a file that is older":            {"&queried_at=2001-01-01T00:00:00Z", allPaid, "a", "root shop"},
		"a report that the limit refuses": {"", []string{"1 a active", "2 b suspended", "3 c suspended"}, "a", "root shop"},
	} {
		t.Run(name, func(t *testing.T) {
			b, _ := reportedByHand(t)
			b.f.Apply(shared.BillingRates.Put(api.BillingLimit, shared.BillingRate{AccountsPerHour: 1}, nil))
			b.tableAs("shop-token", c.options, c.rows...)
			b.wantSystems(c.systems)
			b.expect(c.blocked, refusedSyncs(b.f.View()))
		})
	}
}

func TestABillingTokenIsReplacedOnlyOnceItIsDeleted(t *testing.T) {
	b := newShop(t)
	next := b.addToken("next", fsm.ScopeBilling)
	b.tableAs("shop-token", "", annOwes...)
	b.tableAs(next, "", annOwes...)
	b.tableAs(next, "", allPaid...)
	b.expect("a", "")
	b.f.Apply(fsm.DeleteToken{Name: "shop"})
	b.tableAs(next, "", allPaid...)
	b.expect("", "")
}

func TestTwoLiveCronJobsDoNotTradeBlocks(t *testing.T) {
	b, root := reportedByHand(t)
	second := b.addToken("second", fsm.ScopeOperator)
	b.tableAs(second, "", annOwes...)
	for range 3 {
		for _, token := range []string{root, second} {
			if answer := b.tableAs(token, "", annOwes...); strings.Contains(answer, "replaced") {
				t.Fatal(answer)
			}
		}
	}
	b.expect("a a", "")
	b.tableAs(second, "", annOwes...) // the first job has stopped
	b.expect("a", "")
	b.tableAs(second, "", allPaid...)
	b.expect("", "")
}

func TestARegularJobIsReplacedOnlyOnceItHasStopped(t *testing.T) {
	for name, stop := range map[string]func(*bed){
		"it misses a run":      func(b *bed) { b.later(20 * time.Minute) },
		"its token is deleted": func(b *bed) { b.f.Apply(fsm.DeleteToken{Name: "job"}) },
		"an admin forgets it": func(b *bed) {
			b.want(http.StatusNoContent, "", http.MethodDelete, syncsPath+"?actor=token:job", apitest.Tokens()["root"], "")
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := newShop(t)
			job := b.addToken("job", fsm.ScopeOperator)
			for range 3 {
				b.later(time.Hour)
				b.tableAs(job, "", annOwes...)
			}
			for range 2 { // a trial between two runs
				b.later(25 * time.Minute)
				b.tableAs("shop-token", "", allPaid...)
				b.expect("a", "")
			}
			stop(b)
			b.tableAs("shop-token", "", allPaid...)
			b.expect("", "")
		})
	}
}

func TestAStoppedHandOverAdmitsOnlyItsNewDebtors(t *testing.T) {
	b, _ := reportedByHand(t)
	d := &debtorFeed{bed: b, actor: "token:shop"}
	b.f.Apply(shared.BillingRates.Put(api.BillingLimit, shared.BillingRate{AccountsPerHour: 1}, nil))
	allOwe := []string{"1 a suspended", "2 b suspended", "3 c suspended"}
	b.tableAs("shop-token", "", allOwe...)
	d.admit(http.StatusOK, `"blocked":2`, d.look().Digest)
	b.tableAs("shop-token", "", allOwe...)
	b.wantSystems("shop")
	b.expect("a b c", "")
}

func TestBlocksPassThroughSeveralReplacements(t *testing.T) {
	b, _ := reportedByHand(t)
	b.tableAs(b.addToken("second", fsm.ScopeOperator), "", annOwes...)
	b.tableAs("shop-token", "", annOwes...)
	b.tableAs("shop-token", "", allPaid...)
	b.expect("", "")
	b.wantSystems("shop")
}

func TestAForgottenSystemIsKnownByItsBlocks(t *testing.T) {
	b, root := reportedByHand(t)
	b.want(http.StatusNoContent, "", http.MethodDelete, syncsPath+"?actor=token:root", root, "")
	b.tableAs("shop-token", "", allPaid...)
	b.expect("", "")
}

func TestAListOfDebtorsIsNotReplaced(t *testing.T) {
	b := newShop(t)
	b.want(http.StatusOK, "", http.MethodPut, "/v1/sync/unpaid?note=service+1", apitest.Tokens()["root"], "a")
	b.tableAs("shop-token", "", allPaid...)
	b.expect("a", "")
}

func TestAReplacedSystemsOldOrderStaysBoundToItsDeletedVM(t *testing.T) {
	b, _ := reportedByHand(t)
	b.remove("a")
	b.later(2 * time.Hour)
	b.create("a")
	b.tableAs("shop-token", "", annOwes...)
	if s, _ := syncstate.Read(b.f.View(), "token:shop", fsm.ReasonUnpaid).Service("1"); s.Match != syncstate.Uncertain {
		t.Errorf("the match is %s", s.Match)
	}
}

func TestARefusedSyncOfAReplacedSystemTakesNoBlockBack(t *testing.T) {
	b, root := reportedByHand(t)
	b.tableAs("shop-token", "", annOwes...)
	b.want(http.StatusConflict, "more than half", http.MethodPut, "/v1/sync/unpaid", root, "")
	b.tableAs("shop-token", "", allPaid...)
	b.expect("", "more than half")
}

func TestAnEndedDebtorStaysBlockedThroughSeveralReplacements(t *testing.T) {
	b, _ := reportedByHand(t)
	b.tableAs(b.addToken("second", fsm.ScopeOperator), "", allPaid[1:]...)
	b.tableAs("shop-token", "", allPaid[1:]...)
	b.expect("a", "")
}
