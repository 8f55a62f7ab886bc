package filestore

import (
	"crypto/sha256"
	"slices"
	"strings"
	"sync"
)

// holders is the number of nodes that keep a durable file.
const holders = 3

// Peer is a member of the fleet.
type Peer struct {
	ID, Zone string
	Alive    bool
	Drained  bool
	Remote   bool // it keeps only its own files
}

// Rank orders nodes for a key (rendezvous hashing). A node that joins or leaves does not change the order of the others.
func Rank(key, node string) string {
	sum := sha256.Sum256([]byte(key + "\x00" + node))
	return string(sum[:])
}

// candidates returns the nodes that can keep the files of an origin, or a blob, in the order in which they should: the origin, one node of
// each other zone, the other nodes, and at last those that are drained. A remote node is a candidate only for its own files.
func candidates(key string, peers []Peer) []string {
	peers = slices.DeleteFunc(slices.Clone(peers), func(p Peer) bool { return !p.Alive || p.Remote && p.ID != key })
	ranks := make(map[string]string, len(peers))
	for _, p := range peers {
		ranks[p.ID] = Rank(key, p.ID)
	}
	ranks[key] = ""
	slices.SortFunc(peers, func(a, b Peer) int { return strings.Compare(ranks[a.ID], ranks[b.ID]) })
	var firstOfZone, others, drained []string
	zones := map[string]bool{}
	for _, p := range peers {
		switch {
		case p.Drained:
			drained = append(drained, p.ID)
		case zones[p.Zone]:
			others = append(others, p.ID)
		default:
			zones[p.Zone] = true
			firstOfZone = append(firstOfZone, p.ID)
		}
	}
	return slices.Concat(firstOfZone, others, drained)
}

// remoteMayDelete reports whether a node is remote, and enough candidates are alive to take over its copy of a shard: three, or all that
// the fleet has.
func remoteMayDelete(node, key string, peers []Peer) bool {
	remote, eligible, alive := false, 0, 0
	for _, p := range peers {
		if p.Remote && p.ID != key {
			remote = remote || p.ID == node
			continue
		}
		eligible++
		if p.Alive {
			alive++
		}
	}
	return remote && alive > 0 && alive >= min(holders, eligible)
}

// maxPlacements limits a placementCache, because the keys of deleted blobs would stay in it.
const maxPlacements = 256

// placementCache keeps the results of candidates until a peer changes. Ranking a thousand nodes takes milliseconds.
type placementCache struct {
	mu    sync.Mutex
	peers []Peer
	byKey map[string][]string
}

// candidates is like the function of that name, but its result must not be changed.
func (c *placementCache) candidates(key string, peers []Peer) []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byKey == nil || len(c.byKey) > maxPlacements || !slices.Equal(c.peers, peers) {
		c.peers, c.byKey = slices.Clone(peers), map[string][]string{}
	}
	if c.byKey[key] == nil {
		c.byKey[key] = candidates(key, peers)
	}
	return c.byKey[key]
}
