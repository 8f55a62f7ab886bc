package metering

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/fsm"
)

const (
	keepMonths = 13 // including the current one
	maxEntries = 40 // in a ledger, so that it always has less than fsm.MaxObjectBytes
)

// ledgerOf names the ledgers of a host in a month.
type ledgerOf struct{ month, host string }

func (of ledgerOf) id(n int) string { return fmt.Sprintf("%s.%s.%d", of.month, of.host, n) }

// MonthOf returns the month of a time in UTC, as in "2026-12".
func MonthOf(t time.Time) string { return t.UTC().Format("2006-01") }

// book adds the usage of an entry to the one with the same app and account.
func book(all []state.Entry, e state.Entry) []state.Entry {
	i := slices.IndexFunc(all, func(other state.Entry) bool { return other.App == e.App && other.Account == e.Account })
	if i < 0 {
		i = len(all)
		all = append(all, state.Entry{App: e.App, Account: e.Account})
	}
	all[i].Add(e.Usage)
	return all
}

// Write adds what is pending to the ledgers, one host after the other. If the outcome of a write is unknown, it stops and returns only
// that error.
func (c *Counter) Write(ctx context.Context) error {
	var failed []error
	v := c.node.View()
	for of, usage := range c.pending { // only this goroutine changes it
		l := state.Ledger{Name: usage.name, Owner: usage.owner, Until: c.until.UTC(), Entries: c.try(v, of, usage)}
		_, err := c.node.Commit(ctx, "node:"+c.node.ID, ledgerOps(v, of, l)...)
		if err != nil {
			err = fmt.Errorf("write the usage of host %s: %w", of.host, err)
			if _, refused := errors.AsType[*fsm.Error](err); !refused {
				return err
			}
			failed = append(failed, err)
			continue
		}
		c.lock.Lock()
		delete(c.pending, of)
		c.lock.Unlock()
	}
	if old := oldLedgers(v, c.node.Now()); len(old) > 0 {
		if _, err := c.node.Commit(ctx, "node:"+c.node.ID, old...); err != nil {
			failed = append(failed, fmt.Errorf("delete old ledgers: %w", err))
		}
	}
	return errors.Join(failed...)
}

// try returns the entries to write now. They include those of an earlier try, unless the ledger shows that they were written after all.
func (c *Counter) try(v *fsm.View, of ledgerOf, usage *pendingUsage) []state.Entry {
	c.lock.Lock()
	defer c.lock.Unlock()
	if first, _ := state.Ledgers.Get(v, of.id(0)); !first.Until.Equal(usage.at) {
		for _, e := range usage.tried {
			usage.entries = book(usage.entries, e)
		}
	}
	usage.tried, usage.entries, usage.at = usage.entries, nil, c.until
	return usage.tried
}

// ledgerOps returns the ops that add entries to the ledgers of a host in a month.
func ledgerOps(v *fsm.View, of ledgerOf, more state.Ledger) (ops []fsm.Op) {
	var all []state.Entry
	for n := 0; ; n++ {
		o, known := state.Ledgers.Object(v, of.id(n))
		if !known {
			break
		}
		l, _ := state.Ledgers.Decode(o)
		if more.Name == "" && more.Owner == "" { // the host was removed before this leader counted
			more.Name, more.Owner = l.Name, l.Owner
		}
		all = append(all, l.Entries...)
	}
	for _, e := range more.Entries {
		all = book(all, e)
	}
	n := 0
	for part := range slices.Chunk(all, maxEntries) {
		old, _ := state.Ledgers.Object(v, of.id(n))
		put := state.Ledgers.Put(of.id(n), state.Ledger{Name: more.Name, Owner: more.Owner, Until: more.Until, Entries: part}, old)
		more.Until = time.Time{}
		if old == nil || old.Data != put.Data {
			ops = append(ops, put)
		}
		n++
	}
	return ops
}

// oldLedgers returns the ops that delete ledgers which are no longer kept, a limited number at a time.
func oldLedgers(v *fsm.View, now time.Time) (ops []fsm.Op) {
	const maxOps = 500
	month := MonthOf(now)
	first := MonthOf(time.Date(now.UTC().Year(), now.UTC().Month()-keepMonths+1, 1, 0, 0, 0, 0, time.UTC))
	n := state.Ledgers.Count(v)
	for o := range state.Ledgers.Objects(v) { // the oldest first, because ids begin with the month
		if of, _, _ := strings.Cut(o.ID, "."); of >= first && n <= state.MaxLedgers*9/10 || of == month || len(ops) == maxOps {
			break
		}
		ops = append(ops, state.Ledgers.Delete(o.ID, 0))
		n--
	}
	return ops
}
