package ruleset

import (
	"encoding/binary"
	"fmt"
	"maps"
	"slices"

	"github.com/google/nftables"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
)

// Writer adds changes of our tables to a transaction.
type Writer struct {
	nfnetlink.Batch
	Table    string
	Families Families
	Dormant  func() bool // whether the tables that are added are dormant; may be nil
	names    int         // number of sets created in this batch
	attrs    []byte      // of the last message about elements; the next one reuses the memory
}

// AddTable creates a table, or sets the flags of an existing one.
func (b *Writer) AddTable(f nfnetlink.Family) {
	// With the flags, a table that another program made dormant becomes active.
	var flags uint32
	if b.Dormant != nil && b.Dormant() {
		flags = unix.NFT_TABLE_F_DORMANT
	}
	a := nfnetlink.AppendUint32(nfnetlink.AppendString(nil, unix.NFTA_TABLE_NAME, b.Table), unix.NFTA_TABLE_FLAGS, flags)
	b.Add(unix.NFT_MSG_NEWTABLE, netlink.Create, f, fmt.Sprintf("add table %s %s", f, b.Table), a)
}

// deleteTable deletes a table with its content. If the table is missing, the kernel refuses the batch.
func (b *Writer) deleteTable(f nfnetlink.Family) {
	b.Add(unix.NFT_MSG_DELTABLE, 0, f, fmt.Sprintf("delete table %s %s", f, b.Table), nfnetlink.AppendString(nil, unix.NFTA_TABLE_NAME,
		b.Table))
}

// AddChain creates a chain without rules.
func (b *Writer) AddChain(f nfnetlink.Family, name string, c *Chain) {
	a := b.object(unix.NFTA_CHAIN_NAME, name)
	if c.Type != "" {
		var hook int
		a, hook = nfnetlink.OpenNest(a, unix.NFTA_CHAIN_HOOK)
		a = nfnetlink.AppendUint32(a, unix.NFTA_HOOK_HOOKNUM, c.Hook)
		a = nfnetlink.AppendUint32(a, unix.NFTA_HOOK_PRIORITY, uint32(c.Priority))
		if c.Device != "" {
			a = nfnetlink.AppendString(a, unix.NFTA_HOOK_DEV, c.Device)
		}
		a = nfnetlink.CloseNest(a, hook)
		a = nfnetlink.AppendUint32(a, unix.NFTA_CHAIN_POLICY, c.Policy)
		a = nfnetlink.AppendString(a, unix.NFTA_CHAIN_TYPE, c.Type)
	}
	b.Add(unix.NFT_MSG_NEWCHAIN, netlink.Create, f, fmt.Sprintf("add chain %s %s %s", f, b.Table, name), a)
}

func (b *Writer) deleteChain(f nfnetlink.Family, name string) {
	b.Add(unix.NFT_MSG_DELCHAIN, 0, f, fmt.Sprintf("delete chain %s %s %s", f, b.Table, name), b.object(unix.NFTA_CHAIN_NAME, name))
}

// FlushRules deletes all rules of a chain, in the transaction that adds the new ones.
func (b *Writer) FlushRules(f nfnetlink.Family, chain string) {
	b.Add(unix.NFT_MSG_DELRULE, 0, f, fmt.Sprintf("flush chain %s %s %s", f, b.Table, chain), b.object(unix.NFTA_RULE_CHAIN, chain))
}

// AddRules appends rules to a chain.
func (b *Writer) AddRules(f nfnetlink.Family, chain string, rules [][]byte) {
	for i, r := range rules {
		if r == nil { // without it, packets could pass
			b.Invalid = fmt.Errorf("a rule of %s %s %s can't be encoded", f, b.Table, chain)
		}
		a := nfnetlink.AppendAttr(b.object(unix.NFTA_RULE_CHAIN, chain), unix.NFTA_RULE_EXPRESSIONS|unix.NLA_F_NESTED, r)
		b.Add(unix.NFT_MSG_NEWRULE, netlink.Create|netlink.Append, f, fmt.Sprintf("add rule %d to %s %s %s", i+1, f, b.Table, chain), a)
	}
}

