package fsm

import (
	"fmt"
	"slices"

	"github.com/palisade/palisade/fsm/internal/table"
)

// ListUse has the active and pending blocks that use a list, by what they do with its addresses. All guards of lists read it.
type ListUse struct {
	Blocking   []*Block // are on the list, so they apply to nodes too
	ForAllVMs  []*Block // filters that keep the addresses away from all VMs
	ForSomeVMs []*Block // filters that keep them away from a VM or an account
	Allowing   []*Block // filters that let only them reach some ports
}

func (u *ListUse) add(b *Block) {
	switch {
	case !b.IsFilter():
		u.Blocking = append(u.Blocking, b)
	case !b.KeepsOutSenders():
		u.Allowing = append(u.Allowing, b)
	case b.Target.AllVMs:
		u.ForAllVMs = append(u.ForAllVMs, b)
	default:
		u.ForSomeVMs = append(u.ForSomeVMs, b)
	}
}

// FleetWide returns the blocks through which wrong content would cut off every customer.
func (u ListUse) FleetWide() []*Block { return slices.Concat(u.Blocking, u.ForAllVMs) }

// Dropping returns the blocks that drop packets of the list's addresses, the widest first.
func (u ListUse) Dropping() []*Block { return append(u.FleetWide(), u.ForSomeVMs...) }

// All returns all blocks, in the order of the fields.
func (u ListUse) All() []*Block { return append(u.Dropping(), u.Allowing...) }

// OnlyAllows reports whether the list is in use, and no block drops its addresses. Leaving one out would lock it out.
func (u ListUse) OnlyAllows() bool { return len(u.Allowing) > 0 && len(u.Dropping()) == 0 }

// BothWays names a block that drops the list's addresses and one that allows them. It returns "" unless there are both.
func (u ListUse) BothWays() string {
	dropping := u.Dropping()
	if len(dropping) == 0 || len(u.Allowing) == 0 {
		return ""
	}
	return fmt.Sprintf("block %s drops its addresses, and block %s allows them", dropping[0].ID, u.Allowing[0].ID)
}

// UseOfList returns how a list is used.
func (s *state) UseOfList(name string) ListUse {
	use := ListUse{Blocking: slices.Collect(s.OpenOn(Target{List: name}))}
	for b := range s.Filters() {
		if b.SenderList() == name {
			use.add(b)
		}
	}
	return use
}

// UsesOfLists returns UseOfList for each list that is in use, at the cost of one.
func (v *View) UsesOfLists() map[string]ListUse {
	uses := map[string]ListUse{}
	for _, b := range slices.AppendSeq(slices.Collect(v.OpenOnLists()), v.Filters()) {
		if name := b.List(); name != "" {
			use := uses[name]
			use.add(b)
			uses[name] = use
		}
	}
	return uses
}

// BlocksUsingList returns the active and pending blocks that are on a list, followed by the filters that name it as their senders.
func (s *state) BlocksUsingList(name string) []*Block { return s.UseOfList(name).All() }

// List returns the name of the list that the block is on, or that has its senders; "" if there is none.
func (b *Block) List() string { return b.Target.List + b.SenderList() }

// FleetWideList returns the name of the list in whose ListUse.FleetWide the block is, or "".
func (b *Block) FleetWideList() string {
	if b.Target.AllVMs {
		return b.SenderList()
	}
	return b.Target.List
}

// FleetWideList is Block.FleetWideList for the block that the op adds.
func (op AddBlock) FleetWideList() string {
	return (&Block{Target: op.Target, Terms: op.Terms}).FleetWideList()
}

// guardedList returns the list whose content the state machine checks for a block, or "".
func (s *state) guardedList(b *Block) string {
	if b.IsFilter() && s.before(filtersSkipListGuards) {
		return ""
	}
	return b.FleetWideList()
}

// A feed leaves the fleet's own addresses out of a list that drops, and nothing out of one that allows. No content is right for both.

const twoListsAdvice = "a feed can't serve both, because it leaves addresses out of a list that drops. Load it into a second list"

// checkFeedUse refuses a block that drops the addresses of a feed which another block allows, or the reverse. It accepts a copy, and a
// block whose target uses the list in this way already, so that a stored filter can be restored and edited.
func (s *state) checkFeedUse(b *Block) *Error {
	l, known := table.Get(&s.lists, []byte(b.List()))
	isNewCopy := b.Original != "" && b.ID == ""
	if !known || !s.servesOneWay(l.Source) || isNewCopy {
		return nil
	}
	use := s.UseOfList(l.Name)
	same, opposite, verb, field := use.Dropping(), use.Allowing, "allows", "target.list"
	if b.ExceptFrom != nil {
		same, opposite, verb = opposite, same, "drops"
	}
	if len(opposite) == 0 || slices.ContainsFunc(same, func(other *Block) bool { return other.Target == b.Target }) {
		return nil
	}
	if b.IsFilter() {
		field = b.sendersField()
	}
	return &Error{CodeConflict, field,
		fmt.Sprintf("block %s %s the addresses of list %s; %s", opposite[0].ID, verb, quote(l.Name), twoListsAdvice)}
}

// checkNewFeed refuses a feed for a list that had none, and is used in both ways.
func (s *state) checkNewFeed(old, list *List) *Error {
	if old == nil || old.Source.URL != "" || !s.servesOneWay(list.Source) {
		return nil
	}
	if both := s.UseOfList(list.Name).BothWays(); both != "" {
		return &Error{CodeConflict, "name", fmt.Sprintf("list %s is used in two ways: %s; %s", quote(list.Name), both, twoListsAdvice)}
	}
	return nil
}

// servesOneWay reports whether a list with this source may only drop, or only allow.
func (s *state) servesOneWay(source ListSource) bool {
	return source.URL != "" && !s.before(feedsUsedBothWays)
}
