package fsm

import (
	"net/netip"
	"time"
)

// Command is one entry of the replicated log.
type Command struct {
	// Time is set by the leader just before the entry is appended. The time of the state never goes back: Apply uses the later one of Time
	// and the time of the previous entry.
	Time  time.Time `pb:"2"`
	Actor string    `pb:"3,intern"` // who asked, "token:NAME", "unix:UID" or "node:ID"
	// From is where the request came from, for the audit: an address, or "local". It may be empty.
	From string `pb:"6,intern"`
	// Node is the member from which the leader has the command, as mutual TLS has authenticated it. Only the leader sets it.
	Node string `pb:"7,intern,since=11"`
	// Key makes retries safe: a command with a known key changes nothing and gets the first answer. Keys of different actors are independent.
	// A retry without a key can take effect twice.
	Key string `pb:"4"`
	Op  Op     `pb:"5"`
	// Format is the format in which MarshalCommand writes the command, unless Op needs a higher one. The leader sets it to View.Writes.
	Format uint32
}

// Op is what a Command does; one of the types below.
type Op interface {
	// apply changes the state, and returns what was changed, or why the op was refused. Every op checks everything before it changes anything.
	apply(a *applier) Result
}

// AddBlock creates a block, in force at once or from StartsAt on. Target.VM may be an id or a unique name; it is resolved in Apply. Kind
// and Direction default to Drop and Both.
//
// It is refused with CodeTooMany if it touches more than Settings allow and has neither ConfirmWithin nor Force, and with CodeNotYet if it
// is of ReasonUnpaid and would start before DoNotBlockUntil of its VM or account.
type AddBlock struct {
	Target   Target   `pb:"1" audit:"target"`
	_        struct{} `for:"Kind" pb:"2" audit:"kind"`
	_        struct{} `for:"Direction" pb:"3" audit:"direction"`
	Terms    `pb:"inline" audit:"inline"`
	Reason   string    `pb:"4,intern" audit:"reason"` // defaults to ReasonManual
	Note     string    `pb:"5" audit:"note"`
	StartsAt time.Time `pb:"6" audit:"starts_at"` // zero, or not after the state time: at once
	EndsAt   time.Time `pb:"7" audit:"ends_at"`   // zero: never by itself
	// Duration, if not zero, sets the end, counted from the start. Not together with EndsAt.
	Duration time.Duration `pb:"8" audit:"duration"`
	// ConfirmWithin, if not zero, ends the block that long after its start unless it is confirmed.
	ConfirmWithin time.Duration `pb:"9" audit:"confirm_within"`
	Force         bool          `pb:"10" audit:"force"`
	_             struct{}      `for:"PublicOnly" pb:"11,since=7" audit:"public_only"`
	PublicNote    string        `pb:"12,since=7" audit:"public_note"`
	// Override is for a copy of a block, which keeps the grace period and the exceptions of its original.
	Override *Override `pb:"13,since=9" audit:"override"`
	// WhileHeld makes the only customer who has addresses of Target.Prefix the block's Holder. A copy of a block sets Holder instead.
	WhileHeld bool    `pb:"70,since=12" audit:"while_held"`
	Holder    *Holder `pb:"71,since=12" audit:"holder"`
	Incident  string  `pb:"90,intern,since=13" audit:"incident"`
	Original  string  `pb:"91,since=13" audit:"original"`
	// Defer makes the block wait for the end of an exemption that covers all of it. Otherwise it is refused with CodeNotYet, unless it is
	// a copy, which waits too, or has Force. A block that would end before the exemption does can't wait.
	Defer bool `pb:"92,since=13" audit:"defer"`
	// Replaces is the id of the VM that the target has replaced. The target gets its exemptions from this block's cause.
	Replaces string `pb:"93,since=13" audit:"replaces"`

	MailCustomer string   `pb:"131,intern,since=16" audit:"mail_customer"`
	_            struct{} `for:"NewOnly" pb:"140,since=17" audit:"new_only"`
	EndsOnResale bool     `pb:"72,since=19" audit:"ends_on_resale"`
	BySupport    bool     `pb:"160,since=20" audit:"by_support"`
}

