package billing

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/syncstate"
	"github.com/palisade/palisade/internal/state/tenancy"
)

// customers is the size of the hoster in these tests. Its hourly limit is 10.
const customers = 40

// debtorFeed sends the debtors of a hoster in one of the ways that the hourly limit binds.
type debtorFeed struct {
	*bed
	actor, token string
	list         bool
}

func eachFeed(t *testing.T, run func(*debtorFeed)) {
	t.Helper()
	for _, caller := range [][2]string{{"token:shop", "shop-token"}, {"token:root", apitest.Tokens()["root"]}} {
		for _, list := range []bool{false, true} {
			t.Run(fmt.Sprint(caller[0], " list=", list), func(t *testing.T) {
				d := &debtorFeed{newShop(t), caller[0], caller[1], list}
				for i := range customers {
					d.f.Apply(fsm.DeclareVM{ID: fmt.Sprint("vm", i), Owner: fmt.Sprint("acct", i)})
				}
				run(d)
			})
		}
	}
}

// send says that the customers from first to before end are in debt.
func (d *debtorFeed) send(says string, first, end int, options string) {
	d.t.Helper()
	d.later(time.Second)
	var body strings.Builder
	for i := range customers {
		owes := i >= first && i < end
		if !d.list {
			fmt.Fprintf(&body, `{"id":"%d","vm":"vm%[1]d","state":%q}`+"\n", i, map[bool]string{true: "suspended", false: "active"}[owes])
		} else if owes {
			fmt.Fprintln(&body, fmt.Sprint("vm", i))
		}
	}
	method, target := http.MethodPost, servicesPath+"?by=id&complete=true&queried_at="+d.now.UTC().Format(time.RFC3339Nano)
	if d.list {
		method, target = http.MethodPut, "/v1/sync/unpaid?by=id&allow_lifting=99"
	}
	d.want(http.StatusOK, says, method, target+options, d.token, body.String())
}

// wantBlocked checks the number of blocks, and whether status has a stopped run.
func (d *debtorFeed) wantBlocked(want int, stopped bool) {
	d.t.Helper()
	got := 0
	for block := range d.f.View().Blocks("") {
		if !block.State.Over() {
			got++
		}
	}
	if problem := stoppedByLimit(d.f.View()); got != want || (problem != "") != stopped || refusedSyncs(d.f.View()) != "" {
		d.t.Fatalf("%d are blocked, want %d; problems: %q, %q", got, want, problem, refusedSyncs(d.f.View()))
	}
}

// look returns the debtors that wait for an admission.
func (d *debtorFeed) look() (seen stoppedDebtors) {
	d.t.Helper()
	_, answer := d.call(http.MethodGet, debtorsPath+"?actor="+d.actor, apitest.Tokens()["root"], "")
	if err := json.Unmarshal([]byte(answer), &seen); err != nil || seen.Digest == "" {
		d.t.Fatal(answer)
	}
	return seen
}

func (d *debtorFeed) admit(status int, says, digest string) {
	d.t.Helper()
	d.want(status, says, http.MethodPost, admitPath, apitest.Tokens()["root"], fmt.Sprintf(`{"actor":%q,"digest":%q}`, d.actor, digest))
}

func TestAWrongQueryAddsNoBlock(t *testing.T) {
	eachFeed(t, func(d *debtorFeed) {
		d.send(`"blocked":2`, 0, 2, "")
		d.send("after a real run", 1, customers, "&dry_run=true")
		d.wantBlocked(2, false)
		d.send("it would cut off 38 accounts, and the limit is 10 in an hour, with 2 blocked already", 1, customers, "")
		d.wantBlocked(1, true) // the first customer has paid
		d.send(`"refused":38`, 1, customers, "")
		d.want(http.StatusOK, `"stopped":38`, http.MethodGet, syncsPath, apitest.Tokens()["root"], "")
		if s, known := syncstate.Read(d.f.View(), d.actor, fsm.ReasonUnpaid).Service("7"); known && s.State != syncstate.Active {
			d.t.Errorf("a payer's service is %s", s.State)
		}
		d.send(`"blocked":1`, 1, 3, "")
		d.wantBlocked(2, false)
		d.admit(http.StatusNotFound, "", d.look().Digest)
	})
}

