package nft

import (
	"context"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
)

// readAttempts limits how often reading starts again because another program changed rules meanwhile.
const readAttempts = 4

// read reads the tables of one name, with the elements of the wanted sets, and passes them to enough. If any program has committed a
// transaction meanwhile, it reads again, unless enough returns true. After readAttempts, the last result counts, even if other programs
// still change rules. It can only be wrong if they have changed our own tables.
func (w *wire) read(ctx context.Context, families tables, table string, elements func(set string) bool,
	enough func(ruleset) bool) error {
	before, err := w.Generation(ctx)
	if err != nil {
		return err
	}
	for attempt := 1; ; attempt++ {
		r, sizes := make(ruleset), make(map[string]int)
		for _, f := range families {
			if r[f], err = w.readTable(ctx, f, table, elements, sizes); err != nil {
				return fmt.Errorf("read table %s %s: %w", f, table, err)
			}
		}
		if enough(r) {
			return nil
		}
		after, err := w.Generation(ctx)
		if err != nil || after == before || attempt == readAttempts {
			return err
		}
		before = after
	}
}

func noSet(string) bool { return false }

func onlyMarker(set string) bool { return set == markerSet }

// readTable returns one table, with exists set to false if the kernel does not have it. sizes has the number of elements of sets in the
// tables read before: a set with the same name in this table most likely has as many.
func (w *wire) readTable(ctx context.Context, f family, table string, elements func(set string) bool,
	sizes map[string]int) (*nftTable, error) {
	t := newTables(tables{f})[f]
	answer, found, err := w.Ask(ctx, unix.NFT_MSG_GETTABLE, f, nfnetlink.AppendString(nil, unix.NFTA_TABLE_NAME, table))
	if t.exists = found; err != nil || !found {
		return t, err
	}
	flags, _ := nfnetlink.FindAttr(answer, unix.NFTA_TABLE_FLAGS)
	t.flags = nfnetlink.AttrUint32(flags)
	if t.flags == unix.NFT_TABLE_F_DORMANT && w.dormancy != nil && w.dormancy.Dormant() {
		t.flags = 0 // dormant on purpose, so this is not a difference
	}
	for _, read := range []func(context.Context, family, string, *nftTable) error{w.readChains, w.readRules, w.readSets} {
		if err := read(ctx, f, table, t); err != nil {
			return nil, err
		}
	}
	for name, s := range t.sets {
		if !elements(name) {
			continue
		}
		s.elements = make([]nfnetlink.Element, 0, sizes[name])
		err := w.elements(ctx, f, table, name, func(e nfnetlink.Element) {
			if len(s.elements) == cap(s.elements) {
				s.elements = slices.Grow(s.elements, len(s.elements)+1) // append alone would copy a large slice more often
			}
			s.elements = append(s.elements, e)
		})
		if err != nil {
			return nil, err
		}
		sizes[name] = len(s.elements)
	}
	return t, nil
}

// elements calls each with every element of a set. The kernel takes quadratic time for it: 6 s for 300,000 elements.
func (w *wire) elements(ctx context.Context, f family, table, set string, each func(nfnetlink.Element)) error {
	err := w.Dump(ctx, unix.NFT_MSG_GETSETELEM, f, nfnetlink.AppendElementList(nil, table, set),
		func(b []byte) { nfnetlink.EachElement(b, each) })
	if err != nil {
		return fmt.Errorf("read set %s %s: %w", f, set, err)
	}
	return nil
}

