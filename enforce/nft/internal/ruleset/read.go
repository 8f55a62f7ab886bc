package ruleset

import (
	"context"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
)

// ReadAttempts limits how often reading starts again because another program changed rules meanwhile.
const ReadAttempts = 4

// Read reads the tables of one name, with the elements of the wanted sets, and passes them to enough. If any program has committed a
// transaction meanwhile, it reads again, unless enough returns true. After ReadAttempts, the last result counts, even if other programs
// still change rules. It can only be wrong if they have changed our own tables.
func (w *Conn) Read(ctx context.Context, families Families, table string, elements func(set string) bool,
	enough func(Ruleset) bool) error {
	before, err := w.Generation(ctx)
	if err != nil {
		return err
	}
	for attempt := 1; ; attempt++ {
		r, sizes := make(Ruleset), make(map[string]int)
		for _, f := range families {
			if r[f], err = w.ReadTable(ctx, f, table, elements, sizes); err != nil {
				return fmt.Errorf("read table %s %s: %w", f, table, err)
			}
		}
		if enough(r) {
			return nil
		}
		after, err := w.Generation(ctx)
		if err != nil || after == before || attempt == ReadAttempts {
			return err
		}
		before = after
	}
}

// NoSet makes Read skip the elements of all sets.
func NoSet(string) bool { return false }

// OnlyMarker makes Read skip the elements of all sets but the marker set.
func OnlyMarker(set string) bool { return set == MarkerSet }

// ReadTable returns one table, with exists set to false if the kernel does not have it. sizes has the number of elements of sets in the
// tables read before: a set with the same name in this table most likely has as many.
func (w *Conn) ReadTable(ctx context.Context, f nfnetlink.Family, table string, elements func(set string) bool,
	sizes map[string]int) (*Table, error) {
	t := New(Families{f})[f]
	answer, found, err := w.Ask(ctx, unix.NFT_MSG_GETTABLE, f, nfnetlink.AppendString(nil, unix.NFTA_TABLE_NAME, table))
	if t.Exists = found; err != nil || !found {
		return t, err
	}
	flags, _ := nfnetlink.FindAttr(answer, unix.NFTA_TABLE_FLAGS)
	t.Flags = nfnetlink.AttrUint32(flags)
	if t.Flags == unix.NFT_TABLE_F_DORMANT && w.Dormant != nil && w.Dormant() {
		t.Flags = 0 // dormant on purpose, so this is not a difference
	}
	for _, read := range []func(context.Context, nfnetlink.Family, string, *Table) error{w.ReadChains, w.ReadRules, w.readSets} {
		if err := read(ctx, f, table, t); err != nil {
			return nil, err
		}
	}
	for name, s := range t.Sets {
		if !elements(name) {
			continue
		}
		s.Elements = make([]nfnetlink.Element, 0, sizes[name])
		err := w.Elements(ctx, f, table, name, func(e nfnetlink.Element) {
			if len(s.Elements) == cap(s.Elements) {
				s.Elements = slices.Grow(s.Elements, len(s.Elements)+1) // append alone would copy a large slice more often
			}
			s.Elements = append(s.Elements, e)
		})
		if err != nil {
			return nil, err
		}
		sizes[name] = len(s.Elements)
	}
	return t, nil
}

// Elements calls each with every element of a set. The kernel takes quadratic time for it: 6 s for 300,000 elements.
func (w *Conn) Elements(ctx context.Context, f nfnetlink.Family, table, set string, each func(nfnetlink.Element)) error {
	err := w.Dump(ctx, unix.NFT_MSG_GETSETELEM, f, nfnetlink.AppendElementList(nil, table, set),
		func(b []byte) { nfnetlink.EachElement(b, each) })
	if err != nil {
		return fmt.Errorf("read set %s %s: %w", f, set, err)
	}
	return nil
}

