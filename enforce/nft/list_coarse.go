package nft

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/google/nftables/expr"
	"go4.org/netipx"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
	"github.com/palisade/palisade/enforce/nft/internal/nftrule"
	"github.com/palisade/palisade/enforce/nft/internal/nftset"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
)

// Each prefix length in the lists costs a packet one lookup. A coarse set has all networks of one length that overlap a listed prefix, so
// one lookup rules out all lengths. It only saves time: when prefixes change, the rules do without it until Sweep has made a new one.

// coarseSet is the coarse set of one IP version. The tables of ruleset.ListTables have it.
type coarseSet struct{ nftset.Base }

func coarseSets() []coarseSet {
	return []coarseSet{{nftset.Base{Kind: nftset.IPv4, Bits: 20}}, {nftset.Base{Kind: nftset.IPv6, Bits: 32}}}
}

const (
	maxCoarseKeys    = 1 << 17 // an eighth of all IPv4 addresses; with more, too few packets would gain
	maxCoarseSpread  = 10      // a prefix becomes at most 2^10 keys; shorter ones are looked up in their own sets
	minCoarseLengths = 3       // with fewer sets of prefixes, the gain is not worth the memory
)

func (s coarseSet) listBase() listBase { return listBase{"coarse", s.Base} }

func (s coarseSet) setName() string { return s.listBase().String() }

// covers reports whether the set stands for the prefixes of b. Single addresses are left out: they are many, and change often.
func (s coarseSet) covers(b nftset.Base) bool {
	return b.Kind == s.Kind && b.Masked() && b.Bits+maxCoarseSpread >= s.Bits
}

// keys returns the keys that stand for a prefix.
func (s coarseSet) keys(p netip.Prefix) (list []nfnetlink.Key) {
	if b, _ := keyOfList(enforce.ListElement{Prefix: p}); !s.covers(b.base) {
		return nil
	}
	for a := p.Addr(); p.Contains(a); {
		network := netip.PrefixFrom(a, int(s.Bits)).Masked()
		_, k := keyOfList(enforce.ListElement{Prefix: network})
		list, a = append(list, k), netipx.PrefixLastIP(network).Next()
	}
	return list
}

// firstLook returns the rules with which a base chain accepts packets that no list concerns. There are none without a coarse set.
func (c listChain) firstLook(sets []listSet, coarse []coarseSet) (rules [][]expr.Any) {
	if !c.hooked() || len(coarse) == 0 || len(c.rules(sets)) == 0 {
		return nil
	}
	accept := nftrule.Verdict(expr.VerdictAccept, "")
	if c.family == ruleset.Inet && c.hook == unix.NF_INET_PRE_ROUTING {
		rules = append(rules, nftrule.Join(nftrule.IsBridge(nftrule.MetaIIFKind), accept))
	}
	for _, version := range coarseSets() {
		if !slices.Contains(coarse, version) && slices.ContainsFunc(sets, func(s listSet) bool { return s.base.base.Kind == version.Kind }) {
			continue
		}
		rule, lookups := nftrule.IsProtocol(c.family, version.Kind), 0
		for _, m := range c.matches {
			for i, s := range version.instead(sets, m) {
				if i == 0 {
					rule = append(rule, nftrule.Outer.Address(c.family, m, version.Kind)...)
				}
				rule = append(rule, s.find(unix.NFT_REG_1, true)...)
				lookups++
			}
		}
		if lookups <= setsInRule {
			rules = append(rules, nftrule.Join(rule, accept))
		}
	}
	return rules
}

// instead returns the sets in which a field must be looked up, longest prefixes first, with s in place of those that it covers.
func (s coarseSet) instead(sets []listSet, m nftrule.Match) (list []listSet) {
	for _, set := range sets {
		switch {
		case set.base.base.Kind != s.Kind || !set.base.looks(m):
		case s.covers(set.base.base):
			list = append(list, listSet{s.listBase(), s.setName()})
		default:
			list = append(list, set)
		}
	}
	return slices.Compact(list)
}

