package fsm

import (
	"net/netip"
	"strconv"
	"time"
)

// Block restricts one target. Blocks are independent: a target is blocked while it has at least one active block, and lifting a block never
// changes another.
type Block struct {
	ID     string `pb:"1,number=b" audit:"id"` // "b" and a number that grows with every block of the fleet
	Target Target `pb:"2" audit:"target"`
	Terms  `pb:"inline" audit:"inline"`
	Reason string `pb:"5,intern" audit:"reason"`
	Note   string `pb:"6" audit:"note"`
	// PublicNote is for the customer, who never sees Note.
	PublicNote string `pb:"35,since=7" audit:"public_note"`
	// StartsAt is the agreed start of a block that was delayed, zero for one that started at once.
	StartsAt time.Time `pb:"14" audit:"starts_at"`
	// EndsAt is the agreed end, zero if the block only ends when it is lifted.
	EndsAt    time.Time  `pb:"15" audit:"ends_at"`
	Actor     string     `pb:"7,intern" audit:"actor"` // who asked for it
	State     BlockState `pb:"8,required" audit:"state"`
	CreatedAt time.Time  `pb:"9" audit:"created_at"` // state time, UTC
	// ConfirmBy is when the block ends unless it is confirmed; zero if it needs no confirmation.
	ConfirmBy time.Time `pb:"32" audit:"confirm_by"`
	StartedAt time.Time `pb:"33" audit:"started_at"`       // when a delayed block became active, else zero
	LiftedAt  time.Time `pb:"10" audit:"lifted_at"`        // when it was lifted or ended, else zero
	LiftedBy  string    `pb:"11,intern" audit:"lifted_by"` // who lifted it; or why it ended, such as ByDueTime
	Override  *Override `pb:"36,since=9" audit:"override"` // nil unless it was unblocked, or an exemption has applied to it
	// Holder is the customer for whom a block on a prefix is meant; the block ends when another one takes over. nil: it is for anybody.
	Holder      *Holder `pb:"70,since=12" audit:"holder"`
	Incident    string  `pb:"90,intern,since=13" audit:"incident"` // the kind of incident, if a policy has made the block
	Original    string  `pb:"91,since=13" audit:"original"`        // the id of the first block, if this is a copy after a reinstall or a restore
	UnblockNote string  `pb:"92,since=13" audit:"unblock_note"`    // the note of the last lift or unblock
	// Forced is set on a block of a list that may have more than Settings.MaxAddresses addresses, now or later.
	Forced bool `pb:"130,since=16" audit:"forced"`
	// MailCustomer is "yes" or "no" if the block's author has decided whether the customer is mailed. Otherwise the reason decides.
	MailCustomer string   `pb:"131,intern,since=16" audit:"mail_customer"`
	_            struct{} `for:"NewOnly" pb:"140,since=17" audit:"new_only"`
	// EndsOnResale takes the place of a Holder if only billing may tell who has the address next. The leader ends such a block.
	EndsOnResale bool `pb:"72,since=19" audit:"ends_on_resale"`
	// BySupport marks a filter that a caller with ScopeSupport has made. Actor can't tell that: a user's role changes, and the state does
	// not keep the roles of single sign-on.
	BySupport bool `pb:"160,since=20" audit:"by_support"`
	// Index is the log index at which the state, the terms or the exceptions last changed. A node whose kernel has reached it enforces the
	// block if it is active, and does not enforce it if it is over.
	Index    uint64 `pb:"12"`
	Revision uint64 `pb:"13" audit:"revision"` // log index of the last change of any field
}

// Target is what a block restricts: exactly one field is set.
type Target struct {
	VM      string       `pb:"1" audit:"vm"`             // VM id
	Prefix  netip.Prefix `pb:"2" audit:"prefix"`         // masked; a single address is a /32 or /128
	Account string       `pb:"3,intern" audit:"account"` // every VM with this Owner, now and later
	List    string       `pb:"4,intern" audit:"list"`    // name of a List: every prefix in it, now and later
	// AllVMs is every VM, now and later, unless it has an Exemption. feature/allvms enforces such a block. It is a rule of the hoster, so
	// it is not part of a VM's Restriction.
	AllVMs bool `pb:"5,since=7" audit:"all_vms"`
	// ToVM and ToAccount are the traffic to a VM, and to the VMs of an account. They are only for filters; see filter.go.
	ToVM      string `pb:"6,since=18" audit:"to_vm"`
	ToAccount string `pb:"7,intern,since=18" audit:"to_account"`
}

// String returns the target for people: a VM id, "account ID", "list NAME", "all VMs", "traffic to ID", or the prefix (a single address
// without its length).
func (t Target) String() string {
	switch {
	case t.IsIncoming():
		return "traffic to " + t.Receiver().String()
	case t.AllVMs:
		return "all VMs"
	case t.VM != "":
		return t.VM
	case t.Account != "":
		return "account " + t.Account
	case t.List != "":
		return "list " + t.List
	case t.Prefix.IsSingleIP():
		return t.Prefix.Addr().String()
	case t.Prefix.IsValid():
		return t.Prefix.String()
	default:
		return ""
	}
}

