package nft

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

// writer adds changes of our tables to a transaction.
type writer struct {
	nfnetlink.Batch
	table    string
	families tables
	dormant  func() bool // whether the tables that are added are dormant; may be nil
	names    int         // number of sets created in this batch
	attrs    []byte      // of the last message about elements; the next one reuses the memory
}

func (b *writer) addTable(f family) {
	// With the flags, a table that another program made dormant becomes active.
	var flags uint32
	if b.dormant != nil && b.dormant() {
		flags = unix.NFT_TABLE_F_DORMANT
	}
	a := nfnetlink.AppendUint32(nfnetlink.AppendString(nil, unix.NFTA_TABLE_NAME, b.table), unix.NFTA_TABLE_FLAGS, flags)
	b.Add(unix.NFT_MSG_NEWTABLE, netlink.Create, f, fmt.Sprintf("add table %s %s", f, b.table), a)
}

// deleteTable deletes a table with its content. If the table is missing, the kernel refuses the batch.
func (b *writer) deleteTable(f family) {
	b.Add(unix.NFT_MSG_DELTABLE, 0, f, fmt.Sprintf("delete table %s %s", f, b.table), nfnetlink.AppendString(nil, unix.NFTA_TABLE_NAME,
		b.table))
}

// addChain creates a chain without rules.
func (b *writer) addChain(f family, name string, c *nftChain) {
	a := b.object(unix.NFTA_CHAIN_NAME, name)
	if c.sort != "" {
		var hook int
		a, hook = nfnetlink.OpenNest(a, unix.NFTA_CHAIN_HOOK)
		a = nfnetlink.AppendUint32(a, unix.NFTA_HOOK_HOOKNUM, c.hook)
		a = nfnetlink.AppendUint32(a, unix.NFTA_HOOK_PRIORITY, uint32(c.prio))
		if c.device != "" {
			a = nfnetlink.AppendString(a, unix.NFTA_HOOK_DEV, c.device)
		}
		a = nfnetlink.CloseNest(a, hook)
		a = nfnetlink.AppendUint32(a, unix.NFTA_CHAIN_POLICY, c.policy)
		a = nfnetlink.AppendString(a, unix.NFTA_CHAIN_TYPE, c.sort)
	}
	b.Add(unix.NFT_MSG_NEWCHAIN, netlink.Create, f, fmt.Sprintf("add chain %s %s %s", f, b.table, name), a)
}

func (b *writer) deleteChain(f family, name string) {
	b.Add(unix.NFT_MSG_DELCHAIN, 0, f, fmt.Sprintf("delete chain %s %s %s", f, b.table, name), b.object(unix.NFTA_CHAIN_NAME, name))
}

// flushRules deletes all rules of a chain, in the transaction that adds the new ones.
func (b *writer) flushRules(f family, chain string) {
	b.Add(unix.NFT_MSG_DELRULE, 0, f, fmt.Sprintf("flush chain %s %s %s", f, b.table, chain), b.object(unix.NFTA_RULE_CHAIN, chain))
}

// addRules appends rules to a chain.
func (b *writer) addRules(f family, chain string, rules [][]byte) {
	for i, r := range rules {
		if r == nil { // without it, packets could pass
			b.Invalid = fmt.Errorf("a rule of %s %s %s can't be encoded", f, b.table, chain)
		}
		a := nfnetlink.AppendAttr(b.object(unix.NFTA_RULE_CHAIN, chain), unix.NFTA_RULE_EXPRESSIONS|unix.NLA_F_NESTED, r)
		b.Add(unix.NFT_MSG_NEWRULE, netlink.Create|netlink.Append, f, fmt.Sprintf("add rule %d to %s %s %s", i+1, f, b.table, chain), a)
	}
}

// object starts the attributes of a message about a chain, a set, or the rules of a chain. typ is the attribute type of the name. The
// attribute type of the table is the same in all these messages.
func (b *writer) object(typ uint16, name string) []byte {
	return nfnetlink.AppendString(nfnetlink.AppendString(nil, unix.NFTA_CHAIN_TABLE, b.table), typ, name)
}

func (b *writer) addSet(f family, name string, s *nftSet) {
	b.names++
	a := b.object(unix.NFTA_SET_NAME, name)
	a = nfnetlink.AppendUint32(a, unix.NFTA_SET_FLAGS, s.flags)
	a = nfnetlink.AppendUint32(a, unix.NFTA_SET_KEY_TYPE, s.keyType)
	a = nfnetlink.AppendUint32(a, unix.NFTA_SET_KEY_LEN, s.keyLen)
	a = nfnetlink.AppendUint32(a, unix.NFTA_SET_ID, uint32(b.names)) // required, and unique in the batch
	if s.flags&unix.NFT_SET_MAP != 0 {
		a = nfnetlink.AppendUint32(a, unix.NFTA_SET_DATA_TYPE, unix.NFT_DATA_VERDICT)
	}
	if s.keyType == nftables.TypeIFName.GetNFTMagic() {
		// Without this, "nft list" shows names backwards. 1 is the byte order of the host.
		a = nfnetlink.AppendAttr(a, unix.NFTA_SET_USERDATA, binary.NativeEndian.AppendUint32([]byte{nfnetlink.AttrSetByteOrder, 4}, 1))
	}
	if s.addresses && f == netdev {
		a = nfnetlink.AppendAttr(a, unix.NFTA_SET_USERDATA, integerKeys(s))
	}
	if s.printAs != nil {
		a = nfnetlink.AppendAttr(a, unix.NFTA_SET_USERDATA, s.printAs)
	}
	if s.timeout > 0 {
		a = nfnetlink.AppendUint64(a, unix.NFTA_SET_TIMEOUT, uint64(s.timeout.Milliseconds()))
	}
	if s.size > 0 {
		var desc int
		a, desc = nfnetlink.OpenNest(a, unix.NFTA_SET_DESC)
		a = nfnetlink.CloseNest(nfnetlink.AppendUint32(a, unix.NFTA_SET_DESC_SIZE, s.size), desc)
	}
	if s.counter {
		var counter, data int
		a, counter = nfnetlink.OpenNest(a, nfnetlink.AttrSetExpr)
		a = nfnetlink.AppendString(a, unix.NFTA_EXPR_NAME, "counter")
		a, data = nfnetlink.OpenNest(a, unix.NFTA_EXPR_DATA)
		a = nfnetlink.CloseNest(nfnetlink.CloseNest(a, data), counter)
	}
	b.Add(unix.NFT_MSG_NEWSET, netlink.Create, f, fmt.Sprintf("add set %s %s %s of size %d", f, b.table, name, s.size), a)
}

