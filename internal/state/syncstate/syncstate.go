// Package syncstate is what the fleet remembers of "block sync", for each caller and reason: which blocks the sync has made, which line
// asked for each of them, and whether the last run was clean. It is kept in objects of the replicated state.
package syncstate

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"iter"
	"maps"
	"strconv"
	"strings"
	"time"

	"github.com/palisade/palisade/fsm"
)

const (
	// The lines are spread over objects of about partBlocks blocks, because the audit has the whole object for each change. Beyond
	// maxParts objects, they grow: with 100,000 blocks, each has 6 KiB.
	partBlocks = 32
	maxParts   = 512
)

// Run describes the last sync of a caller for a reason that has changed anything.
type Run struct {
	Actor  string `json:"actor"`
	Reason string `json:"reason"`
	// Refusal says what the last run has refused, "" after a clean run.
	Refusal string `json:"refusal,omitempty"`
	// Parts is the number of objects with lines. It is 0 until the first run has ended.
	Parts    int      `json:"parts,omitempty"`
	Schedule Schedule `json:"schedule,omitzero"`
	// QueriedAt is the time of the last complete report of services, by the billing system's clock. ReceivedAt is by the fleet's.
	QueriedAt  time.Time `json:"queried_at,omitzero"`
	ReceivedAt time.Time `json:"received_at,omitzero"`
	// SharesClients is set by an admin. Billing systems that all have it mean the same customer by the same client number.
	SharesClients bool `json:"shares_clients,omitempty"`
	// TrustsNames is set by an admin: the panel chooses the names of this system's VMs, and customers can't change them.
	TrustsNames bool `json:"trusts_names,omitempty"`
	// TrustsAddresses is set by an admin: the addresses that this system reports give anti-spoofing and the suspension page.
	TrustsAddresses bool `json:"trusts_addresses,omitempty"`
	// ReplacedBy is the billing system that has taken this one's place, until this one runs again.
	ReplacedBy string `json:"replaced_by,omitempty"`
	// Limit has the debtors that the hourly limit has stopped.
	Limit Limit `json:"limit,omitzero"`
	// Write is a random text, because writing the same data again would not change the revision.
	Write string `json:"write,omitempty"`
}

// Runs iterates over the last runs of all callers and reasons.
func Runs(v *fsm.View) iter.Seq[Run] {
	return func(yield func(Run) bool) {
		for _, r := range kindRun.All(v) {
			if !yield(r) {
				return
			}
		}
	}
}

// State is what one View remembers of the syncs of a caller for a reason.
type State struct {
	Run
	// Revision is that of the Run, 0 if there is none yet.
	Revision uint64
	// Lines has the digest of the line that asked for each block of the sync, by the block's id. After ReadRun, it has only those
	// that were needed so far; see Line.
	Lines map[string]string

	id     string
	stored *fsm.Object // with the Run
	view   *fsm.View

	readParts map[int]bool // those that Lines has
	open      []*fsm.Block // see allOpenBlocks
	replaced  []*State     // see replacedSystems
}

// Read returns what a View remembers.
func Read(v *fsm.View, actor, reason string) *State {
	s := ReadRun(v, actor, reason)
	s.readAllParts()
	return s
}

// Maintains reports whether a sync is in charge of a block, and would make it again while its list names the target.
func Maintains(v *fsm.View, b *fsm.Block) bool {
	s := ReadRun(v, b.Actor, b.Reason)
	if s.Parts <= 0 {
		return false
	}
	if strings.HasPrefix(b.Actor, "token:") { // see Own
		return true
	}
	return s.isRecorded(b.ID)
}

// ReadRun is Read, but leaves the lines until they are needed.
func ReadRun(v *fsm.View, actor, reason string) *State {
	sum := sha256.Sum256([]byte(actor)) // an actor can have characters that an id can't
	s := &State{Run: Run{Actor: actor, Reason: reason}, Lines: map[string]string{}, id: reason + ":" + hex.EncodeToString(sum[:8]), view: v}
	s.readParts = map[int]bool{}
	s.stored, _ = kindRun.Object(v, s.id)
	if r, ok := kindRun.Decode(s.stored); ok {
		s.Run, s.Revision = r, s.stored.Revision
	}
	return s
}

func (s *State) readAllParts() {
	for i := range s.Parts {
		s.readPart(i)
	}
}

func (s *State) readPart(i int) {
	if s.readParts[i] {
		return
	}
	s.readParts[i] = true
	part, _ := kindLines.Get(s.view, s.partID(i))
	maps.Copy(s.Lines, part)
}

func (s *State) partID(i int) string { return s.id + ":" + strconv.Itoa(i) }

// Digest stands for a line. Its length is fixed, so that long names do not make the state large.
func Digest(line string) string {
	sum := sha256.Sum256([]byte(line))
	return base64.RawURLEncoding.EncodeToString(sum[:12])
}

// Claim returns the op that must be the first one in each atomic batch of a sync. It is refused with fsm.CodeRevision if another sync has
// written since Revision. While Revision is 0 it can't be refused, so it must be committed alone first.
func (s *State) Claim() fsm.PutObject {
	r := s.Run
	r.Write = rand.Text()
	op := kindRun.Put(s.id, r, s.stored)
	op.IfRevision = s.Revision // advances with each batch
	return op
}

// Remember replaces Lines, and returns the ops that store them, nil if the state has them already. Commit them after a Claim.
func (s *State) Remember(lines map[string]string) (ops []fsm.Op) {
	n := 1
	for n*partBlocks < len(lines) && n < maxParts {
		n *= 2
	}
	parts := make([]map[string]string, n)
	for i := range parts {
		parts[i] = map[string]string{}
	}
	for block, line := range lines {
		number, _ := fsm.ParseBlockID(block)
		parts[number%uint64(len(parts))][block] = line
	}
	for i, part := range parts {
		ops, s.readParts[i] = append(ops, s.putPart(i, part)...), true
	}
	for i := n; i < s.Parts; i++ {
		if _, known := kindLines.Object(s.view, s.partID(i)); known {
			ops = append(ops, kindLines.Delete(s.partID(i), 0))
		}
	}
	s.Lines, s.Parts = lines, n
	return ops
}

// putPart returns the op that stores a part, unless the state has it already.
func (s *State) putPart(i int, lines map[string]string) []fsm.Op {
	op := kindLines.Put(s.partID(i), lines, nil) // with sorted keys
	if o, known := kindLines.Object(s.view, s.partID(i)); known && o.Data == op.Data {
		return nil
	}
	return []fsm.Op{op}
}
