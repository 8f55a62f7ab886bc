package migrate

import (
	"fmt"
	"net/netip"
	"time"

	"github.com/palisade/palisade/fsm"
)

// States of a move.
const (
	Asked     = "asked"     // the VM's node has not begun the migration yet
	Migrating = "migrating" // the hypervisor migrates the VM
	Done      = "done"      // the VM runs on the new node
	Failed    = "failed"    // the VM still runs on the old node, unless Why says that this is not known
)

// Move is a migration that somebody asked Palisade for.
type Move struct {
	VM       string      `json:"vm" doc:"Its id"`
	From     string      `json:"from"`
	To       string      `json:"to"`
	State    string      `json:"state" enum:"asked,migrating,done,failed"`
	By       string      `json:"by" doc:"Who asked for it"`
	Incident string      `json:"incident,omitempty" doc:"The attack because of which a policy asked for it"`
	Began    time.Time   `json:"began"`
	Phases   []MovePhase `json:"phases" nullable:"false" doc:"The phases that it has reached"`
	// Ended and SilenceMS are missing until the move is over.
	Ended     time.Time `json:"ended,omitzero"`
	SilenceMS *float64  `json:"silence_ms,omitempty" doc:"The longest time in which the VM did not answer pings of its node, in milliseconds. Missing if it never answers them"`
	Silent    bool      `json:"silent,omitempty" doc:"The VM answered pings before the move, but not in the 10 s after it"`
	Why       string    `json:"why,omitempty" hide:"quotes" doc:"Why it failed"`
	// Second is the second address to which the VM's DNS name leads now. It is kept after the move, so that the name can later be pointed
	// back at the VM's own address.
	Second netip.Addr `json:"second,omitzero" doc:"The second address of the VM to which its DNS name leads"`
}

// MovePhase is a phase of a migration that the VM has reached.
type MovePhase struct {
	Phase   fsm.MigrationPhase `json:"phase" enum:"arming,armed,live,settled,aborted" doc:"arming: announced to the new node; armed: that node enforces all blocks of the VM; live: the VM runs there; settled: it has left the old node"`
	AfterMS int64              `json:"after_ms" doc:"Milliseconds since the move began"`
}

// Open reports whether the outcome of the move has not been recorded yet.
func (m *Move) Open() bool { return m.State == Asked || m.State == Migrating }

// UnderWay reports whether the VM may still be migrating. If an older move is still open, its node has failed.
func (m *Move) UnderWay(now time.Time) bool { return m.Open() && now.Sub(m.Began) < moveTimeout }

// Text describes the move for people.
func (m *Move) Text(date func(time.Time) string) string {
	text := fmt.Sprintf("to %s at %s, by %s", m.To, date(m.Began), m.By)
	switch {
	case m.Open():
		return text + "; still migrating"
	case m.State == Failed:
		return text + "; failed: " + m.Why
	}
	return text + fmt.Sprintf("; it took %.1f s", m.Ended.Sub(m.Began).Seconds()) + m.silenceText()
}

func (m *Move) silenceText() string {
	switch {
	case m.SilenceMS == nil:
		return ""
	case m.Silent:
		return fmt.Sprintf("; the VM stopped answering pings, and was still silent after %.1f s", *m.SilenceMS/1000)
	}
	return fmt.Sprintf("; the longest silence was %.1f s", *m.SilenceMS/1000)
}

// KeepMoves is how long the last move of a VM is shown.
const KeepMoves = 30 * 24 * time.Hour

// Subject returns the VM that was moved, unless it is deleted or another customer has its id.
func (m *Move) Subject(view *fsm.View) (vm *fsm.VM, exists bool) {
	vm, known := view.VM(m.VM)
	return vm, known && !vm.Archived() && (m.Open() || !m.Ended.Before(vm.IDReusedAt))
}

// obsolete reports whether a move can be deleted.
func (m *Move) obsolete(view *fsm.View, now time.Time) bool {
	_, known := m.Subject(view)
	switch {
	case known && m.Second.IsValid():
		return false // needed to lead clients back to the VM's own address
	case !known && !m.Second.IsValid():
		return true
	}
	return now.Sub(m.Began) > KeepMoves
}
