package nodereport

import (
	"context"
	"hash/fnv"
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/fanout"
)

// Key is the hash of something about which a node has data.
type Key uint64

// AnyKey is reported by a node that can't list what it has. Such a node is asked about everything.
const AnyKey Key = 0

// KeyOf returns the key for a thing of a kind.
func KeyOf(kind, id string) Key {
	h := fnv.New64a()
	_, _ = h.Write([]byte(kind + "\x00" + id)) // never fails
	return Key(h.Sum64())
}

// VMKey returns the key of a VM.
func VMKey(id string) Key { return KeyOf("vm", id) }

// AccountKey returns the key of an account.
func AccountKey(name string) Key { return KeyOf("account", name) }

const askKeys fsm.Question[struct{}, []Key] = "node_keys"

func (x *Exchange) ownKeys(context.Context, struct{}) *[]Key {
	var all []Key
	for _, keys := range x.keys {
		all = append(all, keys()...)
	}
	slices.Sort(all)
	return new(slices.Compact(all))
}

// Locate asks the leader which nodes have reported some keys. A leader that does not know yet gives no answer: then ask all nodes.
const Locate fsm.Question[[]Key, Located] = "locate"

// Located is the answer to Locate.
type Located struct {
	ByKey   map[Key][]string `json:"by_key"`
	Unknown []string         `json:"unknown"` // nodes that may have anything
}

// Nodes returns the nodes that may have data about one of some keys. A node can be listed twice.
func (l *Located) Nodes(keys []Key) []string {
	nodes := slices.Clone(l.Unknown)
	for _, key := range keys {
		nodes = append(nodes, l.ByKey[key]...)
	}
	return nodes
}

func (x *Exchange) locate(keys []Key) *Located {
	select {
	case <-x.completed():
	default:
		return nil
	}
	found := &Located{ByKey: map[Key][]string{}}
	for node, e := range x.ofMembers() {
		if e.keys == nil || e.has(AnyKey) {
			found.Unknown = append(found.Unknown, node)
			continue
		}
		for _, key := range keys {
			if e.has(key) {
				found.ByKey[key] = append(found.ByKey[key], node)
			}
		}
	}
	return found
}

func (e Entry) has(key Key) bool {
	_, found := slices.BinarySearch(*e.keys, key)
	return found
}

// Subject names the VMs and accounts that a question is about.
type Subject struct{ VMs, Accounts []string }

// Keys returns the keys of the subject.
func (s Subject) Keys() (keys []Key) {
	for _, id := range s.VMs {
		keys = append(keys, VMKey(id))
	}
	for _, name := range s.Accounts {
		keys = append(keys, AccountKey(name))
	}
	return keys
}

// Nodes returns the members that may have data about the subject, sorted. Without an answer of the leader (nil), these are all members.
func (s Subject) Nodes(view *fsm.View, found *Located) []string {
	chosen := map[string]bool{}
	if found != nil {
		for _, node := range append(found.Nodes(s.Keys()), s.places(view)...) {
			chosen[node] = true
		}
	}
	var nodes []string
	for n := range view.Members() {
		if found == nil || chosen[n.ID] {
			nodes = append(nodes, n.ID)
		}
	}
	return nodes
}

// places returns where the subject's VMs are and last were. The reports of these nodes may not name the VMs yet.
func (s Subject) places(view *fsm.View) (nodes []string) {
	var vms []*fsm.VM
	for _, id := range s.VMs {
		if vm, known := view.VM(id); known {
			vms = append(vms, vm)
		}
	}
	for _, name := range s.Accounts {
		vms = slices.AppendSeq(vms, view.VMsOf(name))
	}
	for _, vm := range vms {
		nodes = append(nodes, vm.Node, vm.Destination)
		if vm.Migration != nil {
			nodes = append(nodes, vm.Migration.From)
		}
	}
	return nodes
}

// NodesOf returns the members that may have data about a subject.
func (x *Exchange) NodesOf(ctx context.Context, s Subject) []string {
	found := x.locate(s.Keys())
	if leader := x.opts.Leader(); found == nil && leader != "" {
		if reply, err := x.ask(ctx, leader, Locate.Ask(s.Keys())); err == nil {
			found = Locate.Answer(&reply)
		}
	}
	return s.Nodes(x.opts.View(), found)
}

// Knowing returns the nodes of NodesOf as a group for fanout.Ask.
func (x *Exchange) Knowing(ctx context.Context, s Subject) fanout.Nodes {
	return fanout.Nodes{IDs: x.NodesOf(ctx, s), Call: x.ask, Timeout: askTimeout}
}
