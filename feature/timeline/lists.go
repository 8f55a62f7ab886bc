package timeline

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/palisade/palisade/feature/timeline/internal/listhistory"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/actors"
)

// askLists asks a node for the histories of lists, by name.
const askLists fsm.Question[listhistory.Question, map[string]*listhistory.History] = "list_history"

const (
	maxAskedNodes = 4
	askListsLimit = 2 * time.Second
	// leastGap is the shortest gap that an answer names. Shorter ones come from changes that a node has applied together.
	leastGap          = time.Second
	maxNamedAddresses = 20
)

// listsThen says what lists had of a subject's addresses, for one request.
type listsThen struct {
	period    listhistory.Period
	addresses listhistory.Addresses
	uses      map[string][]listhistory.Use // by list; only those that can concern the subject
	histories map[string]*listhistory.History
	// load adds to histories. Where this node does not know the wanted periods, it asks other nodes.
	load func(wanted map[string][]listhistory.Period)
	// needed has the times at which blocks were left out of the answer, because their list's content is not known.
	needed map[string][]time.Time
}

// listsOf reads the history of the lists that were in use during a period.
func listsOf(ctx context.Context, f api.Fleet, journal *listhistory.Journal, s *subject, period listhistory.Period) *listsThen {
	l := &listsThen{period: period, addresses: listhistory.NewAddresses(s.prefixes)}
	if len(l.addresses) == 0 {
		return l
	}
	l.uses, l.histories, l.needed = journal.Uses(ctx, period), map[string]*listhistory.History{}, map[string][]time.Time{}
	l.load = func(wanted map[string][]listhistory.Period) {
		q := listhistory.Question{Lists: slices.Collect(maps.Keys(wanted)), Addresses: l.addresses, Since: period.From}
		maps.Copy(l.histories, journal.Read(ctx, q, later(period.Until, time.Now())))
		l.askOthers(ctx, f, q, wanted)
	}
	wanted := map[string][]listhistory.Period{}
	for list, uses := range l.uses {
		l.uses[list] = slices.DeleteFunc(uses, func(u listhistory.Use) bool { return !s.isAffectedBy(&u, l.addresses) })
		for _, u := range l.uses[list] {
			wanted[list] = append(wanted[list], u.Within(period))
		}
	}
	if len(wanted) > 0 {
		l.load(wanted)
	}
	return l
}

// askOthers fills the gaps of the wanted periods with what some other nodes know.
func (l *listsThen) askOthers(ctx context.Context, f api.Fleet, q listhistory.Question, wanted map[string][]listhistory.Period) {
	oldest := f.View().Time().Add(-listhistory.Retention)
	q.Lists = slices.DeleteFunc(q.Lists, func(list string) bool {
		h := l.histories[list]
		return h.TooMany || !slices.ContainsFunc(wanted[list], func(p listhistory.Period) bool {
			return len(h.Gaps(listhistory.Period{From: later(p.From, oldest), Until: p.Until})) > 0
		})
	})
	if len(q.Lists) == 0 {
		return
	}
	// Silent nodes need no mention: the gaps that they could have filled stay in the answer.
	reports, _ := f.Only(oldestNodes(f.View())).Reports(ctx, askLists.Ask(q), askListsLimit)
	for _, node := range slices.Sorted(maps.Keys(reports)) {
		answer := askLists.Answer(reports[node])
		for _, list := range q.Lists {
			if answer != nil && (*answer)[list] != nil {
				l.histories[list].Fill((*answer)[list], l.period)
			}
		}
	}
}

// oldestNodes returns the members that have been in the fleet for the longest time, and so know the most.
func oldestNodes(v *fsm.View) (ids []string) {
	members := slices.DeleteFunc(slices.Collect(v.Nodes()), func(n *fsm.Node) bool { return !n.Member() })
	slices.SortStableFunc(members, func(a, b *fsm.Node) int { return a.JoinedAt.Compare(b.JoinedAt) })
	for _, n := range members[:min(len(members), maxAskedNodes)] {
		ids = append(ids, n.ID)
	}
	return ids
}

// entries returns the entries of a list that overlapped the subject's addresses at a time. If they are not known, it notes a gap.
func (l *listsThen) entries(list string, at time.Time) listhistory.Addresses {
	if len(l.addresses) == 0 || at.Before(l.period.From) || at.After(l.period.Until) {
		return nil
	}
	if l.histories[list] == nil {
		l.load(map[string][]listhistory.Period{list: {l.period}})
	}
	entries, known := l.histories[list].At(at)
	if !known {
		l.needed[list] = append(l.needed[list], at)
	}
	return entries
}

// addGaps adds the times for which the content of a list is not known although it matters.
func (l *listsThen) addGaps(out *wire.Timeline) {
	for _, list := range slices.Sorted(maps.Keys(l.histories)) {
		h := l.histories[list]
		add := func(p listhistory.Period) {
			tooMany := h.TooMany && (len(h.Spans) == 0 || p.From.Before(h.Spans[0].From))
			out.AddListGap(wire.ListGap{List: list, From: p.From, Until: p.Until, TooMany: tooMany})
		}
		for _, gap := range h.Gaps(l.period) {
			for _, u := range l.uses[list] {
				if used := u.Within(gap); used.Until.Sub(used.From) >= leastGap {
					add(used)
				}
			}
			if slices.ContainsFunc(l.needed[list], func(at time.Time) bool { return !at.Before(gap.From) && !at.After(gap.Until) }) {
				add(gap)
			}
		}
	}
}

// moments returns when the subject's addresses entered and left the lists in use, the latest first.
func (l *listsThen) moments(s *subject) (all []Moment) {
	for list, uses := range l.uses {
		if len(uses) == 0 {
			continue
		}
		for _, c := range l.histories[list].Changes(l.addresses, l.period) {
			affects := func(u listhistory.Use) bool { return s.isAffectedBy(&u, c.Addresses) }
			if s.actor != "" && !actors.IsCalled(c.Actor, s.actor) || !slices.ContainsFunc(uses, affects) {
				continue
			}
			m := momentOfList(list, &c)
			then := listhistory.Period{From: c.At, Until: c.At}
			if i := slices.IndexFunc(uses, func(u listhistory.Use) bool { return u.Overlaps(then) && affects(u) }); i >= 0 {
				m.Block = uses[i].Block
			}
			all = append(all, Moment{Moment: m})
		}
	}
	slices.SortFunc(all, func(a, b Moment) int { return cmp.Or(b.At.Compare(a.At), cmp.Compare(a.ID, b.ID)) })
	return all
}

func momentOfList(list string, c *listhistory.Change) wire.Moment {
	named := min(len(c.Addresses), maxNamedAddresses)
	m := wire.Moment{
		ID: fmt.Sprintf("list-%s-%s", c.Kind, list), At: c.At, Began: c.After, Type: "list_" + string(c.Kind), Actor: c.Actor,
		Target: &wire.Target{List: list}, Addresses: api.Each(c.Addresses[:named], api.PrefixText), MoreAddresses: len(c.Addresses) - named,
	}
	if c.Kind != listhistory.Had { // the time of that one moves with the period
		m.ID += fmt.Sprintf("-%d", c.At.UnixNano())
	}
	if c.Entry.IsValid() {
		m.Entry = api.PrefixText(c.Entry)
	}
	return m
}

// isAffectedBy reports whether a use of a list concerns the subject while the list has these of its addresses.
func (s *subject) isAffectedBy(u *listhistory.Use, listed []netip.Prefix) bool {
	return u.Target.List != "" || s.sendsTo(u.Target, listhistory.Addresses(listed).Overlap)
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