func TestOnlyOpenBlocksOfTheLastHourCount(t *testing.T) {
	eachFeed(t, func(d *debtorFeed) {
		d.send(`"blocked":10`, 0, 10, "")
		d.send(`"blocked":0`, 0, 11, "")
		d.send(`"lifted":10`, 0, 0, "")
		d.send(`"blocked":10`, 10, 20, "")
		d.later(time.Hour)
		d.send(`"blocked":10`, 10, 30, "")
		d.send(`"blocked":20`, 10, 30, "&kind=reject") // these VMs are cut off already
		d.wantBlocked(20, false)
	})
}

func TestAnAdmissionBlocksTheDebtorsOfARecentRunAtOnce(t *testing.T) {
	eachFeed(t, func(d *debtorFeed) {
		d.send("palisade billing admit "+d.actor, 0, 15, "&kind=reject")
		seen := d.look()
		if first := seen.Items[0]; seen.Accounts != 15 || !seen.AtOnce || first.Account != "acct0" || first.Target.VM != "vm0" {
			d.t.Fatalf("%+v", seen)
		}
		d.send(`"blocked":0`, 0, 15, "&kind=reject") // the same debtors again
		body := fmt.Sprintf(`{"actor":%q,"digest":%q}`, d.actor, seen.Digest)
		d.want(http.StatusForbidden, "", http.MethodPost, admitPath, "shop-token", body)
		d.want(http.StatusOK, "would", http.MethodPost, admitPath+"?dry_run=true", apitest.Tokens()["root"], body)
		d.wantBlocked(0, true)
		d.admit(http.StatusOK, `{"accounts":15,"blocked":15,"waiting":0}`, seen.Digest)
		d.admit(http.StatusOK, `{"accounts":15,"blocked":0,"waiting":0}`, seen.Digest)
		d.wantBlocked(15, false)
		if syncs := syncsWithAdmitted(d.f.View(), d.now); syncs[0].Admitted != 0 {
			d.t.Errorf("blocked debtors still wait: %+v", syncs)
		}
		if text := problem(d.f.View(), &tenancy.Reader{}, d.now); text != "" {
			d.t.Error(text)
		}
		if s, _ := syncstate.Read(d.f.View(), d.actor, fsm.ReasonUnpaid).Service("7"); !d.list && s.State != syncstate.Suspended {
			d.t.Errorf("a debtor's service is %q", s.State)
		}
		d.send(`"kept":14,"blocked":0,"changed":0,"lifted":1`, 1, 15, "&kind=reject")
		d.send(`"blocked":0`, 1, 16, "") // the admitted blocks have used up the hour
		d.wantBlocked(14, true)
		d.later(time.Hour)
		d.send(`"blocked":1`, 1, 16, "")
		d.wantBlocked(15, false)
		for o := range d.f.View().Objects("sync-debtors") {
			d.t.Errorf("%s is left", o.ID)
		}
	})
}

func TestAnAdmissionOfAnOldRunCoversOnlyItsDebtors(t *testing.T) {
	eachFeed(t, func(d *debtorFeed) {
		d.send(`"blocked":0`, 0, 15, "")
		d.later(time.Hour)
		d.admit(http.StatusOK, `"blocked":0,"waiting":15`, d.look().Digest)
		d.wantBlocked(0, false)
		d.want(http.StatusOK, `"admitted":15`, http.MethodGet, syncsPath, apitest.Tokens()["root"], "")
		d.send("only the admitted debtors are blocked", 1, 18, "") // one has paid, and three are new
		d.wantBlocked(14, true)
		if seen := d.look(); seen.Accounts != 3 {
			d.t.Fatalf("%+v", seen)
		}
		d.send(`"blocked":0`, 0, 15, "") // the payer's admission is over
		d.wantBlocked(14, true)
	})
}

func TestAnAdmissionWithoutADigestCoversOnlyThoseThatWait(t *testing.T) {
	eachFeed(t, func(d *debtorFeed) {
		d.send(`"blocked":0`, 0, 15, "")
		d.admit(http.StatusOK, `"blocked":15`, "")
		d.admit(http.StatusNotFound, "", "")
		d.send(`"blocked":0`, 0, 20, "")
	})
}

func TestAnAdmissionExpires(t *testing.T) {
	eachFeed(t, func(d *debtorFeed) {
		d.send(`"blocked":0`, 0, 15, "")
		d.later(time.Hour)
		d.admit(http.StatusOK, "", d.look().Digest)
		d.later(49 * time.Hour)
		d.send(`"blocked":0`, 0, 15, "")
		d.admit(http.StatusOK, `"blocked":15`, d.look().Digest)
	})
}

