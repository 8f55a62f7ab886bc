package billing

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/syncstate"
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

func (d *debtorFeed) admit(status int, token string) {
	d.t.Helper()
	d.want(status, "", http.MethodPost, admitPath, token, fmt.Sprintf(`{"actor":%q}`, d.actor))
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
		d.admit(http.StatusNotFound, apitest.Tokens()["root"])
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

func TestAnAdminAdmitsAReportOnce(t *testing.T) {
	root := apitest.Tokens()["root"]
	eachFeed(t, func(d *debtorFeed) {
		d.send("palisade billing admit "+d.actor, 0, 15, "")
		d.admit(http.StatusForbidden, "shop-token")
		d.admit(http.StatusOK, root)
		d.admit(http.StatusOK, root)
		d.wantBlocked(0, false)
		d.send(`"blocked":0`, 0, 26, "") // far more than the admin has seen
		d.send(`"blocked":0`, 0, 15, "")
		d.admit(http.StatusOK, root)
		d.later(49 * time.Hour)
		d.send(`"blocked":0`, 0, 15, "")
		d.admit(http.StatusOK, root)
		d.send(`"blocked":16`, 0, 16, "")
		d.send(`"blocked":1`, 0, 17, "") // the admitted blocks have not used up the hour
		d.wantBlocked(17, false)
		d.send(`"blocked":0`, 0, 32, "")
		d.wantBlocked(17, true)
	})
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

func TestASingleSuspensionLeavesTheAdmission(t *testing.T) {
	eachFeed(t, func(d *debtorFeed) {
		if d.list || d.token != "shop-token" {
			return
		}
		d.send(`"blocked":10`, 0, 10, "")
		d.send(`"blocked":0`, 0, 25, "")
		d.admit(http.StatusOK, apitest.Tokens()["root"])
		d.later(time.Second)
		d.report(d.now, false, `{"id":"24","vm":"vm24","state":"suspended"}`)
		d.send(`"blocked":14`, 0, 25, "")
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