// LiftBlock ends an active block or cancels a pending one. Lifting one that is over is refused with CodeConflict.
type LiftBlock struct {
	ID string `pb:"1"`
	// IfRevision, if not zero, must equal the block's revision.
	IfRevision uint64 `pb:"2"`
	Note       string `pb:"90,since=13"` // becomes Block.UnblockNote
}

// LiftReason lifts every active and pending block that has this reason and exactly this target. Its Result has the blocks as Items. If
// there are none, it is refused with CodeNotFound.
type LiftReason struct {
	Target Target `pb:"1" audit:"target"`
	Reason string `pb:"2,intern" audit:"reason"`
}

// PatchBlock changes a block that is not over. A nil field stays as it is. A start that has passed takes effect at once. If the end has
// passed, FireBlock ends the block soon after. A new StartsAt for a block that has started is refused with CodeConflict.
type PatchBlock struct {
	ID         string     `pb:"1"`
	StartsAt   *time.Time `pb:"3" audit:"starts_at"` // zero: at once
	EndsAt     *time.Time `pb:"4" audit:"ends_at"`   // zero: never by itself
	Note       *string    `pb:"5" audit:"note"`
	PublicNote *string    `pb:"7,since=7" audit:"public_note"`
	Confirm    bool       `pb:"6" audit:"confirm"` // the block needs no confirmation any more
	IfRevision uint64     `pb:"2" audit:"if_revision"`
	// Grace makes StartsAt the end of an exemption from the block's cause. Otherwise the block still waits for the exemptions that it has.
	Grace bool `pb:"90,since=13" audit:"grace"`
	Force bool `pb:"130,since=16" audit:"force"` // sets Block.Forced, if the block is on a list
	// From or ExceptFrom, whichever the filter has, replaces its senders. Ports replace its ports, and AllPorts removes them.
	From       *Senders    `pb:"150,since=19" audit:"from"`
	ExceptFrom *Senders    `pb:"151,since=19" audit:"except_from"`
	Ports      []PortRange `pb:"152,since=19" audit:"ports"`
	AllPorts   bool        `pb:"153,since=19" audit:"all_ports"`
}

// FireBlock starts or ends a block at its due time. Only the leader proposes it. It is refused if the block has another Revision
// (CodeRevision) or if its Due is after At (CodeConflict), so that it happens once and never early.
type FireBlock struct {
	ID       string    `pb:"1"`
	Revision uint64    `pb:"2"`
	At       time.Time `pb:"3"` // a time that has passed by the clocks of a majority
}

// DeclareVM creates a VM or replaces its declared fields. Observed fields stay. Another owner makes it a Sale or, for a VM with a
// Predecessor, decides as in Reuse.
type DeclareVM struct {
	ID        string         `pb:"1" audit:"id"`
	Name      string         `pb:"2" audit:"name"` // empty keeps the known name
	Owner     string         `pb:"3,intern" audit:"owner"`
	Addresses []netip.Prefix `pb:"4" audit:"declared"`
	// DoNotBlockUntil also moves the start of pending blocks of ReasonUnpaid on the VM.
	DoNotBlockUntil time.Time    `pb:"6" audit:"do_not_block_until"`
	SourceGuard     AntiSpoofing `pb:"7" audit:"source_guard"` // SourceInherit keeps the VM's value, SourceReset removes it
	IfRevision      uint64       `pb:"5"`                      // if not zero, must equal the VM's revision
	// OwnerOnly changes the owner of a known VM and ignores the other fields.
	OwnerOnly bool `pb:"8,since=4"`
	// SameCustomer says that Owner is another account of the VM's customer, so the change is not a Sale.
	SameCustomer bool `pb:"9,since=14"`
	// Each of these leaves one field of a known VM as it is.
	KeepOwner      bool `pb:"10,since=14"`
	KeepAddresses  bool `pb:"11,since=14"`
	KeepDoNotBlock bool `pb:"12,since=14"`
	// ByBilling says that a billing system names the owner, which ends no abuse case. With SameService, the VM's service has moved to that
	// account, so the change is not a Sale either.
	ByBilling   bool `pb:"13,since=16"`
	SameService bool `pb:"14,since=16"`
	// NewCustomer confirms that Owner is another customer than the VM's FormerOwners, which ends what the VM has kept of them. With
	// SameCustomer and the present Owner, the VM's own filters and the blocks on its addresses stay instead.
	NewCustomer bool `pb:"15,since=19"`
}

