package fsm

import (
	"cmp"
	"encoding/json"
	"net/netip"
	"slices"
	"strings"
	"sync"
)

// ObjectNetwork is the kind of the objects that say which addresses are private. Only views read them. Apply must not, because builds that
// do not know them have to reach the same state.
const ObjectNetwork = "network"

// Network says whether the addresses in a prefix are shared or private. A shared address means the same machine on all nodes, as a public
// one does. A private address can belong to another machine in each customer's network, and behind the NAT of each node.
type Network struct {
	Prefix netip.Prefix `json:"prefix"`
	Shared bool         `json:"shared"`
	// Ours is true if the prefix belongs to the hoster, including the addresses that no VM is known to have.
	Ours bool `json:"ours,omitempty"`
}

// Put returns the op that stores the network.
func (n Network) Put() PutObject {
	data, _ := json.Marshal(n) // plain data can always be encoded
	return PutObject{Kind: ObjectNetwork, ID: strings.ReplaceAll(n.Prefix.String(), "/", "_"), Data: string(data)}
}

// networkSet has the decoded objects of the kind ObjectNetwork. The first reader builds it. A change of such an object replaces it by an
// empty one.
type networkSet struct {
	once sync.Once
	list []Network // the longest prefix first
}

// Networks returns all stored networks, the longest prefix first. The result must not be changed.
func (v *View) Networks() []Network {
	set := v.networks
	set.once.Do(func() {
		for o := range v.Objects(ObjectNetwork) {
			var n Network
			if json.Unmarshal([]byte(o.Data), &n) == nil && n.Prefix.IsValid() {
				set.list = append(set.list, n)
			}
		}
		slices.SortFunc(set.list, func(a, b Network) int {
			return cmp.Or(b.Prefix.Bits()-a.Prefix.Bits(), comparePrefix(a.Prefix, b.Prefix))
		})
	})
	return set.list
}

// Private reports whether different machines may have the addresses of a prefix. The smallest network around the prefix decides. Addresses
// outside of all networks are not private.
func (v *View) Private(p netip.Prefix) bool {
	for _, n := range v.Networks() {
		if n.Prefix.Bits() <= p.Bits() && n.Prefix.Contains(p.Addr()) {
			return !n.Shared
		}
	}
	return false
}

// ObjectQuota is the kind of the objects that hold traffic quotas. feature/quota writes them.
const ObjectQuota = "quota"