func TestAnAdmissionIsRefusedIfTheDebtorsHaveChanged(t *testing.T) {
	for name, change := range map[string]func(*debtorFeed){
		"more":           func(d *debtorFeed) { d.send("", 0, 16, "") },
		"as many others": func(d *debtorFeed) { d.send("", 1, 16, "") },
		"another owner":  func(d *debtorFeed) { d.f.ApplyAsStaff(fsm.DeclareVM{ID: "vm3", Owner: "buyer"}) },
		"a payment": func(d *debtorFeed) {
			if d.list {
				d.send("", 1, 15, "")
			} else {
				d.later(time.Second)
				target := servicesPath + "?by=id&queried_at=" + d.now.UTC().Format(time.RFC3339Nano)
				d.want(http.StatusOK, "", http.MethodPost, target, d.token, `{"id":"0","vm":"vm0","state":"active"}`)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			eachFeed(t, func(d *debtorFeed) {
				d.send(`"blocked":0`, 0, 15, "")
				seen := d.look()
				change(d)
				d.admit(http.StatusConflict, "have changed", seen.Digest)
				seen = d.look()
				d.admit(http.StatusOK, "", seen.Digest)
				d.wantBlocked(len(seen.Items), false)
			})
		})
	}
}

func TestThousandsOfDebtorsAreAdmitted(t *testing.T) {
	const accounts = 1500
	d := &debtorFeed{bed: newShop(t), actor: "token:shop"}
	var list strings.Builder
	for i := range accounts {
		fmt.Fprintf(&list, "account-%d\n", i)
	}
	d.want(http.StatusOK, `"blocked":0`, http.MethodPut, "/v1/sync/unpaid?names=account", "shop-token", list.String())
	d.admit(http.StatusOK, "", d.look().Digest)
	d.wantBlocked(accounts, false)
}

func TestASingleSuspensionDoesNotHideAWrongQuery(t *testing.T) {
	eachFeed(t, func(d *debtorFeed) {
		if d.list || d.token != "shop-token" {
			return
		}
		d.send(`"warnings":["no block is added`, 0, customers, "") // modules log the warnings
		d.later(time.Second)
		d.report(d.now, false, `{"id":"3","vm":"vm3","state":"suspended"}`)
		d.wantBlocked(1, true)
	})
}

func TestTheLimitIsOnlyForUnpaid(t *testing.T) {
	b := newBed(t, 8, nil)
	const all = "vm0\nvm1\nvm2\nvm3\nvm4\nvm5\n"
	b.want(http.StatusOK, `"blocked":0`, http.MethodPut, "/v1/sync/unpaid", apitest.Tokens()["root"], all)
	b.want(http.StatusOK, `"blocked":6`, http.MethodPut, "/v1/sync/abuse", apitest.Tokens()["root"], all)
	b.want(http.StatusOK, `"blocked":0`, http.MethodPut, "/v1/sync/unpaid", apitest.Tokens()["root"], all)
}

func TestSingleSuspensionsAreAdmittedTogether(t *testing.T) {
	eachFeed(t, func(d *debtorFeed) {
		if d.list || d.token != "shop-token" {
			return
		}
		suspend := func(i int) {
			d.later(time.Second)
			d.report(d.now, false, fmt.Sprintf(`{"id":"%d","vm":"vm%[1]d","state":"suspended"}`, i))
		}
		d.send(`"blocked":0`, 0, 15, "")
		d.later(time.Hour)
		for i := 20; i < 32; i++ {
			suspend(i)
		}
		d.wantBlocked(10, true)
		d.admit(http.StatusOK, `{"accounts":17,"blocked":2,"waiting":15}`, d.look().Digest)
		suspend(3)
		d.wantBlocked(13, false)
		d.send(`"blocked":14`, 0, 15, "")
	})
}

func TestUndoDoesNotEvadeTheLimit(t *testing.T) {
	b := newBed(t, 8, nil)
	ask := func(status int, method, path, body string) {
		t.Helper()
		b.want(status, "", method, path, "shop-token", body)
	}
	for i := range 6 {
		ask(http.StatusCreated, http.MethodPost, "/v1/blocks", fmt.Sprintf(`{"target":{"vm":"vm%d"},"reason":"unpaid"}`, i))
		ask(http.StatusOK, http.MethodDelete, fmt.Sprint("/v1/blocks/b", i+1), "")
		if i == 4 {
			ask(http.StatusOK, http.MethodPost, "/v1/blocks/b1/undo", "")
		}
	}
	ask(http.StatusConflict, http.MethodPost, "/v1/blocks/b2/undo", "")
}