func (b *writer) deleteSet(f family, name string) {
	b.Add(unix.NFT_MSG_DELSET, 0, f, fmt.Sprintf("delete set %s %s %s", f, b.table, name), b.object(unix.NFTA_SET_NAME, name))
}

// addElements adds elements to a set of each of the tables. Existing elements stay as they are.
func (b *writer) addElements(in tables, set string, keyLen int, list []nfnetlink.Element) {
	b.elements(unix.NFT_MSG_NEWSETELEM, netlink.Create, "add elements to", in, set, keyLen, list)
}

// deleteElements deletes elements. If one is missing, the kernel refuses the batch.
func (b *writer) deleteElements(in tables, set string, keyLen int, list []nfnetlink.Element) {
	b.elements(unix.NFT_MSG_DELSETELEM, 0, "delete elements of", in, set, keyLen, list)
}

func (b *writer) elements(typ uint16, flags netlink.HeaderFlags, verb string, in tables, set string, keyLen int, list []nfnetlink.Element) {
	for some := range slices.Chunk(list, nfnetlink.ElementsPerMessage) {
		a, nest := nfnetlink.OpenNest(nfnetlink.AppendElementList(b.attrs[:0], b.table, set), unix.NFTA_SET_ELEM_LIST_ELEMENTS)
		for i := range some {
			a = nfnetlink.AppendElement(a, some[i].Key[:keyLen], &some[i])
		}
		b.attrs = nfnetlink.CloseNest(a, nest)
		for _, f := range in {
			b.Add(typ, flags, f, fmt.Sprintf("%s set %s %s %s", verb, f, b.table, set), b.attrs)
		}
	}
}

// clear deletes a table. It is not an error if the table does not exist.
func (b *writer) clear(f family) {
	b.addTable(f) // the kernel refuses to delete a missing table
	b.deleteTable(f)
}

// create adds missing tables, sets and chains, so that elements can be added next. Base chains get no rules yet. It returns the resulting
// tables.
func (b *writer) create(have, want ruleset) ruleset {
	now := newTables(b.families)
	for _, f := range b.families {
		t := now[f]
		h, w := have.of(f), want.of(f)
		t.exists = h.exists || w.exists
		maps.Copy(t.chains, h.chains)
		maps.Copy(t.sets, h.sets)
		if w.exists && (!h.exists || h.flags != 0 || h.copied) {
			b.addTable(f)
		}
		for _, name := range inOrder(w.sets) {
			old := h.sets[name]
			if old != nil && old.sameType(w.sets[name]) {
				continue
			}
			if old != nil {
				b.deleteSet(f, name)
			}
			b.addSet(f, name, w.sets[name])
			t.sets[name] = w.sets[name]
		}
		var created []string
		for _, name := range inOrder(w.chains) {
			c, old := w.chains[name], h.chains[name]
			if old != nil && (old.sort == "") == (c.sort == "") {
				continue
			}
			if old != nil {
				b.deleteChain(f, name)
			}
			b.addChain(f, name, c)
			if t.chains[name] = c; c.sort == "" {
				created = append(created, name)
				continue
			}
			empty := *c
			empty.rules = nil
			t.chains[name] = &empty
		}
		for _, name := range created { // only now do all chains exist that these rules can call
			b.addRules(f, name, w.chains[name].rules)
		}
	}
	return now
}

// replace gives chains the wanted rules, and deletes what is not wanted. Each packet meets either the old rules or the new ones. create
// must have added what is missing.
func (b *writer) replace(have, want ruleset) {
	for _, f := range b.families {
		h, w := have.of(f), want.of(f)
		if !w.exists {
			if h.exists {
				b.deleteTable(f)
			}
			continue
		}
		var changed []string
		for _, name := range inOrder(w.chains) {
			switch c, old := w.chains[name], h.chains[name]; {
			case !old.sameHook(c):
				b.deleteChain(f, name)
				b.addChain(f, name, c)
			case old.sameRules(c):
				continue
			}
			changed = append(changed, name)
		}
		for _, name := range changed {
			b.flushRules(f, name)
			b.addRules(f, name, w.chains[name].rules)
		}
		var unwanted []string
		for _, name := range inOrder(h.chains) {
			if w.chains[name] == nil {
				b.flushRules(f, name)
				unwanted = append(unwanted, name)
			}
		}
		for _, name := range inOrder(h.sets) {
			if w.sets[name] == nil {
				b.deleteSet(f, name)
			}
		}
		for _, name := range unwanted {
			b.deleteChain(f, name)
		}
	}
}