func (w *wire) readChains(ctx context.Context, f family, table string, t *nftTable) error {
	request := nfnetlink.AppendString(nil, unix.NFTA_CHAIN_TABLE, table)
	return w.Dump(ctx, unix.NFT_MSG_GETCHAIN, f, request, func(b []byte) {
		var of, name string
		var c nftChain
		for typ, v := range nfnetlink.Attrs(b) {
			switch typ {
			case unix.NFTA_CHAIN_TABLE:
				of = nfnetlink.AttrText(v)
			case unix.NFTA_CHAIN_NAME:
				name = nfnetlink.AttrText(v)
			case unix.NFTA_CHAIN_TYPE:
				c.sort = nfnetlink.AttrText(v)
			case unix.NFTA_CHAIN_POLICY:
				c.policy = nfnetlink.AttrUint32(v)
			case unix.NFTA_CHAIN_HOOK:
				for typ, v := range nfnetlink.Attrs(v) {
					switch typ {
					case unix.NFTA_HOOK_HOOKNUM:
						c.hook = nfnetlink.AttrUint32(v)
					case unix.NFTA_HOOK_PRIORITY:
						c.prio = int32(nfnetlink.AttrUint32(v))
					case unix.NFTA_HOOK_DEV:
						c.device = nfnetlink.AttrText(v)
					}
				}
			}
		}
		if of == table {
			t.chains[name] = &c
		}
	})
}

func (w *wire) readRules(ctx context.Context, f family, table string, t *nftTable) error {
	return w.dumpRules(ctx, f, table, nfnetlink.AppendString(nil, unix.NFTA_RULE_TABLE, table), t)
}

// readChain returns the rules of one chain, none if there is no such chain.
func (w *wire) readChain(ctx context.Context, f family, table, chain string) (*nftChain, error) {
	t := &nftTable{chains: map[string]*nftChain{chain: {}}}
	request := nfnetlink.AppendString(nil, unix.NFTA_RULE_TABLE, table)
	err := w.dumpRules(ctx, f, table, nfnetlink.AppendString(request, unix.NFTA_RULE_CHAIN, chain), t)
	return t.chains[chain], err
}

func (w *wire) dumpRules(ctx context.Context, f family, table string, request []byte, t *nftTable) error {
	return w.Dump(ctx, unix.NFT_MSG_GETRULE, f, request, func(b []byte) {
		var of, name string
		var rule []byte
		var counter enforce.Counter
		for typ, v := range nfnetlink.Attrs(b) {
			switch typ {
			case unix.NFTA_RULE_TABLE:
				of = nfnetlink.AttrText(v)
			case unix.NFTA_RULE_CHAIN:
				name = nfnetlink.AttrText(v)
			case unix.NFTA_RULE_EXPRESSIONS:
				rule, counter = parseRule(f, v)
			}
		}
		if c := t.chains[name]; of == table && c != nil {
			c.rules = append(c.rules, rule)
			c.counter = c.counter.Plus(counter)
		}
	})
}

func (w *wire) readSets(ctx context.Context, f family, table string, t *nftTable) error {
	request := nfnetlink.AppendString(nil, unix.NFTA_SET_TABLE, table)
	return w.Dump(ctx, unix.NFT_MSG_GETSET, f, request, func(b []byte) {
		var of, name string
		var s nftSet
		for typ, v := range nfnetlink.Attrs(b) {
			switch typ {
			case unix.NFTA_SET_TABLE:
				of = nfnetlink.AttrText(v)
			case unix.NFTA_SET_NAME:
				name = nfnetlink.AttrText(v)
			case unix.NFTA_SET_FLAGS:
				s.flags = nfnetlink.AttrUint32(v)
			case unix.NFTA_SET_KEY_TYPE:
				s.keyType = nfnetlink.AttrUint32(v)
			case unix.NFTA_SET_KEY_LEN:
				s.keyLen = nfnetlink.AttrUint32(v)
			case unix.NFTA_SET_USERDATA:
				s.userData = len(v) > 0
			case unix.NFTA_SET_TIMEOUT:
				s.timeout = time.Duration(nfnetlink.AttrUint64(v)) * time.Millisecond
			case unix.NFTA_SET_DESC:
				for typ, v := range nfnetlink.Attrs(v) {
					if typ == unix.NFTA_SET_DESC_SIZE {
						s.size = nfnetlink.AttrUint32(v)
					}
				}
			case nfnetlink.AttrSetExpr:
				for typ, v := range nfnetlink.Attrs(v) {
					if typ == unix.NFTA_EXPR_NAME {
						s.counter = nfnetlink.AttrText(v) == "counter"
					}
				}
			}
		}
		if of == table {
			t.sets[name] = &s
		}
	})
}
