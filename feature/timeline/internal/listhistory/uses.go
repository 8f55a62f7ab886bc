package listhistory

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"maps"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
)

const (
	usesFile     = "uses.json"
	maxSavedUses = 10_000
)

// Use says that a block was on a list, or had it as its senders.
type Use struct {
	List   string     `json:"list"`
	Block  string     `json:"block"`
	Target fsm.Target `json:"target"`
	From   time.Time  `json:"from"`
	Until  time.Time  `json:"until,omitzero"` // zero while the block uses the list
}

type useKey struct{ list, block string }

// uses remembers which lists were in use. The state forgets old blocks, and which list a filter had before it was changed.
type uses struct {
	open    map[useKey]Use // as the last compared state has them
	saved   map[useKey]Use // those that have ended, or that began later than their block
	changed bool           // saved differs from the file
}

type savedUses struct {
	Fleet string `json:"fleet"`
	Uses  []Use  `json:"uses"`
}

func (u *Use) key() useKey { return useKey{u.List, u.Block} }

// save remembers a use. If its block has used the list before, the two count as one.
func (all *uses) save(u Use) {
	old, known := all.saved[u.key()]
	if known {
		u.From = old.From
	}
	if !known || !old.Until.Equal(u.Until) {
		all.saved[u.key()], all.changed = u, true
	}
}

// useBy returns how a block uses a list. ok is false if it has no list, or has never started.
func useBy(b *fsm.Block) (u Use, ok bool) {
	u = Use{List: b.List(), Block: b.ID, Target: b.Target, From: b.Since(), Until: b.LiftedAt}
	if b.Override != nil && !b.Override.FirstStart.IsZero() {
		u.From = b.Override.FirstStart
	}
	started := b.State == fsm.BlockActive || b.StartsAt.IsZero() || !b.StartedAt.IsZero()
	return u, u.List != "" && started
}

func openUses(v *fsm.View) map[useKey]Use {
	open := map[useKey]Use{}
	for _, use := range v.UsesOfLists() {
		for _, b := range use.All() {
			if u, ok := useBy(b); ok {
				open[u.key()] = u
			}
		}
	}
	return open
}

func (j *Journal) loadUses(fleet string) {
	j.uses = uses{saved: map[useKey]Use{}}
	var saved savedUses
	if err := j.dir.ReadJSON(usesFile, &saved); err != nil && !errors.Is(err, fs.ErrNotExist) {
		j.node.Log.Warn("it is not known which lists were in use earlier", "err", err)
	}
	if saved.Fleet == fleet {
		for _, u := range saved.Uses {
			j.uses.saved[u.key()] = u
		}
	}
}

// recordUses saves the uses that later states will not show.
func (j *Journal) recordUses(s *step) error {
	all, open := &j.uses, openUses(s.view)
	for key, u := range open {
		if _, wasOpen := all.open[key]; !wasOpen && !s.first && s.complete && !u.From.After(j.at.Time) { // a filter has got the list
			u.From = s.to.Time
			all.save(u)
		}
	}
	for _, before := range []map[useKey]Use{all.open, all.saved} {
		for key, u := range before {
			if _, isOpen := open[key]; !isOpen && u.Until.IsZero() {
				u.Until = s.to.Time
				all.save(u)
			}
		}
	}
	all.open = open
	endIfOver := func(b *fsm.Block) {
		if b == nil || !b.State.Over() {
			return
		}
		if u, ok := useBy(b); ok && s.to.Time.Sub(u.Until) <= Retention {
			all.save(u)
		}
	}
	for _, e := range s.events {
		endIfOver(e.Block)
	}
	if s.first || !s.complete {
		for b := range s.view.Blocks("") {
			endIfOver(b)
		}
	}
	return j.writeUses(s.to)
}

// writeUses forgets the oldest uses, and writes the file if there are new ones.
func (j *Journal) writeUses(now position) error {
	all := &j.uses
	end := func(u Use) time.Time { return cmp.Or(u.Until, now.Time) }
	maps.DeleteFunc(all.saved, func(_ useKey, u Use) bool { return now.Time.Sub(end(u)) > Retention })
	if !all.changed {
		return nil
	}
	sorted := slices.SortedFunc(maps.Values(all.saved), func(a, b Use) int { return end(a).Compare(end(b)) })
	for ; len(sorted) > maxSavedUses; sorted = sorted[1:] {
		delete(all.saved, sorted[0].key())
	}
	err := j.dir.PutJSON(usesFile, savedUses{now.Fleet, sorted})
	all.changed = err != nil
	return err
}

// Uses returns the uses of lists that overlap a period, by list, the oldest first.
func (j *Journal) Uses(ctx context.Context, within Period) map[string][]Use {
	j.mu.Lock()
	defer j.mu.Unlock()
	byKey := openUses(j.advanceLocked(ctx, false))
	for key, u := range j.uses.saved {
		if _, isOpen := byKey[key]; isOpen {
			u.Until = time.Time{}
		}
		byKey[key] = u
	}
	all := slices.SortedFunc(maps.Values(byKey), func(a, b Use) int { return cmp.Or(a.From.Compare(b.From), cmp.Compare(a.Block, b.Block)) })
	byList := map[string][]Use{}
	for _, u := range all {
		if u.Overlaps(within) {
			byList[u.List] = append(byList[u.List], u)
		}
	}
	return byList
}

// Overlaps reports whether the block used the list at some time of a period.
func (u *Use) Overlaps(p Period) bool {
	return !u.From.After(p.Until) && (u.Until.IsZero() || !u.Until.Before(p.From))
}

// Within returns the part of a period in which the block used the list.
func (u *Use) Within(p Period) Period {
	if !u.Until.IsZero() {
		p.Until = earlier(p.Until, u.Until)
	}
	return Period{later(p.From, u.From), p.Until}
}
