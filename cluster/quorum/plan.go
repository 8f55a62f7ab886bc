// Package quorum plans which nodes of a fleet vote in raft. It does no I/O: the caller describes each node, and carries out the steps.
package quorum

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// Role is the role of a node in raft.
type Role int

// A node that is to vote passes through the roles in this order.
const (
	NonVoter Role = iota // not a member of raft: it gets the committed log as a stream
	Staged               // a member of raft without a vote: it shows that raft's messages reach it
	Voter
)

// Candidate is what the leader knows about a node.
type Candidate struct {
	ID      string
	Zone    string
	Version string // of its build
	Role    Role
	Leader  bool          // the node leads; it is alive and votes
	Barred  bool          // the node is drained, retired, or failed to become a voter: others should vote instead
	Retired bool          // the node was removed from the fleet; Barred is set, too
	Remote  bool          // the node must never vote; Barred is set, too
	Alive   bool          // raft, or for a non-voter gossip, reaches the node
	Dead    time.Duration // for how long raft has not reached the node
	// Current reports whether the node has, or had a moment ago, everything that the leader has committed.
	Current bool
}

// Kind is a kind of change to raft's members.
type Kind int

// The kinds of steps. None means that nothing can or need be done now.
const (
	None     Kind = iota
	Stage         // add a non-voter to raft without a vote
	Promote       // give a staged node a vote
	Remove        // remove a voter or a staged node from raft
	HandOver      // transfer the leadership, because the leader should no longer lead or vote
)

// Step is the next change on the way to the wanted voters.
type Step struct {
	Kind Kind
	ID   string
	Why  string // for the log
	Stay bool   // of HandOver: the leader remains a voter, because no node can take its place
}

// Plan returns the next change, one at a time. want is the wanted number of voters; a voter that has been dead for longer than patience is
// replaced.
//
// The tests check these promises:
//   - If the nodes do not change meanwhile, Plan has nothing left to do after a finite number of steps.
//   - If all nodes are well, the result is the largest odd number of voters up to want and the size of the fleet. Barred nodes vote only if
//     there are no others. No swap would spread the voters better over the zones.
//   - A majority of the voters is alive at every moment, if it was at the beginning.
//   - A voter is removed only after its replacement has a vote, and never just because other nodes are away.
func Plan(all []Candidate, want int, patience time.Duration) Step {
	all = slices.Clone(all)
	slices.SortFunc(all, func(a, b Candidate) int { return cmp.Compare(a.ID, b.ID) })
	target := choose(all, want, patience)
	in := func(c Candidate) bool { return target[c.ID] }

	voters := selected(all, func(c Candidate) bool { return c.Role == Voter })
	ready := selected(all, func(c Candidate) bool { return c.Role == Staged && in(c) && c.Alive && c.Current })
	for _, c := range all {
		switch {
		case c.Role == Staged && !in(c):
			return Step{Kind: Remove, ID: c.ID, Why: "it is not needed as a voter any more"}
		case c.Role == NonVoter && in(c):
			return Step{Kind: Stage, ID: c.ID, Why: "it is to vote"}
		}
	}
	leaving := selected(voters, func(c Candidate) bool { return !in(c) })
	// A fourth voter makes the majority larger, and the fleet survives no more failures than with three. So two nodes are promoted
	// together, unless a voter leaves afterwards.
	if len(ready) > 0 && (len(ready) > 1 || len(voters)%2 == 0 || len(leaving) > 0) {
		if c := ready[0]; quorate(append(slices.Clone(voters), c)) {
			return Step{Kind: Promote, ID: c.ID, Why: "it is up to date"}
		}
	}
	if selected(all, func(c Candidate) bool { return in(c) && c.Role != Voter }) != nil {
		return Step{} // wait until they vote
	}
	// Dead voters leave first: without them the others need a smaller majority.
	slices.SortStableFunc(leaving, func(a, b Candidate) int {
		return cmp.Or(cmp.Compare(order(a.Alive), order(b.Alive)), cmp.Compare(order(b.Barred), order(a.Barred)))
	})
	for _, c := range leaving {
		rest := selected(voters, func(v Candidate) bool { return v.ID != c.ID })
		if !quorate(rest) {
			continue
		}
		if c.Leader {
			if len(leaving) > 1 { // the leader removes the others first
				continue
			}
			return Step{Kind: HandOver, ID: c.ID, Why: whyRemoved(c, patience)}
		}
		return Step{Kind: Remove, ID: c.ID, Why: whyRemoved(c, patience)}
	}
	for _, c := range voters {
		if c.Leader && c.Barred && slices.IndexFunc(voters, mayLead) >= 0 {
			return Step{Kind: HandOver, ID: c.ID, Why: whyRemoved(c, patience), Stay: true}
		}
	}
	return Step{}
}

// Heirs returns the voters to which the leader can transfer the leadership.
func Heirs(all []Candidate) []Candidate { return selected(all, mayLead) }

func mayLead(c Candidate) bool { return c.Role == Voter && c.Alive && !c.Barred }

func whyRemoved(c Candidate, patience time.Duration) string {
	switch {
	case c.Remote:
		return "it is remote"
	case c.Barred:
		return "it is drained, or it is not a member of the fleet"
	case !c.Alive && c.Dead >= patience:
		return fmt.Sprintf("it has been unreachable or behind for %s", c.Dead.Round(time.Second))
	default:
		return "others vote in its place"
	}
}