// ReadChains adds the kernel's chains to t, without their rules.
func (w *Conn) ReadChains(ctx context.Context, f nfnetlink.Family, table string, t *Table) error {
	request := nfnetlink.AppendString(nil, unix.NFTA_CHAIN_TABLE, table)
	return w.Dump(ctx, unix.NFT_MSG_GETCHAIN, f, request, func(b []byte) {
		var of, name string
		var c Chain
		for typ, v := range nfnetlink.Attrs(b) {
			switch typ {
			case unix.NFTA_CHAIN_TABLE:
				of = nfnetlink.AttrText(v)
			case unix.NFTA_CHAIN_NAME:
				name = nfnetlink.AttrText(v)
			case unix.NFTA_CHAIN_TYPE:
				c.Type = nfnetlink.AttrText(v)
			case unix.NFTA_CHAIN_POLICY:
				c.Policy = nfnetlink.AttrUint32(v)
			case unix.NFTA_CHAIN_HOOK:
				for typ, v := range nfnetlink.Attrs(v) {
					switch typ {
					case unix.NFTA_HOOK_HOOKNUM:
						c.Hook = nfnetlink.AttrUint32(v)
					case unix.NFTA_HOOK_PRIORITY:
						c.Priority = int32(nfnetlink.AttrUint32(v))
					case unix.NFTA_HOOK_DEV:
						c.Device = nfnetlink.AttrText(v)
					}
				}
			}
		}
		if of == table {
			t.Chains[name] = &c
		}
	})
}

// ReadRules adds the kernel's rules to the chains that t has.
func (w *Conn) ReadRules(ctx context.Context, f nfnetlink.Family, table string, t *Table) error {
	return w.dumpRules(ctx, f, table, nfnetlink.AppendString(nil, unix.NFTA_RULE_TABLE, table), t)
}

// ReadChain returns the rules of one chain, none if there is no such chain.
func (w *Conn) ReadChain(ctx context.Context, f nfnetlink.Family, table, chain string) (*Chain, error) {
	t := &Table{Chains: map[string]*Chain{chain: {}}}
	request := nfnetlink.AppendString(nil, unix.NFTA_RULE_TABLE, table)
	err := w.dumpRules(ctx, f, table, nfnetlink.AppendString(request, unix.NFTA_RULE_CHAIN, chain), t)
	return t.Chains[chain], err
}

func (w *Conn) dumpRules(ctx context.Context, f nfnetlink.Family, table string, request []byte, t *Table) error {
	type parsed struct {
		rule    []byte
		counter enforce.Counter
	}
	known := map[string]parsed{} // many chains have the same rules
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
				p, found := known[string(v)]
				if !found {
					p.rule, p.counter = parseRule(f, v)
					known[string(v)] = p
				}
				rule, counter = p.rule, p.counter
			}
		}
		if c := t.Chains[name]; of == table && c != nil {
			c.Rules = append(c.Rules, rule)
			c.Counter = c.Counter.Plus(counter)
		}
	})
}

func (w *Conn) readSets(ctx context.Context, f nfnetlink.Family, table string, t *Table) error {
	request := nfnetlink.AppendString(nil, unix.NFTA_SET_TABLE, table)
	return w.Dump(ctx, unix.NFT_MSG_GETSET, f, request, func(b []byte) {
		var of, name string
		var s Set
		for typ, v := range nfnetlink.Attrs(b) {
			switch typ {
			case unix.NFTA_SET_TABLE:
				of = nfnetlink.AttrText(v)
			case unix.NFTA_SET_NAME:
				name = nfnetlink.AttrText(v)
			case unix.NFTA_SET_FLAGS:
				s.Flags = nfnetlink.AttrUint32(v)
			case unix.NFTA_SET_KEY_TYPE:
				s.KeyType = nfnetlink.AttrUint32(v)
			case unix.NFTA_SET_KEY_LEN:
				s.KeyLen = nfnetlink.AttrUint32(v)
			case unix.NFTA_SET_USERDATA:
				s.UserData = len(v) > 0
			case unix.NFTA_SET_TIMEOUT:
				s.Timeout = time.Duration(nfnetlink.AttrUint64(v)) * time.Millisecond
			case unix.NFTA_SET_DESC:
				for typ, v := range nfnetlink.Attrs(v) {
					if typ == unix.NFTA_SET_DESC_SIZE {
						s.Size = nfnetlink.AttrUint32(v)
					}
				}
			case nfnetlink.AttrSetExpr:
				for typ, v := range nfnetlink.Attrs(v) {
					if typ == unix.NFTA_EXPR_NAME {
						s.Counter = nfnetlink.AttrText(v) == "counter"
					}
				}
			}
		}
		if of == table {
			t.Sets[name] = &s
		}
	})
}