// object starts the attributes of a message about a chain, a set, or the rules of a chain. typ is the attribute type of the name. The
// attribute type of the table is the same in all these messages.
func (b *Writer) object(typ uint16, name string) []byte {
	return nfnetlink.AppendString(nfnetlink.AppendString(nil, unix.NFTA_CHAIN_TABLE, b.Table), typ, name)
}

// AddSet creates a set without elements.
func (b *Writer) AddSet(f nfnetlink.Family, name string, s *Set) {
	b.names++
	a := b.object(unix.NFTA_SET_NAME, name)
	a = nfnetlink.AppendUint32(a, unix.NFTA_SET_FLAGS, s.Flags)
	a = nfnetlink.AppendUint32(a, unix.NFTA_SET_KEY_TYPE, s.KeyType)
	a = nfnetlink.AppendUint32(a, unix.NFTA_SET_KEY_LEN, s.KeyLen)
	a = nfnetlink.AppendUint32(a, unix.NFTA_SET_ID, uint32(b.names)) // required, and unique in the batch
	if s.Flags&unix.NFT_SET_MAP != 0 {
		a = nfnetlink.AppendUint32(a, unix.NFTA_SET_DATA_TYPE, unix.NFT_DATA_VERDICT)
	}
	if s.KeyType == nftables.TypeIFName.GetNFTMagic() {
		// Without this, "nft list" shows names backwards. 1 is the byte order of the host.
		a = nfnetlink.AppendAttr(a, unix.NFTA_SET_USERDATA, binary.NativeEndian.AppendUint32([]byte{nfnetlink.AttrSetByteOrder, 4}, 1))
	}
	if s.Addresses && f == Netdev {
		a = nfnetlink.AppendAttr(a, unix.NFTA_SET_USERDATA, integerKeys(s))
	}
	if s.PrintAs != nil {
		a = nfnetlink.AppendAttr(a, unix.NFTA_SET_USERDATA, s.PrintAs)
	}
	if s.Timeout > 0 {
		a = nfnetlink.AppendUint64(a, unix.NFTA_SET_TIMEOUT, uint64(s.Timeout.Milliseconds()))
	}
	if s.Size > 0 {
		var desc int
		a, desc = nfnetlink.OpenNest(a, unix.NFTA_SET_DESC)
		a = nfnetlink.CloseNest(nfnetlink.AppendUint32(a, unix.NFTA_SET_DESC_SIZE, s.Size), desc)
	}
	if s.Counter {
		var counter, data int
		a, counter = nfnetlink.OpenNest(a, nfnetlink.AttrSetExpr)
		a = nfnetlink.AppendString(a, unix.NFTA_EXPR_NAME, "counter")
		a, data = nfnetlink.OpenNest(a, unix.NFTA_EXPR_DATA)
		a = nfnetlink.CloseNest(nfnetlink.CloseNest(a, data), counter)
	}
	b.Add(unix.NFT_MSG_NEWSET, netlink.Create, f, fmt.Sprintf("add set %s %s %s of size %d", f, b.Table, name, s.Size), a)
}

// DeleteSet deletes a set. If a rule still uses it, the kernel refuses the batch.
func (b *Writer) DeleteSet(f nfnetlink.Family, name string) {
	b.Add(unix.NFT_MSG_DELSET, 0, f, fmt.Sprintf("delete set %s %s %s", f, b.Table, name), b.object(unix.NFTA_SET_NAME, name))
}

// AddElements adds elements to a set of each of the tables. Existing elements stay as they are.
func (b *Writer) AddElements(in Families, set string, keyLen int, list []nfnetlink.Element) {
	b.elements(unix.NFT_MSG_NEWSETELEM, netlink.Create, "add elements to", in, set, keyLen, list)
}

// DeleteElements deletes elements. If one is missing, the kernel refuses the batch.
func (b *Writer) DeleteElements(in Families, set string, keyLen int, list []nfnetlink.Element) {
	b.elements(unix.NFT_MSG_DELSETELEM, 0, "delete elements of", in, set, keyLen, list)
}