// ForgetVM removes a VM from the registry. It is refused with CodeConflict if the VM runs or is migrating, and with CodeGuardConflict if
// the VM is protected. Blocks on the VM stay, and apply again if it comes back.
type ForgetVM struct {
	ID         string `pb:"1"`
	IfRevision uint64 `pb:"2"` // if not zero, must equal the VM's revision
	// Archive leaves the VM's identity and owner in the archive, so that Reuse can tell whose the blocks are. It deletes Settings, which
	// would otherwise stay with the archived VM.
	Archive  bool        `pb:"3,since=14"`
	Settings *ObjectRefs `pb:"4,since=14"` // a pointer, because programs may compare a ForgetVM with ==
}

// ObjectRefs is a list of objects.
type ObjectRefs struct {
	Refs []ObjectRef `pb:"1"`
}

// PutAccount replaces the settings of an account. DoNotBlockUntil also moves the start of its pending blocks of ReasonUnpaid. An account
// without note and time is removed.
type PutAccount struct {
	ID              string    `pb:"1,intern" audit:"id"`
	DoNotBlockUntil time.Time `pb:"2" audit:"do_not_block_until"`
	Note            string    `pb:"3" audit:"note"`
	IfRevision      uint64    `pb:"4"`
	KeepNote        bool      `pb:"5,since=4"` // the note stays as it is, and Note is ignored
}

// Phase is what a node observes of a VM.
type Phase string

// The phases of an observation.
const (
	PhaseRunning  Phase = "running"  // runs on this node
	PhaseIncoming Phase = "incoming" // migrating to this node
	PhaseStopped  Phase = "stopped"  // defined on this node but not running
	PhaseGone     Phase = "gone"     // was on this node and is no longer
	// PhaseRemoved is PhaseGone for a VM that the hypervisor no longer has, because it was deleted, or moved while it was stopped. Other
	// VMs may use its addresses.
	PhaseRemoved Phase = "removed"
)

// ObserveVM is a node's report of a VM. It is accepted if Epoch is higher than the VM's, or if it is equal and Node is the VM's Node or
// Destination. Otherwise it is stale: nothing changes, and the Result has CodeStale. A migrating VM stays on its old node until the new one
// reports it running. If the destination reports it gone or stopped, the migration ends and the VM stays where it was.
//
// Reports of the old node at the same epoch do not end a migration, but a claim (a higher epoch) does. If a node neither has nor expects a
// VM that is running or migrating, its report that the VM is gone or stopped is stale at any epoch: a definition that was left behind must
// not stop the VM elsewhere. Taps are only recorded while the VM runs. During a migration they are those of the old node.
//
// Nothing that a guest can choose is a reason for a refusal, which would keep the VM out of the registry. In a name, unprintable characters
// become U+FFFD, and the end of a long one is cut off. Addresses beyond MaxVMAddresses are left out. A multicast or broadcast MAC becomes
// zero.
type ObserveVM struct {
	ID    string `pb:"1"`
	Name  string `pb:"2,binary"`
	Kind  string `pb:"3,intern"`
	Node  string `pb:"4,intern"`
	Phase Phase  `pb:"5"`
	NICs  []NIC  `pb:"6"`
	Epoch uint64 `pb:"7"` // grows with each claim of the VM by a node; at least 1
	// Migration is a phase that the other fields can't express; empty if there is none. The destination reports MigrationArmed when its
	// kernel has every block that applies to the incoming VM. The source reports MigrationSettled when the VM, which runs elsewhere by now,
	// has gone.
	Migration MigrationPhase `pb:"8"`
	Devices   []Device       `pb:"20,since=9"`
	// Fingerprint replaces VM.Fingerprint unless it is empty.
	Fingerprint string `pb:"15,since=9"`
	// Label and OwnerLabel replace those of the VM unless they are empty. They are cleaned like Name.
	Label      string `pb:"21,binary,since=10"`
	OwnerLabel string `pb:"22,binary,since=10"`
	Reuse      *Reuse `pb:"60,since=12"`
	// GivenAway are declared addresses of a returning VM that another customer has by now. The VM loses them.
	GivenAway []netip.Prefix `pb:"61,since=12"`
}

