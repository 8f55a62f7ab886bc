// Package harm stores cases in which a customer is wrongly blocked or unblocked, for example because a recovery has lost a payment. Each
// record has a condition that tells when it is resolved. feature/harms shows the open ones. No block is changed automatically, because only
// staff know what has been agreed with the customer since.
package harm

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
)

// Harm is one thing that is wrong. It has at most one of the conditions from Block to LostVM. Without any, the state can't show that the
// harm is gone.
type Harm struct {
	Target  fsm.Target `json:"target,omitzero"`   // who is affected; zero if that is unknown
	Text    string     `json:"text"`              // continues the name of Target, as in "is cut off by block b5"
	Command string     `json:"command,omitempty"` // the command line that helps

	Block     string     `json:"block,omitempty"`     // the id of a block that should not restrict Target
	Missing   *Missing   `json:"missing,omitempty"`   // a block that Target should have
	Exemption *fsm.Cause `json:"exemption,omitempty"` // what Target should be exempt from
	Misdated  *Misdated  `json:"misdated,omitempty"`  // a block or an exemption whose times are wrong
	Outdated  *Outdated  `json:"outdated,omitempty"`  // a filter whose senders or ports are wrong
	LostVM    bool       `json:"lost_vm,omitempty"`   // Target is a VM that runs on a retired node

	// Until is when the harm ends anyway, for example with a customer's time to pay; zero for never.
	Until time.Time `json:"until,omitzero"`
}

// Missing describes a block that should exist.
type Missing struct {
	Reason string     `json:"reason"`
	Terms  *fsm.Terms `json:"terms,omitempty"` // nil in a record of 0.11.0 or earlier; see olddata.go
	// Kind and NewOnly repeat two of the terms. They are all that such a record has, and all that 0.11.0 reads.
	Kind     fsm.Kind  `json:"kind"`
	NewOnly  bool      `json:"new_only,omitempty"`
	StartsAt time.Time `json:"starts_at,omitzero"` // zero for at once
	// Account had the target, if that is a VM. The block is not meant for another customer.
	Account string `json:"account,omitempty"`
}

// Misdated has the id of a block or an exemption, and the times that it should not have.
type Misdated struct {
	ID       string    `json:"id"`
	StartsAt time.Time `json:"starts_at,omitzero"`
	EndsAt   time.Time `json:"ends_at,omitzero"`
}

// Outdated has the id of a filter, and the terms that it should not have.
type Outdated struct {
	ID    string    `json:"id"`
	Terms fsm.Terms `json:"terms"`
}

// id is the same on each node that finds the harm.
func (h Harm) id() string {
	h.Command, h.Until = "", time.Time{}
	if h.Missing != nil { // a record without the terms is about the same harm, because the text names the block
		h.Missing = new(*h.Missing)
		h.Missing.Terms = nil
	}
	data, _ := json.Marshal(h) // plain data can always be encoded
	sum := sha256.Sum256(data)
	return "h" + hex.EncodeToString(sum[:5])
}

// Ops returns the ops that record harms, except for those that are gone, recorded or dismissed. If there is no room for all, the first ones
// are recorded, and one more record counts the rest.
func Ops(view *fsm.View, harms ...Harm) (ops []fsm.Op) {
	seen := map[string]bool{}
	isNew := func(h Harm) bool {
		_, recorded := Records.Object(view, h.id())
		return !recorded && !seen[h.id()]
	}
	var excess []Harm
	for _, h := range harms {
		// The state's time may be the wrong one that has caused the harm, so Until is left to the leader.
		if h.Gone(view, time.Time{}) || !isNew(h) {
			continue
		}
		seen[h.id()] = true
		if Records.Count(view)+len(ops) >= maxRecords {
			excess = append(excess, h)
			continue
		}
		ops = append(ops, Records.Put(h.id(), Stored{Harm: h}, nil))
	}
	if len(excess) == 0 {
		return ops
	}
	rest := Harm{Text: fmt.Sprintf("there was no room to record %d more cases, such as: %s", len(excess), excess[0].Describe(view))}
	if isNew(rest) {
		ops = append(ops, Records.Put(rest.id(), Stored{Harm: rest}, nil))
	}
	return ops
}

// Proposer commits a command.
type Proposer = func(context.Context, fsm.Command) (fsm.Result, error)

// Record writes new cases to the replicated state. It skips those that are already stored, so it is safe to retry.
func Record(ctx context.Context, view *fsm.View, propose Proposer, actor string, harms ...Harm) error {
	const perEntry = 250 // keeps a log entry near 100 kB
	for ops := range slices.Chunk(Ops(view, harms...), perEntry) {
		res, err := propose(ctx, fsm.Command{Actor: actor, Op: fsm.Batch{Ops: ops}})
		if err != nil {
			return fmt.Errorf("record harm: %w", err)
		}
		for _, r := range append(res.Items, res) {
			if r.Err != nil {
				return fmt.Errorf("record harm: %w", r.Err)
			}
		}
	}
	return nil
}