func (t Target) given() (n int) {
	for _, set := range []bool{t.VM != "", t.Prefix.IsValid(), t.Account != "", t.List != "", t.AllVMs, t.ToVM != "", t.ToAccount != ""} {
		if set {
			n++
		}
	}
	return n
}

// Kind is how a block treats the packets of its target. The zero value is not a kind. Where several blocks treat one packet, the strictest
// wins: Drop, then Ports (for what it matches), Reject, Redirect, Limit; several limits all apply, and so does a Gate.
type Kind string

// The kinds of blocks.
const (
	// Drop discards every packet of the target.
	Drop Kind = "drop"
	// Reject discards every packet and answers it: TCP with a reset, the rest with ICMP "administratively prohibited". ARP and neighbour
	// discovery pass.
	Reject Kind = "reject"
	// Limit discards what exceeds Block.Rate, for each direction.
	Limit Kind = "limit"
	// Ports discards packets to the destination ports in Block.Ports.
	Ports Kind = "ports"
	// Redirect makes the node answer visitors' HTTP requests to the target (TCP port 80), and discards everything else. ARP and neighbour
	// discovery pass.
	Redirect Kind = "redirect"
	// Gate protects an attacked VM: connections that the VM has answered pass, new ones up to Block.Rate, and the rest is discarded.
	// feature/gate enforces it, on the node where the packets reach the VM's segment.
	Gate Kind = "gate"
)

func kinds() []Kind { return []Kind{Drop, Reject, Limit, Ports, Redirect, Gate} }

// CutsOff reports whether blocks of this kind drop all packets of their target, at least in one direction.
func (k Kind) CutsOff() bool { return k != Limit && k != Ports && k != Gate }

// Direction is the direction of the blocked packets, seen from the target.
type Direction string

// The directions of a block.
const (
	Both Direction = "both"
	In   Direction = "in"  // to the target
	Out  Direction = "out" // from the target
)

func directions() []Direction { return []Direction{Both, In, Out} }

// Rate is what a block of kind Limit allows in one direction: exactly one field is set. For a Gate, Packets is the rate at which packets of
// new connections pass; zero stands for DefaultGateRate.
type Rate struct {
	Bits    uint64 `pb:"1" audit:"bits_per_second"`    // per second, counted with the network header
	Packets uint64 `pb:"2" audit:"packets_per_second"` // per second
}

// PortRange is a range of destination ports to which a block of kind Ports drops packets.
type PortRange struct {
	Protocol uint8  `pb:"1" audit:"protocol"` // IP protocol number: 6 TCP, 17 UDP, 132 SCTP; other protocols have no ports
	First    uint16 `pb:"2" audit:"from"`     // destination ports, both included; 0 and 0 is every packet of the protocol
	Last     uint16 `pb:"3" audit:"to"`
}

// Reasons that are known by name. Any other word is a custom reason.
const (
	ReasonUnpaid      = "unpaid" // refused until the DoNotBlockUntil of the VM or account
	ReasonAbuse       = "abuse"
	ReasonAttack      = "attack"
	ReasonMaintenance = "maintenance"
	ReasonLegal       = "legal"
	ReasonManual      = "manual" // the default
)

// BlockState is the state of a block.
type BlockState string

// The states of a block: pending, then active, then lifted or ended; a pending block that is cancelled is lifted. Unblock and
// UndoUnblock can take a block one state back.
const (
	BlockPending BlockState = "pending" // agreed, starts at StartsAt
	BlockActive  BlockState = "active"
	BlockLifted  BlockState = "lifted" // by the actor in LiftedBy
	BlockEnded   BlockState = "ended"  // by itself; LiftedBy says why
)

// Over reports whether the block was lifted or has ended.
func (s BlockState) Over() bool { return s == BlockLifted || s == BlockEnded }

// Since is when the block became active.
func (b *Block) Since() time.Time {
	if b.StartedAt.IsZero() {
		return b.CreatedAt
	}
	return b.StartedAt
}

// Due is when the block next starts, ends or loses an exception by itself; zero if it does not.
func (b *Block) Due() time.Time {
	switch {
	case b.State == BlockPending:
		return b.StartsAt
	case b.State != BlockActive:
		return time.Time{}
	}
	due := soonest(b.EndsAt, b.ConfirmBy)
	for _, e := range b.Exceptions() {
		due = soonest(due, e.EndsAt)
	}
	return due
}

// soonest returns the earlier one of two times, of which zero stands for never.
func soonest(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// Values of Block.LiftedBy for blocks that ended by themselves.
const (
	ByDueTime        = "schedule:end"
	ByNoConfirmation = "schedule:unconfirmed"
)

// FormatBlockID returns the id of the block with this number: "b17".
func FormatBlockID(number uint64) string {
	return "b" + strconv.FormatUint(number, 10)
}

// ParseBlockID returns the number in a block id. It accepts only what FormatBlockID gives: no sign, no leading zero, not "b0".
func ParseBlockID(id string) (uint64, bool) {
	if len(id) < 2 || id[0] != 'b' || id[1] < '1' || id[1] > '9' {
		return 0, false
	}
	n, err := strconv.ParseUint(id[1:], 10, 64)
	return n, err == nil
}

func blockNumber(b *Block) uint64 {
	n, _ := ParseBlockID(b.ID)
	return n
}
