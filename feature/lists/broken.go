package lists

import (
	"context"
	"fmt"
	"math"
	"net/netip"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
)

// broken returns the reasons why new content for a list looks like a broken file: the block on it would no longer drop most addresses
// that it drops now. It also names whole private networks that the list did not have, if VMs or nodes of the fleet have addresses there.
// text is the parser that read the content. It is nil for a patch, because invalid entries of a patch change nothing.
//
// Callers use broken before they propose new content without force. The state machine does not check this, because nodes with an older
// build would decide differently.
func broken(v *fsm.View, name string, set fsm.PrefixSet, text *parser) (found objections) {
	if text != nil && text.Bad > 0 && set.Len() == 0 { // even if the list is not blocked: the text may be an error page
		return objections{conflict("the new content " + text.Fault())}
	}
	_, old, _ := v.List(name)
	use := v.UseOfList(name)
	if blocks := use.All(); len(blocks) > 0 {
		if reason := loss(v, blocks[0], set, text); reason != "" {
			found = append(found, conflict(reason))
		}
	}
	if blocks := use.FleetWide(); len(blocks) > 0 {
		if living := v.LivingIn(old, set); living != "" {
			found = append(found, conflict(fmt.Sprintf("block %s uses the list, and the new content has %s", blocks[0].ID, living)))
		}
	}
	return found
}

func conflict(reason string) *fsm.Error { return &fsm.Error{Code: fsm.CodeConflict, Detail: reason} }

// checkContent checks new content that people write. Besides what a feed may not have, it objects to addresses from which the fleet is
// administered. In the content of feeds, such addresses are left out instead, see spare.
func checkContent(ctx context.Context, f api.Fleet, v *fsm.View, c change) objections {
	return broken(v, c.name, c.set, c.text).and(f.Strands(ctx, v, c.name, c.set)).and(v.Widened(c.name, c.set))
}

// objections are the refusals of new content that force overrides.
type objections []*fsm.Error

func (o objections) and(refused *fsm.Error) objections {
	if refused == nil {
		return o
	}
	return append(o, refused)
}

func (o objections) reasons() (all []string) {
	for _, refused := range o {
		all = append(all, refused.Detail)
	}
	return all
}

// refusal returns one refusal with all reasons, nil if there are none.
func (o objections) refusal() *fsm.Error {
	if len(o) == 0 {
		return nil
	}
	return &fsm.Error{Code: o[0].Code, Field: "prefixes", Detail: strings.Join(o.reasons(), "; ") +
		"; the list stays as it is. If the new content is right, put it with force (force=true, or palisade list put --force)"}
}

// admit returns the refusal of a change. With force, it warns the caller instead.
func admit(ctx context.Context, f api.Fleet, v *fsm.View, c change, force bool) *fsm.Error {
	found := checkContent(ctx, f, v, c)
	if !force {
		return found.refusal()
	}
	f.WarnOverridden(ctx, found.reasons())
	return nil
}

// change is new content for a list. text is the parser that read it, nil for a patch.
type change struct {
	name string
	set  fsm.PrefixSet
	text *parser
}

// loss explains why new content for the list that a block uses needs force. It returns "" if it needs none.
func loss(v *fsm.View, user *fsm.Block, updated fsm.PrefixSet, text *parser) string {
	_, old, _ := v.List(user.List())
	if updated.Hash() == old.Hash() {
		return ""
	}
	blocked := fmt.Sprintf("block %s uses the list, which has %s, and the new content ", user.ID, entryCount(old.Len()))
	if text != nil && text.Fault() != "" {
		return blocked + text.Fault()
	}
	if text != nil && text.mayShrink {
		return ""
	}
	if updated.Len() == 0 {
		return blocked + "has no entry"
	}
	settings := v.Settings()
	share := settings.ListShare()
	least := uint64(old.Len()) * uint64(share) // in hundredths of an entry
	if uint64(updated.Len())*100 < least && uint64(covered(old, updated))*100 < least {
		blocked += "has " + entryCount(updated.Len())
		if text != nil && text.LastLine() > 0 {
			blocked += fmt.Sprintf(", the last on line %d", text.LastLine())
		}
		return blocked + fmt.Sprintf(": less than %d %%, which is the fleet's min_list_share", share)
	}
	if kept := keptAddresses(old, updated); kept*100 < float64(share) {
		return blocked + fmt.Sprintf("has only %.0f %% of the addresses: less than %d %%, which is the fleet's min_list_share", kept*100, share)
	}
	return ""
}

// keptAddresses returns how many addresses the new content has, as a share of the old number, at most 1. It computes the shares of IPv4 and
// IPv6 separately and weights them by the number of old entries, because one IPv6 network has more addresses than all of IPv4. This finds a
// table whose networks were read as single addresses: it has as many entries as before.
func keptAddresses(before, after fsm.PrefixSet) (share float64) {
	if before.Len() == 0 {
		return 1
	}
	var old, now [2]float64
	var entries [2]int
	for p := range before.All() {
		f := family(p)
		old[f] += size(p)
		entries[f]++
	}
	for p := range after.All() {
		now[family(p)] += size(p)
	}
	for f := range old {
		if entries[f] > 0 {
			share += min(1, now[f]/old[f]) * float64(entries[f]) / float64(before.Len())
		}
	}
	return share
}

func family(p netip.Prefix) int {
	if p.Addr().Is4() {
		return 0
	}
	return 1
}

func size(p netip.Prefix) float64 { return math.Exp2(float64(p.Addr().BitLen() - p.Bits())) }

// covered counts the old entries that the new content still contains. A feed that joins addresses to whole networks has fewer entries, but
// blocks no less than before.
func covered(before, after fsm.PrefixSet) (n int) {
	for p := range before.All() {
		if _, ok := after.Covering(p); ok {
			n++
		}
	}
	return n
}

func entryCount(n int) string {
	if n == 1 {
		return "1 entry"
	}
	return fmt.Sprintf("%d entries", n)
}
