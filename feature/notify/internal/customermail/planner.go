package customermail

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/tenancy"
)

const (
	// collectTime is how long an account's changes are collected. So a case and its block make one mail, and a block that staff undo at
	// once makes none.
	collectTime = 10 * time.Second
	// maxUpdates bounds the size of one log entry.
	maxUpdates = 300
)

// Planner compares what is true with what customers have been told. The zero value is ready; it is not safe for concurrent use.
type Planner struct {
	past         tenancy.Reader
	changedSince map[string]time.Time // by account
}

// Plan is the result of one round. Its ops and its mails must be written in one command.
type Plan struct {
	Ops   []fsm.Op
	Mails []*Mail
	More  bool // another round is needed soon
}

// change is an update with the op that stores it.
type change struct {
	*update
	op      fsm.Op
	service service
}

// Plan returns the mails that are due.
func (p *Planner) Plan(view *fsm.View, now time.Time) (plan Plan) {
	settings, on := shared.CustomerMails.Object(view, settingsID)
	since, begun := kindStart.Get(view, settingsID)
	if !on {
		if begun {
			plan.Ops = append(plan.Ops, kindStart.Delete(settingsID, 0))
		}
		for o := range kindRecord.Objects(view) {
			if len(plan.Ops) < maxUpdates {
				plan.Ops, plan.More = append(plan.Ops, kindRecord.Delete(o.ID, 0)), true
			}
		}
		return plan
	}
	if !begun {
		since = start{Index: settings.Revision, At: settings.ChangedAt}
		plan.Ops = append(plan.Ops, kindStart.Put(settingsID, since, nil))
	}
	if view.WatchOnly() { // customers hear of the blocks that are left when they take effect
		return plan
	}
	c := comparer{view: view, now: now.UTC(), since: since, policy: newMutePolicy(view, now), budgets: readBudgets(view, now)}
	c.lifts = map[budgetKey]int{}
	byAccount := c.changes(collect(view, p.past.Read(view), c.policy, now))
	waiting := map[string]time.Time{}
	for _, account := range slices.Sorted(maps.Keys(byAccount)) {
		changes, since := byAccount[account], cmp.Or(p.changedSince[account], now)
		mailed := slices.ContainsFunc(changes, func(c change) bool { return c.mail != nil })
		if len(plan.Ops) >= maxUpdates || mailed && now.Sub(since).Abs() < collectTime {
			waiting[account], plan.More = since, true
			continue
		}
		slices.SortFunc(changes, func(a, b change) int { return strings.Compare(a.service.Name, b.service.Name) })
		plan.add(account, changes[:min(len(changes), maxUpdates)])
		plan.More = plan.More || len(changes) > maxUpdates
	}
	p.changedSince = waiting
	return plan
}

// changes returns all updates by account. It empties notices.
func (c *comparer) changes(notices map[string]*notice) map[string][]change {
	byAccount := map[string][]change{}
	add := func(id string, stored *fsm.Object, n *notice, u *update) {
		if u == nil {
			return
		}
		op := fsm.Op(kindRecord.Delete(id, 0))
		if u.record != nil {
			op = kindRecord.Replace(id, *u.record, stored)
		}
		byAccount[n.Account] = append(byAccount[n.Account], change{update: u, op: op, service: n.Service})
	}
	for o, old := range kindRecord.All(c.view) {
		if n := notices[o.ID]; n != nil {
			add(o.ID, o, n, c.compare(n, &old))
		} else {
			add(o.ID, o, &old.Notice, c.end(&old))
		}
		delete(notices, o.ID)
	}
	for id, n := range notices {
		add(id, nil, n, c.compare(n, nil))
	}
	return byAccount
}

// add adds the changes of one account. Services about which the same is to be said share a mail.
func (p *Plan) add(account string, changes []change) {
	byFacts := map[string]*Mail{}
	for _, c := range changes {
		p.Ops = append(p.Ops, c.op)
		if c.mail == nil {
			continue
		}
		key := fmt.Sprint(*c.mail)
		if c.mail.Abuse != "" || c.record.Notice.Block == "" { // these texts are about one service
			key += fmt.Sprint(c.service)
		}
		m := byFacts[key]
		if m == nil {
			m = &Mail{Account: account, Facts: *c.mail}
			byFacts[key], p.Mails = m, append(p.Mails, m)
		}
		switch {
		case slices.Contains(m.Services, c.service):
		case len(m.Services) < maxServices:
			m.Services = append(m.Services, c.service)
		default:
			m.More++
		}
	}
}
