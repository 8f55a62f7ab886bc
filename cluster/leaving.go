package cluster

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/palisade/palisade/cluster/apply"
	"github.com/palisade/palisade/cluster/internal/peerpb"
	"github.com/palisade/palisade/cluster/logstore"
	"github.com/palisade/palisade/cluster/quorum"
	"github.com/palisade/palisade/cluster/stream"
)

// leaveRaft ends raft on this node, which goes on as a non-voter.
func (c *Cluster) leaveRaft(r *running) {
	c.log.Info("this node no longer votes: it is a non-voter now")
	c.streams.Detach()
	c.endRaft(r, c.env.cutRaft)
	c.applier.OnCommit(nil)
}

// truncateUncommitted removes the entries that are not known to be committed, because a non-voter applies everything in its log. This node
// may have acknowledged them, but no later leader counts on that, because the log of each later leader has a list of members without this
// node. If some of the removed entries were committed, the stream delivers them again.
func (c *Cluster) truncateUncommitted(d *logstore.Store, r *running) error {
	keep := max(r.raft.CommitIndex(), c.applier.LastIndex())
	if meta, err := d.Newest(); err != nil {
		return err
	} else if meta != nil {
		keep = max(keep, meta.Index)
	}
	last, err := d.Logs.LastIndex()
	if err != nil {
		return err
	}
	if last > keep {
		if err := d.Logs.DeleteRange(keep+1, last); err != nil {
			return err
		}
	}
	return d.SetNonVoter(true)
}

// awaitRemoval closes gone once this node is known to be removed from raft. Raft stops sending to a removed voter, so the voter may never
// receive the entry that removes it. Therefore the leader calls the removed voter, and a voter without a leader asks other nodes.
func (c *Cluster) awaitRemoval(ctx context.Context, r *running, gone chan<- struct{}) {
	for {
		changed := c.members.Changed()
		if c.removedFromRaft(r) {
			close(gone)
			return
		}
		pause := c.timing.Election + rand.N(c.timing.Election)
		select {
		case <-ctx.Done():
			return
		case <-changed:
			continue
		case <-time.After(pause):
		}
		if time.Since(c.leaderSeen()) < 3*c.timing.Election {
			continue
		}
		alive := slices.DeleteFunc(stream.Shuffled(c.peerIDs()), func(id string) bool { return !c.live.alive(id) })
		for _, id := range alive[:min(len(alive), lonelyAsked)] {
			_, _ = c.helloTo(ctx, id) // the answer has the list of members
		}
		for _, id := range c.members.Hints() { // their lists come with a proof if they are voters
			if _, known := c.dir.Peer(id); known && id != c.id {
				_, _ = c.helloTo(ctx, id)
			}
		}
	}
}

// removedFromRaft reports whether a committed list of raft's members lacks this node, and this node's log has no later list that includes
// it. The committed list is the one that this node has applied, or one from a trusted peer.
func (c *Cluster) removedFromRaft(r *running) bool {
	applied, known := c.members.Role(c.id)
	out := known && applied == quorum.NonVoter
	if heard := c.members.Later(); heard != nil && !slices.Contains(heard.GetMembers(), c.id) {
		var l raft.Log
		err := r.logs.GetLog(heard.GetIndex(), &l)
		if errors.Is(err, raft.ErrLogNotFound) || err == nil && !sameMembers(&l, heard.GetMembers()) {
			return true // the list is newer than this log, or the log is of another fleet
		}
		out = true
	}
	latest := r.raft.GetConfiguration()
	return out && latest.Error() == nil && apply.RoleIn(latest.Configuration().Servers, c.id) == quorum.NonVoter
}

func sameMembers(l *raft.Log, ids []string) bool {
	if l.Type != raft.LogConfiguration {
		return false
	}
	conf, err := apply.DecodeConfiguration(l.Data)
	return err == nil && slices.EqualFunc(conf.Servers, ids, func(s raft.Server, id string) bool { return string(s.ID) == id })
}

// lonelyAsked is the number of peers that a voter without a leader asks whether it is still a voter.
const lonelyAsked = 3

// errRemoved ends raft on this node, because it is no longer a member.
var errRemoved = errors.New("this node is no longer a member of raft")

// provenKeys is the number of recent seal keys with which a list of members is proven, for voters that have missed rotations.
const provenKeys = 4

// tellMembers returns the list of raft's members that this node has applied, and a proof if this node has the seal key.
func (c *Cluster) tellMembers() *peerpb.Membership {
	m := c.members.Encode()
	m.Proof = c.membersProof(m)
	if ring := c.sealKeys(); len(ring) > 1 {
		for _, key := range ring[1:min(len(ring), provenKeys)] {
			m.Proof = append(m.Proof, c.membersMAC(key, m)...)
		}
	}
	return m
}

// hearMembers processes a list of raft's members from a peer. A voter that believes such a list may leave raft, so a single stolen node
// must not be able to forge one. The list counts if the peer has proven that it has the seal key, or is a voter in this node's own log.
// Other lists only say which nodes to ask.
func (c *Cluster) hearMembers(from string, m *peerpb.Membership) {
	proof, proven := c.membersProof(m), false
	for mac := range slices.Chunk(m.GetProof(), sha256.Size) {
		proven = proven || hmac.Equal(proof, mac)
	}
	switch {
	case m == nil:
	case c.identity == nil, proven, c.voters()[from]:
		c.members.Hear(m)
	default:
		c.members.Hint(m)
	}
}

// membersProof is a MAC over a list of members, made with the seal key; nil if this node has no seal key. The MAC also covers the list's
// log index, so an attacker can't pass off an old list as a newer one.
func (c *Cluster) membersProof(m *peerpb.Membership) []byte {
	if c.identity == nil || c.identity.SealKey() == nil {
		return nil
	}
	return c.membersMAC(c.identity.SealKey(), m)
}

func (c *Cluster) membersMAC(key []byte, m *peerpb.Membership) []byte {
	mac := hmac.New(sha256.New, key)
	b := []byte("palisade-membership\x00" + c.identity.Fleet())
	b = binary.BigEndian.AppendUint64(b, c.identity.Epoch())
	b = binary.BigEndian.AppendUint64(b, m.GetIndex())
	for _, id := range m.GetMembers() {
		b = binary.BigEndian.AppendUint64(b, uint64(len(id)))
		b = append(b, id...)
	}
	_, _ = mac.Write(b) // never fails
	return mac.Sum(nil)
}
