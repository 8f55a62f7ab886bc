package guests

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
)

// neighbours is the number of other customers in these stories. With them, a query that suspends everybody exceeds the hourly limit.
const neighbours = 6

// reporterPlay is a story in which an admin reports first, and the query can be wrong.
type reporterPlay struct {
	*play
	wrong   bool // the query says that every service is suspended
	blocked bool // the customer should be cut off
}

var reporterEvents = map[string]func(*reporterPlay){
	"debt-or-payment": func(p *reporterPlay) {
		p.service.State = map[string]string{"active": "suspended", "suspended": "active"}[p.service.State]
	},
	"query-breaks-or-is-corrected": func(p *reporterPlay) { p.wrong = !p.wrong },
	"next-reporter": func(p *reporterPlay) {
		p.Apply(fsm.DeleteToken{Name: p.token})
		p.token = p.createToken(p.token + "-next")
	},
	"token-reports": func(p *reporterPlay) {
		if p.token == "admin" {
			p.token = p.account("shop")
		}
	},
}

// runQuery is the cron job. A wrong query changes nothing.
func (p *reporterPlay) runQuery() {
	var rows []*order
	for _, o := range p.orders {
		row := *o
		if p.wrong {
			row.State = "suspended"
		}
		rows = append(rows, &row)
	}
	p.send(p.token, true, rows...)
	if !p.wrong {
		p.blocked = p.service.State == "suspended"
	}
}

func (p *reporterPlay) check(when string) {
	p.expect(when, "ann", p.blocked)
	for _, o := range p.orders[1:] {
		if len(slices.Collect(p.View().OpenOn(fsm.Target{VM: o.VM}))) > 0 {
			p.fault("%s, the payer %s is cut off", when, o.Client)
		}
	}
	named := slices.ContainsFunc(p.problems, func(problem feature.Problem) bool {
		return problem.Code == "billing_limit" && problem.Look(time.Now()) != ""
	})
	if named != p.wrong {
		p.fault("%s, status shows a stopped report: %t", when, named)
	}
}

func playReporters(t *testing.T, story []string) {
	playScript(t, func(base *play) {
		p := &reporterPlay{play: base}
		p.token = "admin"
		p.Apply(fsm.CreateToken{Name: p.token, Scope: fsm.ScopeAdmin, Hash: sha256.Sum256([]byte(p.token))})
		p.service = p.orderFor(&p.guest)
		p.service.State, p.orders = "suspended", []*order{p.service}
		for i := range neighbours {
			vm := p.build("new-id", byte(2+i))
			p.run(vm)
			p.orders = append(p.orders, &order{ID: strconv.Itoa(2 + i), Client: fmt.Sprint("neighbour", i), VM: vm.ID, State: "active"})
		}
		p.runQuery()
		for i, event := range story {
			reporterEvents[event](p)
			p.runQuery()
			p.check(fmt.Sprint("after ", story[:i+1]))
		}
		p.wrong, p.service.State = false, "active"
		p.runQuery()
		p.check("after the last payment")
	})
}

// TestSlowAllStoriesOfReportersAndWrongQueries plays every sequence of three events, and then lets the customer pay.
func TestSlowAllStoriesOfReportersAndWrongQueries(t *testing.T) {
	for first := range reporterEvents {
		for second := range reporterEvents {
			for third := range reporterEvents {
				story := []string{first, second, third}
				t.Run(strings.Join(story, " "), func(t *testing.T) { playReporters(t, story) })
			}
		}
	}
}