// changesPrefixes reports whether more than single addresses change.
func changesPrefixes(deltas map[listBase]*listDelta) bool {
	for b := range deltas {
		if b.base.Masked() {
			return true
		}
	}
	return false
}

// retireCoarse makes the next rules do without the coarse sets, and Bring delete them.
func (k *Lists) retireCoarse() {
	for _, s := range k.coarse {
		for _, f := range ruleset.ListTables() {
			k.unused = append(k.unused, ruleset.NameIn{Family: f, Name: s.setName()})
		}
	}
	k.coarse, k.coarseDue = nil, true
}

// makeCoarse loads the coarse sets and lets the rules use them, if the content of all sets in force is known.
func (k *Lists) makeCoarse(ctx context.Context) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.coarseDue || k.have == nil || k.tables == nil || len(k.legacy)+len(k.stale)+len(k.unused) > 0 {
		return nil
	}
	if time.Since(k.coarseFailed) < time.Minute { // an error leads to a Bring, and that to the next Sweep
		return nil
	}
	if _, err := k.connected(); err != nil {
		return err
	}
	k.coarseDue = false
	w := k.begin(ctx, map[listBase]*nftset.Live{})
	w.Families = ruleset.ListTables()
	var made []coarseSet
	for _, s := range coarseSets() {
		keys, b := k.coarseKeys(s), s.listBase()
		if len(keys) == 0 {
			continue
		}
		made, w.sets[b] = append(made, s), &nftset.Live{Name: s.setName(), Size: roomFor(2 * len(keys))} // empty buckets make misses faster
		w.addListSet(b, w.sets[b])
		for key := range keys {
			w.put(w.add, b, key)
		}
	}
	if len(made) == 0 {
		return nil
	}
	want := declareLists(k.families, inForce(k.live, nil), made...)
	w.Replace(k.tables, want)
	if w.flush(); w.err != nil {
		k.coarseFailed = time.Now()
		return fmt.Errorf("load the coarse sets: %w", k.lost(w.err))
	}
	k.tables, k.coarse = want, made
	return nil
}

// coarseKeys returns the content of a coarse set, nil if the set would not be worth having.
func (k *Lists) coarseKeys(s coarseSet) map[nfnetlink.Key]bool {
	covered := slices.DeleteFunc(inForce(k.live, nil), func(set listSet) bool { return !s.covers(set.base.base) })
	if len(covered) < minCoarseLengths {
		return nil
	}
	keys := map[nfnetlink.Key]bool{}
	for e := range k.have.All() {
		for _, key := range s.keys(e.Prefix) {
			keys[key] = true
		}
		if len(keys) > maxCoarseKeys {
			return nil
		}
	}
	return keys
}

// coarseQueries returns queries for a key that the coarse sets must have for a listed prefix.
func (k *Lists) coarseQueries(p netip.Prefix) (queries []nfnetlink.Query) {
	for _, s := range k.coarse {
		if keys := s.keys(p); len(keys) > 0 {
			for _, f := range ruleset.ListTables() {
				queries = append(queries, nfnetlink.Query{Family: f, Set: s.setName(), Key: keys[0][:s.KeyLen()]})
			}
		}
	}
	return queries
}

// findCoarse finds the coarse sets that the rules of all tables use. Others are left over, and may be outdated.
func (in *foundLists) findCoarse(looked map[ruleset.NameIn]bool) {
	for _, s := range coarseSets() {
		var found []ruleset.NameIn
		used := true
		for _, f := range ruleset.ListTables() {
			at := ruleset.NameIn{Family: f, Name: s.setName()}
			if in.tables.Of(f).Sets[at.Name] != nil {
				found = append(found, at)
			}
			used = used && looked[at]
		}
		if used {
			in.coarse = append(in.coarse, s)
		} else {
			in.unused = append(in.unused, found...)
		}
	}
}