// PutNode replaces what a node reports about itself. Of its Membership, only addresses and generation are used, if they are set; the rest
// and the Revision are ignored. In a fleet, it is refused for a node that was not admitted (CodeNotFound) or was retired (CodeNodeRetired),
// and for a lower generation than the known one (CodeStale).
type PutNode struct {
	Node Node `pb:"1"`
}

// PutProtected protects a prefix or a VM (by id or unique name) from blocks, or changes the note of the protection. It is refused with
// CodeConflict if there is a pending or active block on that VM, or on a prefix inside the protected addresses. A wider block stays in
// force, but no longer covers them.
type PutProtected struct {
	Prefix netip.Prefix `pb:"1" audit:"prefix"`
	VM     string       `pb:"3" audit:"vm"`
	Note   string       `pb:"2" audit:"note"`
}

// DeleteProtected ends the protection of a prefix or a VM.
type DeleteProtected struct {
	Prefix netip.Prefix `pb:"1"`
	VM     string       `pb:"2"`
}

// PutSettings replaces the settings. Settings.Revision is ignored.
type PutSettings struct {
	Settings   Settings `pb:"1" audit:"inline"`
	IfRevision uint64   `pb:"2"`
}

// Batch applies several ops in order in one log entry, each with its own result. A refused op does not stop the later ones, unless Atomic
// is set: then a refused op undoes the earlier ones, the later ones are not tried, and every other item has CodeAborted. A batch has 1 to
// MaxBatchOps ops, and no other batch.
type Batch struct {
	Ops    []Op `pb:"1"`
	Atomic bool `pb:"2"`
}

// Result is the result of applying a command. It is the same on every node.
type Result struct {
	Index uint64 `pb:"1"` // log index of the entry that had the effect
	Err   *Error `pb:"2"` // the state machine's refusal; nothing was changed
	// Replayed is set if the key was used before. The result is then that of the first command with the key.
	Replayed bool
	// At most one of the following is set: the object after the change.
	Block *Block     `pb:"3"`
	VM    *VM        `pb:"4"`
	Node  *Node      `pb:"5"`
	Guard *Protected `pb:"6"`
	// Account is the account after PutAccount. If it was removed, its Revision is 0.
	Account  *Account  `pb:"7"`
	Settings *Settings `pb:"8"`
	List     *List     `pb:"9"`
	// Fleet and JoinToken have no secrets, neither encrypted nor hashed.
	Fleet     *Fleet     `pb:"10"`
	JoinToken *JoinToken `pb:"11"`
	Token     *Token     `pb:"13"`
	User      *User      `pb:"14"`
	Session   *Session   `pb:"15"`
	Object    *Object    `pb:"16"`
	Exemption *Exemption `pb:"90"`
	Items     []Result   // of a Batch one for each op, of LiftReason one for each block, of EndSessions one for each session
}

func phases() []Phase {
	return []Phase{PhaseRunning, PhaseIncoming, PhaseStopped, PhaseGone, PhaseRemoved}
}
