package neutron

import (
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// maxAccountAddresses fit into an object. A report about one of the others still goes to a person, because its prefix is the hoster's.
const maxAccountAddresses = 100

// assignments is what the state should have from Neutron.
type assignments struct {
	vms      map[string][]fsm.Assignment
	accounts map[string][]shared.AccountAddress
	prefixes []shared.PlatformPrefix
}

// ops returns what the state lacks; nothing if it is up to date.
func (a *assignments) ops(view *fsm.View) []fsm.Op {
	prefixes := map[string]shared.PlatformPrefix{}
	for _, p := range a.prefixes {
		id := objectID(p.Prefix.String())
		p.Pools = append(p.Pools, prefixes[id].Pools...) // two networks can divide one prefix
		slices.SortFunc(p.Pools, netip.Prefix.Compare)
		prefixes[id] = p
	}
	ops := replaceAll(view, shared.PlatformPrefixes, prefixes)
	for vm := range view.VMs("") {
		if op, changes := vm.Assign(source, a.vms[vm.ID]); changes {
			ops = append(ops, op)
		}
	}
	accounts := map[string]shared.AccountAssignments{}
	for account, list := range a.accounts {
		slices.SortFunc(list, translatedFirst)
		list = list[:min(len(list), maxAccountAddresses)]
		accounts[objectID(account)] = shared.AccountAssignments{Account: account, Source: source, Addresses: list}
	}
	return append(ops, replaceAll(view, shared.AccountAddresses, accounts)...)
}

func translatedFirst(a, b shared.AccountAddress) int {
	switch {
	case a.Translated == b.Translated:
		return a.Prefix.Compare(b.Prefix)
	case a.Translated:
		return -1
	}
	return 1
}

// objectID turns any name into a valid id.
func objectID(name string) string {
	sum := sha256.Sum256([]byte(name))
	return source + ":" + hex.EncodeToString(sum[:12])
}

// replaceAll returns the ops after which Neutron's objects of a kind are the wanted ones.
func replaceAll[T any](view *fsm.View, kind *objects.Kind[T], wanted map[string]T) (ops []fsm.Op) {
	for o := range kind.Objects(view) {
		if _, stays := wanted[o.ID]; !stays && strings.HasPrefix(o.ID, source+":") {
			ops = append(ops, kind.Delete(o.ID, 0))
		}
	}
	for _, id := range slices.Sorted(maps.Keys(wanted)) {
		op := kind.Put(id, wanted[id], nil)
		if old, exists := kind.Object(view, id); !exists || old.Data != op.Data {
			ops = append(ops, op)
		}
	}
	return ops
}
