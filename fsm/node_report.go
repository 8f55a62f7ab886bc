package fsm

import (
	"net/netip"
	"time"
)

// Query asks one peer for a Report.
type Query struct {
	// WaitIndex, if not zero, delays the answer until the peer has enforced this log index or the context ends. That includes the content of
	// lists if one of Blocks is on a list.
	WaitIndex uint64
	// Blocks are ids to report on, at most MaxQueryBlocks.
	Blocks []string
	// AuditFrom, if not zero, asks for the audit lines from this number on, or from the oldest that the peer has if that is later.
	AuditFrom uint64
	// Questions has the bodies of further questions, by topic; see Question.
	Questions map[string][]byte
}

// MaxQueryBlocks limits Query.Blocks.
const MaxQueryBlocks = 1000

// Report is a peer's answer to a Query.
type Report struct {
	Node     string
	At       time.Time // the peer's clock when it answered
	Applied  uint64    // log index of the peer's state
	Enforced uint64    // log index that the peer's kernel enforces, as it was read back; includes lists
	Hash     string    // state hash at Applied, hex
	Version  string
	Problem  string // why the kernel is behind, "" if it is not
	// EnforcedBlocks is the log index up to which all blocks except those on lists are enforced. A large list takes seconds to load, and
	// delays no other block.
	EnforcedBlocks uint64
	// Warning is a fault of the node that does not affect its kernel.
	Warning string
	// Problems has the faults that the peer has detected on itself, in the order of their codes.
	Problems []Problem
	// ClockOffset is by how much the peer's clock is ahead of those of the voters, if ClockKnown.
	ClockOffset time.Duration
	ClockKnown  bool
	Blocks      map[string]BlockReport
	// Audit has the requested lines, as many as fit into MaxReportAuditBytes, but at least one.
	Audit [][]byte
	// Answers has the bodies of the answers to Query.Questions, by topic. Topics that the peer can't answer are missing.
	Answers map[string][]byte
}

// Severity is how urgent a problem is.
type Severity string

// The severities of problems.
const (
	Critical Severity = "critical" // a guarantee is broken, or soon will be
	Warning  Severity = "warning"  // the guarantees hold, but with less redundancy
)

// Problem is a condition on a node that its watchdog has found and that still exists.
type Problem struct {
	Code     string // one of the agent's list, see docs/problems.md
	Severity Severity
	Since    time.Time // clock of the node that noticed it
	Text     string    // what is wrong, and what to do
}

// MaxReportAuditBytes limits Report.Audit, except for its first line.
const MaxReportAuditBytes = 2 << 20

// BlockReport is a peer's report about a block.
type BlockReport struct {
	// Enforced reports that the kernel enforces the block, or no longer does if the block is over.
	Enforced bool
	Index    uint64    // log index in the kernel when it first had the block, if that is known, else at the time of the report
	At       time.Time // when the kernel first had it, as far as this process knows
	// Packets and Bytes were dropped for the block's target on this node.
	Packets, Bytes uint64
	// Open is the reason why some of the target's packets pass although the kernel has the block, or why some are dropped although the block
	// is over. Then Enforced is false.
	Open string
}

// Member is one peer as this node sees it at the moment.
type Member struct {
	ID        string
	Name      string
	Address   string // peer address, host:port
	Voter     bool
	Leader    bool
	Alive     bool      // by gossip, or by recent direct contact
	Awaited   bool      // not alive, but too early to call it dead: it is new to this node, or gossip has only just lost it
	LastHeard time.Time // this node's clock; zero if never
	Self      bool

	Refused   bool          // its peer port refused the last connection, so its agent does not run
	RoundTrip time.Duration // from this node, as last measured; 0 if unknown
}

// Status is the state of this node in the cluster.
type Status struct {
	Node        string // own id
	Leader      string // id of the leader, "" if none is known
	Quorum      bool   // a leader was heard from within its lease
	Term        uint64
	CommitIndex uint64
	Applied     uint64 // of the View
	// LastContact is when the state was last known to be current. On a leader with a valid lease, that is now; otherwise it is when the leader
	// was last heard, also before a restart of this node. It is zero if that is not known.
	LastContact time.Time
	// CaughtUp reports that everything the leader had committed at last contact has been applied.
	CaughtUp bool
	// Aside are the stores that this node has set aside and still keeps, newest first.
	Aside []SetAside
}

// SetAside is a store that its node could not use any more, and kept beside the new one.
type SetAside struct {
	Path string
	At   time.Time // the node's clock
	Why  string
}

// Sighting is a hint by gossip where a VM is. It arrives earlier than the log entry, which decides.
type Sighting struct {
	VM    string
	Name  string
	Node  string
	Phase Phase
	Epoch uint64
	At    time.Time // the reporting node's clock
}

// Packet describes a packet for Explain. A zero field means that the value is unknown, and matches nothing.
type Packet struct {
	Src, Dst         netip.Addr
	Protocol         uint8 // IP protocol number: 6 TCP, 17 UDP
	SrcPort, DstPort uint16
	Reply            bool `json:",omitempty"` // it answers a packet in the other direction; otherwise it begins an exchange
}

// Verdict is what a node does with a packet.
type Verdict string

// The verdicts.
const (
	VerdictPass     Verdict = "pass"
	VerdictDrop     Verdict = "drop"
	VerdictReject   Verdict = "reject"   // discarded, and answered with a reset or ICMP
	VerdictRedirect Verdict = "redirect" // answered by the node's page
	VerdictLimit    Verdict = "limit"    // passes as long as the rate is not exceeded
	VerdictUnknown  Verdict = "unknown"  // the node's state is older than what its kernel enforces, or missing
)

// Explanation is what one node does with a packet, and why.
type Explanation struct {
	Verdict Verdict
	Why     string // for people
	// Holds has the blocks that match the packet, the strictest first. The first one with Treats decides.
	Holds []ExplainedBlock
	// Guards has the reasons why other blocks do not apply: each names the protected prefix or VM, and who protects it.
	Guards []string
}

// ExplainedBlock is one block that matches a packet.
type ExplainedBlock struct {
	Block     string
	Kind      Kind      // as this node enforces it: Drop if its kernel does not support the kind
	Direction Direction // of the packet, seen from the target: In or Out
	By        string    // what matched: "192.0.2.7 of VM vm1", "192.0.2.0/24"
	Treats    bool      // false if the block is for other ports
	Started   bool      // by this node alone, while it has no quorum
	Since     time.Time
	// Packets and Bytes were discarded for the block on this node.
	Packets, Bytes uint64
}
