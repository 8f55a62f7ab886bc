package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/palisade/palisade/cluster/identity"
	"github.com/palisade/palisade/cluster/internal/peerpb"
	"github.com/palisade/palisade/cluster/members"
	"github.com/palisade/palisade/cluster/peer"
	"github.com/palisade/palisade/cluster/stream"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/files"
)

// relocation is the part of a Cluster that announces this node's new address and receives the announcements of others.
type relocation struct {
	address, gossip string                                                           // where this node is reached
	whoIsAt         func(ctx context.Context, address string) (id string, err error) // nil in tests without a network
	asking          sync.Map                                                         // ids of nodes whose old address is being called
}

// announceSelf creates a signed announcement of this node's address if the roster has a different address for it.
func (c *Cluster) announceSelf() error {
	me, ok := c.dir.Peer(c.id)
	if !ok || c.identity == nil || c.relocation.address == "" || me.Address == c.relocation.address && me.Gossip == c.relocation.gossip {
		return nil
	}
	a := &peerpb.Announcement{Node: c.id, Generation: c.identity.Generation(), Address: c.relocation.address, Gossip: c.relocation.gossip}
	if err := members.Sign(c.identity.Fleet(), c.identity.Key(), a); err != nil {
		return fmt.Errorf("sign this node's address: %w", err)
	}
	return c.dir.Relocate(a)
}

// hearAddresses processes announcements that a peer has sent. A new address is not used while another run of the node (another generation)
// answers at the old address. Otherwise somebody with a copy of a node's data directory could impersonate a running node.
func (c *Cluster) hearAddresses(list []*peerpb.Announcement) {
	for _, a := range list[:min(len(list), members.MaxAnnouncements)] {
		if a.GetNode() == c.id || c.identity == nil || !c.dir.Wants(c.identity.Fleet(), a) {
			continue
		}
		if _, busy := c.relocation.asking.LoadOrStore(a.GetNode(), true); busy {
			continue
		}
		c.beside(func(ctx context.Context) {
			defer c.relocation.asking.Delete(a.GetNode())
			if err := c.checkMoved(ctx, a); err != nil {
				c.log.Debug("an announced address is not used yet", "peer", a.GetNode(), "address", a.GetAddress(), "err", err)
				return
			}
			if err := c.dir.Relocate(a); err != nil {
				c.log.Warn("an announced address can't be used", "peer", a.GetNode(), "err", err)
				return
			}
			c.log.Info("a peer has moved", "peer", a.GetNode(), "address", a.GetAddress())
			c.env.closeStale()
			if leader := c.leader(); leader != "" && leader != c.id { // the leader may be looking for that node
				_, _ = c.helloTo(ctx, leader)
			}
		})
	}
}

// checkMoved returns an error if another run of the node (another generation) answers at its old address, or if that can't be ruled out.
func (c *Cluster) checkMoved(ctx context.Context, a *peerpb.Announcement) error {
	if p, ok := c.dir.Peer(a.GetNode()); ok && p.Address == a.GetAddress() {
		return nil
	}
	l, err := c.incarnationOf(ctx, a.GetNode())
	switch {
	case errors.Is(err, peer.ErrNoAnswer), ctx.Err() != nil:
		return errors.Join(err, ctx.Err())
	case err == nil && l.Generation != a.GetGeneration():
		return fmt.Errorf("start %d of it runs at its old address, start %d announced this one", l.Generation, a.GetGeneration())
	}
	return nil
}

// votersFirst returns the other nodes in the order in which they are asked for the leader or for secrets: first the leader, if one is
// known, then the voters.
func (c *Cluster) votersFirst() []string {
	leader, voters := c.leader(), c.voters()
	order := func(id string) int {
		switch {
		case id == leader:
			return 0
		case voters[id]:
			return 1
		default:
			return 2
		}
	}
	ids := stream.Shuffled(c.peerIDs())
	slices.SortStableFunc(ids, func(a, b string) int { return cmp.Compare(order(a), order(b)) })
	return ids
}

// meetFile is the file with the addresses that an admin entered with Meet, one per line. It is in the directory of the identity.
const meetFile = "meet"

// maxMeet limits how many addresses are kept in meetFile.
const maxMeet = 16

// Meet tells the node with this data directory the address of another member. That is needed if all members have new addresses and can't
// find each other. The agent may be running: it tries the address as long as it knows no leader.
func Meet(dataDir, address string) error {
	if err := fsm.CheckAddress(address); err != nil {
		return err
	}
	if _, err := LoadIdentity(dataDir); err != nil {
		return err
	}
	file := filepath.Join(dataDir, identity.DirName, meetFile)
	list, err := readMeet(file)
	if err != nil {
		return err
	}
	list = append([]string{address}, slices.DeleteFunc(list, func(s string) bool { return s == address })...)
	return files.ReplaceBytes(file, []byte(strings.Join(list[:min(len(list), maxMeet)], "\n")+"\n"))
}

func readMeet(file string) ([]string, error) {
	b, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return strings.Fields(string(b)), err
}

// lookWhereTold connects to the addresses that an admin entered with Meet, to find out which nodes they belong to.
func (c *Cluster) lookWhereTold(ctx context.Context) {
	if c.identity == nil || c.relocation.whoIsAt == nil {
		return
	}
	list, err := readMeet(filepath.Join(c.identity.Dir(), meetFile))
	if err != nil {
		c.log.Warn("the addresses that were given can't be read", "err", err)
	}
	for _, address := range list[:min(len(list), maxMeet)] {
		call, cancel := context.WithTimeout(ctx, c.callTimeout())
		id, err := c.relocation.whoIsAt(call, address)
		cancel()
		p, known := c.dir.Peer(id)
		if err != nil || !known || p.Address == address || id == c.id {
			continue
		}
		at := slices.IndexFunc(c.dir.Now().Roster.Peers, func(p members.Peer) bool { return p.ID == id })
		if err := c.dir.Relocate(&peerpb.Announcement{Node: id, Generation: c.dir.Now().Roster.Peers[at].Generation,
			Address: address}); err != nil {
			c.log.Warn("an address that was given can't be used", "peer", id, "err", err)
			continue
		}
		c.log.Info("found a member at the address that was given", "peer", id, "address", address)
		c.env.closeStale()
	}
}
