package lists

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/bans"
)

// isEmptyJSON reports whether the whole text is null or [], by which a server says that its list is empty. A text without any content does
// not say so, because failed exports look like that.
func isEmptyJSON(r *bufio.Reader) bool {
	head, err := r.Peek(16)
	text := string(bytes.Join(bytes.Fields(head), nil))
	return errors.Is(err, io.EOF) && (text == "null" || text == "[]")
}

// feedContent returns what a list gets of its feed's waiting content, and a note on what was left out. It refuses what looks like a broken
// file.
func feedContent(v *fsm.View, list *fsm.List, f *feed, needed []server) (set fsm.PrefixSet, note string, err error) {
	p := f.waiting.text
	if p.declaredEmpty {
		if !list.Source.AllowShrink {
			return set, "", errors.New("the feed is empty; if that is normal for it, set it with allow_shrink (--allow-shrink)")
		}
		return set, "", nil
	}
	var unreadable string
	set, notes := leaveOut(v, list, f.waiting.set, needed)
	_, old, _ := v.List(list.Name)
	// After a change of its use, a list shrinks by what is left out now, although the feed has lost nothing.
	p.mayShrink = list.Source.AllowShrink || f.useChanged && covered(old, f.waiting.set) == old.Len()
	if refused := broken(v, list.Name, set, p).and(v.Widened(list.Name, set)).refusal(); refused != nil {
		return set, "", errors.New(refused.Detail)
	}
	switch fault := p.Fault(); {
	case fault != "": // broken accepts this for a list that no block uses yet, but nobody checks the content of a feed before a block uses it
		return set, "", errors.New("the new content " + fault)
	case set.Len() > fsm.MaxListPrefixes:
		return set, "", fmt.Errorf("it has %d prefixes, a list has at most %d", set.Len(), fsm.MaxListPrefixes)
	case p.Bad == 1:
		unreadable = fmt.Sprintf("line %d was left out: %s", p.Problems[0].Line, p.Problems[0].Detail)
	case p.Bad > 1:
		unreadable = fmt.Sprintf("%d lines were left out, for example line %d: %s", p.Bad, p.Problems[0].Line, p.Problems[0].Detail)
	}
	notes = slices.DeleteFunc(append(notes, unreadable), func(s string) bool { return s == "" })
	return set, strings.Join(notes, "; "), nil
}

// leaveOut removes from a feed's content what must not be dropped, and returns notes on it, of which some may be empty. A list that no
// block uses yet loses the same, so that it is safe from the first moment of a block.
func leaveOut(v *fsm.View, list *fsm.List, set fsm.PrefixSet, needed []server) (rest fsm.PrefixSet, notes []string) {
	if v.UseOfList(list.Name).OnlyAllows() {
		return set, nil
	}
	var inside string
	if list.Source.OutsideOnly {
		set, inside = outsideOnly(v, set)
	}
	set, spared := spare(v, set)
	set, servers := spareServers(v, set, needed)
	return set, []string{inside, spared, servers}
}

// outsideOnly leaves out the entries that have addresses of the fleet, and returns a note about them.
func outsideOnly(v *fsm.View, set fsm.PrefixSet) (rest fsm.PrefixSet, note string) {
	var inside fsm.PrefixSetBuilder
	var example netip.Prefix
	for p := range set.All() {
		if bans.Inside(v, p) != "" {
			inside.Add(p)
			example = p
		}
	}
	if !example.IsValid() {
		return set, ""
	}
	remove, _ := inside.Set()
	note = fmt.Sprintf("left out %s with addresses of the fleet, for example %s", entryCount(remove.Len()), example)
	return set.Patch(fsm.PrefixSet{}, remove), note
}