func (b *Writer) elements(typ uint16, flags netlink.HeaderFlags, verb string, in Families, set string, keyLen int,
	list []nfnetlink.Element) {
	for some := range slices.Chunk(list, nfnetlink.ElementsPerMessage) {
		a, nest := nfnetlink.OpenNest(nfnetlink.AppendElementList(b.attrs[:0], b.Table, set), unix.NFTA_SET_ELEM_LIST_ELEMENTS)
		for i := range some {
			a = nfnetlink.AppendElement(a, some[i].Key[:keyLen], &some[i])
		}
		b.attrs = nfnetlink.CloseNest(a, nest)
		for _, f := range in {
			b.Add(typ, flags, f, fmt.Sprintf("%s set %s %s %s", verb, f, b.Table, set), b.attrs)
		}
	}
}

// Clear deletes a table. It is not an error if the table does not exist.
func (b *Writer) Clear(f nfnetlink.Family) {
	b.AddTable(f) // the kernel refuses to delete a missing table
	b.deleteTable(f)
}

// Create adds missing tables, sets and chains, so that elements can be added next. Base chains get no rules yet. It returns the resulting
// tables.
func (b *Writer) Create(have, want Ruleset) Ruleset {
	now := New(b.Families)
	for _, f := range b.Families {
		t := now[f]
		h, w := have.Of(f), want.Of(f)
		t.Exists = h.Exists || w.Exists
		maps.Copy(t.Chains, h.Chains)
		maps.Copy(t.Sets, h.Sets)
		if w.Exists && (!h.Exists || h.Flags != 0 || h.copied) {
			b.AddTable(f)
		}
		for _, name := range InOrder(w.Sets) {
			old := h.Sets[name]
			if old != nil && old.SameType(w.Sets[name]) {
				continue
			}
			if old != nil {
				b.DeleteSet(f, name)
			}
			b.AddSet(f, name, w.Sets[name])
			t.Sets[name] = w.Sets[name]
		}
		var created []string
		for _, name := range InOrder(w.Chains) {
			c, old := w.Chains[name], h.Chains[name]
			if old != nil && (old.Type == "") == (c.Type == "") {
				continue
			}
			if old != nil {
				b.deleteChain(f, name)
			}
			b.AddChain(f, name, c)
			if t.Chains[name] = c; c.Type == "" {
				created = append(created, name)
				continue
			}
			empty := *c
			empty.Rules = nil
			t.Chains[name] = &empty
		}
		for _, name := range created { // only now do all chains exist that these rules can call
			b.AddRules(f, name, w.Chains[name].Rules)
		}
	}
	return now
}

// Replace gives chains the wanted rules, and deletes what is not wanted. Each packet meets either the old rules or the new ones. Create
// must have added what is missing.
func (b *Writer) Replace(have, want Ruleset) {
	for _, f := range b.Families {
		h, w := have.Of(f), want.Of(f)
		if !w.Exists {
			if h.Exists {
				b.deleteTable(f)
			}
			continue
		}
		var changed []string
		for _, name := range InOrder(w.Chains) {
			switch c, old := w.Chains[name], h.Chains[name]; {
			case !old.sameHook(c):
				b.deleteChain(f, name)
				b.AddChain(f, name, c)
			case old.SameRules(c):
				continue
			}
			changed = append(changed, name)
		}
		for _, name := range changed {
			b.FlushRules(f, name)
			b.AddRules(f, name, w.Chains[name].Rules)
		}
		var unwanted []string
		for _, name := range InOrder(h.Chains) {
			if w.Chains[name] == nil {
				b.FlushRules(f, name)
				unwanted = append(unwanted, name)
			}
		}
		for _, name := range InOrder(h.Sets) {
			if w.Sets[name] == nil {
				b.DeleteSet(f, name)
			}
		}
		for _, name := range unwanted {
			b.deleteChain(f, name)
		}
	}
}

// Reset empties the transaction, and keeps its memory for the next one.
func (b *Writer) Reset() {
	b.Batch, b.names = nfnetlink.Batch{Data: b.Data[:0], What: b.What[:0]}, 0
}
