// Package wire holds the JSON documents of the /v1 API, shared by the server and its clients. It depends on no other module. The struct
// tags doc, maxLength, enum and nullable feed the OpenAPI document; they have no effect on encoding. The tag hide says who may not read a
// field, see httpapi/api/hidden.go.
package wire

import (
	"cmp"
	"encoding/json"
	"time"
)

// Target is what a block is on: exactly one field is set.
type Target struct {
	VM     string `json:"vm,omitempty" maxLength:"255" doc:"VM id; on input also a name that only one VM has"`
	Prefix string `json:"prefix,omitempty" maxLength:"64" doc:"IPv4 or IPv6 address or CIDR without host bits" example:"192.0.2.7"`
	// Account and List include what belongs to them now and later.
	Account string `json:"account,omitempty" maxLength:"255" doc:"Every VM with this owner, now and later"`
	List    string `json:"list,omitempty" maxLength:"255" doc:"Every prefix of the list with this name, now and later"`
	AllVMs  bool   `json:"all_vms,omitempty" doc:"Every VM, now and later, unless it has an exception. Only for the kinds ports and limit, or with a list in from; needs the role admin"`
	// ToVM and ToAccount are only for filters.
	ToVM      string `json:"to_vm,omitempty" maxLength:"255" doc:"The traffic to this VM, for a block with from or except_from; on input also a name that only one VM has"`
	ToAccount string `json:"to_account,omitempty" maxLength:"255" doc:"The traffic to every VM with this owner, for a block with from or except_from"`
}

// String returns the field that is set.
func (t Target) String() string {
	if t.AllVMs {
		return "all VMs"
	}
	if t.IsIncoming() {
		return "traffic to " + cmp.Or(t.ToVM, t.ToAccount)
	}
	return cmp.Or(t.VM, t.Prefix, t.Account, t.List)
}

// Counters are the packets dropped for a block, summed over the nodes that answered.
type Counters struct {
	Packets uint64 `json:"packets"`
	Bytes   uint64 `json:"bytes"`
}

// Receipt reports that a node's kernel has applied the present state of a block.
type Receipt struct {
	Node  string    `json:"node"`
	Index uint64    `json:"index" doc:"Log index in the node's kernel when it gave the receipt"`
	At    time.Time `json:"at" doc:"Since when the kernel has this state, by the node's clock"`
}

// Unconfirmed reports that a node did not confirm the block's state.
type Unconfirmed struct {
	Node  string    `json:"node"`
	Since time.Time `json:"since" doc:"Since when it is unknown whether the node has the change: since the block's last change, or since the node's last confirmation or sign of life after it"`
	Why   string    `json:"why,omitempty" hide:"quotes" doc:"The reason that the node gives: a part of the target is on a network where it can't block, or is still blocked after the end"`
	Lacks bool      `json:"lacks,omitempty" doc:"Its kernel may lack the change, so that what is blocked may pass there, or what was lifted may still be cut off. Otherwise it had the change when it last answered"`
}

// Block stops or limits the traffic of one target. Counters, receipts and unconfirmed are absent in events.
type Block struct {
	ID          string `json:"id" example:"b17"`
	Target      Target `json:"target"`
	VMName      string `json:"vm_name,omitempty" doc:"Name of the target VM, if it has one"`
	TargetLabel string `json:"target_label,omitempty" doc:"Label of the target VM or account, if it has one"`
	Reason      string `json:"reason"`
	Note        string `json:"note" hide:"viewer"`
	PublicNote  string `json:"public_note,omitempty" doc:"What the customer reads on their page"`

	MailCustomer string `json:"mail_customer,omitempty" enum:"yes,no" doc:"Whether the customer is mailed; absent if the reason decides"`

	Actor string `json:"actor" doc:"Who asked for it: token:NAME, unix:UID or node:ID"`
	Terms
	Shape       Shape         `json:"shape" enum:"drop,reject,redirect,new_only,ports,public_ports,limit,public_limit,gate,keep_out,keep_out_new,keep_out_ports,allow_only" doc:"What the kind and its modifiers do together"`
	Protects    bool          `json:"protects,omitempty" doc:"It shields the customer from others, as gates and filters do, and does not restrict them"`
	Holder      *Target       `json:"holder,omitempty" doc:"With while_held: the account, or the VM without one, for which the prefix is blocked"`
	State       string        `json:"state" enum:"pending,active,lifted,ended" doc:"lifted: by somebody, also before its start; ended: by itself"`
	Index       uint64        `json:"index" doc:"Log index at which the state last changed"`
	Revision    uint64        `json:"revision" doc:"Log index of the last change; the ETag"`
	CreatedAt   time.Time     `json:"created_at"`
	StartsAt    time.Time     `json:"starts_at,omitzero" doc:"When a scheduled block starts"`
	EndsAt      time.Time     `json:"ends_at,omitzero" doc:"When it ends by itself; absent if it does not"`
	ConfirmBy   time.Time     `json:"confirm_by,omitzero" doc:"It ends at this time unless somebody confirms it before"`
	StartedAt   time.Time     `json:"started_at,omitzero" doc:"When a scheduled block became active"`
	Since       time.Time     `json:"since,omitzero" doc:"When it became active; absent if it never did"`
	LiftedAt    time.Time     `json:"lifted_at,omitzero" doc:"When it was lifted or ended"`
	LiftedBy    string        `json:"lifted_by,omitempty" doc:"Who lifted it; schedule:end, schedule:unconfirmed or schedule:reassigned if it ended by itself"`
	Counters    *Counters     `json:"counters,omitempty"`
	Receipts    []Receipt     `json:"receipts,omitzero" nullable:"false" doc:"Nodes whose kernel has the block in its present state"`
	Unconfirmed []Unconfirmed `json:"unconfirmed,omitzero" nullable:"false" doc:"Nodes that have not confirmed the present state"`
	NotCutOff   []NotCutOff   `json:"not_cut_off,omitempty" nullable:"false" doc:"For an active block: running VMs that it applies to and whose packets may still pass, at most 100. A write that waits is answered with 202 while there are any"`
	// StillBlocked is the reverse of NotCutOff. It is absent in lists.
	StillBlocked []StillBlocked `json:"still_blocked,omitempty" nullable:"false" doc:"For a block that is over: running VMs that it applied to and whose packets are still stopped, at most 100. A write that waits is answered with 202 while one of them has why"`
	Restriction  *Restriction   `json:"restriction,omitempty" doc:"Once the block is over: what is left on its VM, account or address"`
	Warning      string         `json:"warning,omitempty" doc:"In responses to writes: a likely mistake of the caller, for example an account without VMs" example:"account act-1001 covers no VM now; accounts with a similar id: acct-1001"`
	// WarningCode is for programs, which can't read Warning.
	WarningCode WarningCode      `json:"warning_code,omitempty" enum:"account_without_vms,target_gone,cuts_others,key_used,private_prefix,wrong_direction" doc:"The kind of the warning. account_without_vms and target_gone: no VM is cut off now. cuts_others: other VMs are cut off, too. wrong_direction: packets from the address pass. key_used: nothing was blocked, because an earlier block with the same Idempotency-Key is over"`
	TargetGone  bool             `json:"target_gone,omitempty" doc:"The VM no longer exists: its hypervisor no longer has it, or it was forgotten"`
	Forced      bool             `json:"forced,omitempty" doc:"For a block on a list: the list may have more addresses than the settings allow"`
	Paused      bool             `json:"paused,omitempty" doc:"It has been in force, and is pending until it returns at starts_at"`
	UnblockNote string           `json:"unblock_note,omitempty" hide:"viewer" doc:"The note of the last lift or unblock"`
	GraceUntil  time.Time        `json:"grace_until,omitzero" doc:"Until then, neither billing nor a policy can block the target again for this reason"`
	Exceptions  []BlockException `json:"exceptions,omitempty" nullable:"false" doc:"The parts of the target that are not blocked"`
	// EndsOnResale takes the place of Holder for an address that only billing knows.
	EndsOnResale bool      `json:"ends_on_resale,omitempty" doc:"It ends when billing reports that its address was sold to another client"`
	OverriddenAt time.Time `json:"overridden_at,omitzero" doc:"When its grace period or its exceptions last changed, or an unblock was undone"`
	BySupport    bool      `json:"by_support,omitempty" doc:"A filter that the role support has made, and so may change and lift"`
	// Advice is only in answers to writes.
	Advice []Advice `json:"advice,omitempty" nullable:"false" doc:"In responses to writes: what a filter, or a block of ports, does and the caller may not expect"`
	// These five are only in answers to writes.
	FreedVMs    *int         `json:"freed_vms,omitempty" doc:"In the response to a lift or an unblock of a block on all VMs: how many it frees"`
	Unblock     *Unblocking  `json:"unblock,omitempty" doc:"In the response to an unblock: what it does"`
	Reblock     *Reblock     `json:"reblock,omitempty" doc:"In the response to a lift: a program will block the target again"`
	OutlastedBy []OtherBlock `json:"outlasted_by,omitempty" nullable:"false" doc:"In responses to writes: blocks that apply before its start or after its end"`
	CoveredBy   []string     `json:"covered_by,omitempty" nullable:"false" doc:"In a dry run of a new block: ids of permanent blocks on its target that already stop all that it would; at most 10"`
	// Upstream is absent in lists.
	Upstream []UpstreamRoute `json:"upstream,omitempty" nullable:"false" doc:"For a block with upstream: the routes by which routers outside of the fleet discard packets to the target"`
}

// WarningCode names a kind of warning.
type WarningCode string

// The codes of warnings.
const (
	WarnNoVM       WarningCode = "account_without_vms"
	WarnTargetGone WarningCode = "target_gone"
	WarnCutsOthers WarningCode = "cuts_others"
	WarnKeyUsed    WarningCode = "key_used"
	WarnPrivate    WarningCode = "private_prefix"
	WarnWrongWay   WarningCode = "wrong_direction"
)

// NotCutOff is a running VM that a block is on, and whose packets may still pass.
type NotCutOff struct {
	VM   string `json:"vm"`
	Name string `json:"name,omitempty"`
	Node string `json:"node" doc:"Where it runs"`
	Why  string `json:"why" hide:"quotes" doc:"The reason, and what to do about it" example:"its agent does not answer; start it there: systemctl start palisade"`
	// WhyCode is for programs with texts of their own.
	WhyCode WhyCode `json:"why_code,omitempty" enum:"agent_silent,unconfirmed,no_member,unidentified" doc:"The kind of reason that why gives; absent if why is the text of a node"`
}

// WhyCode names a reason why a node possibly does not enforce what the state says.
type WhyCode string

// The codes of such reasons.
const (
	WhyAgentSilent  WhyCode = "agent_silent"
	WhyUnconfirmed  WhyCode = "unconfirmed"
	WhyNoMember     WhyCode = "no_member"
	WhyUnidentified WhyCode = "unidentified"
)

// StillBlocked is a running VM that a block was on, and that is still cut off, or may be, although the block is over.
type StillBlocked struct {
	VM           string      `json:"vm"`
	Name         string      `json:"name,omitempty"`
	Node         string      `json:"node" doc:"Where it runs"`
	By           []BlockedBy `json:"by,omitempty" nullable:"false" doc:"The active blocks that stop its packets"`
	OtherReasons bool        `json:"other_reasons,omitempty" doc:"It is also blocked for reasons that the caller's role may not read"`
	Why          string      `json:"why,omitempty" hide:"quotes" doc:"Why its node may still enforce the block that is over, and what to do" example:"its agent does not answer; start it there: systemctl start palisade"`
	WhyCode      WhyCode     `json:"why_code,omitempty" enum:"agent_silent,unconfirmed,no_member,unidentified" doc:"The kind of reason that why gives; absent if why is the text of a node"`
}

// BlockedBy names a block.
type BlockedBy struct {
	Block  string `json:"block" example:"b17"`
	Reason string `json:"reason" example:"abuse"`

	Protects bool `json:"protects,omitempty" doc:"It shields the customer from others, and does not restrict them"`
}

// NIC is one network interface of a VM as its node reports it.
type NIC struct {
	MAC         string   `json:"mac" hide:"viewer,billing" example:"52:54:00:12:34:56"`
	Tap         string   `json:"tap" doc:"Host side interface on the VM's node, empty if unknown" example:"vnet3"`
	Network     string   `json:"network,omitempty" doc:"Kind of network: bridge, routed, macvtap, openvswitch, openvswitch-userspace, hostdev, vhostuser, vdpa, user or unknown; absent if the node has not reported it" example:"bridge"`
	Enforceable bool     `json:"enforceable" doc:"Whether the VM's node can block this interface; false if the packets do not pass the node's kernel"`
	Addresses   []string `json:"addresses" nullable:"false"`
}

// Device is a device of a VM that can carry traffic past its NICs.
type Device struct {
	Name        string `json:"name" example:"web"`
	Type        string `json:"type" doc:"As the hypervisor calls it" example:"proxy"`
	Listen      string `json:"listen,omitempty" doc:"The ports on the node that a block of the VM covers" example:"tcp:192.0.2.11:8002"`
	Enforceable bool   `json:"enforceable" doc:"Whether a block of the VM or its account stops this traffic"`
	Why         string `json:"why,omitempty" doc:"Why it is not enforceable"`
}

// Sighting is a hint by gossip that a VM is elsewhere than the log says.
type Sighting struct {
	Node  string    `json:"node"`
	Phase string    `json:"phase"`
	Epoch uint64    `json:"epoch"`
	At    time.Time `json:"at"`
}

// VM is a virtual machine.
type VM struct {
	ID               string            `json:"id"`
	Name             string            `json:"name"`
	Kind             string            `json:"kind" doc:"kvm, openvz or netns; empty while only declared"`
	Node             string            `json:"node" doc:"Node it runs or last ran on, empty if never seen"`
	Destination      string            `json:"destination,omitempty" doc:"Node to which it is migrating"`
	Migration        *Migration        `json:"migration,omitempty" doc:"The last migration; absent if there was none"`
	Owner            string            `json:"owner"`
	State            string            `json:"state" enum:"declared,running,migrating,stopped,lost,gone" doc:"lost: its node was retired. gone: its hypervisor no longer has it, and its addresses are free for others"`
	GoneAt           time.Time         `json:"gone_at,omitzero" doc:"Since when it is gone"`
	ArchivedAt       time.Time         `json:"archived_at,omitzero" doc:"Since when it is in the archive of deleted VMs"`
	Life             uint64            `json:"life,omitempty" doc:"Changes when the id goes to another customer's VM. Missing for VMs that were registered before version 0.7"`
	OriginalID       string            `json:"original_id,omitempty" doc:"The id that an archived VM had before another customer's VM got it"`
	OwnerUnconfirmed bool              `json:"owner_unconfirmed,omitempty" doc:"It has the id of an earlier VM, whose blocks and settings apply until an owner or a person decides; see GET /v1/successors"`
	KeptBlocks       []string          `json:"kept_blocks,omitempty" nullable:"false" doc:"Ids of the filters, and of the blocks on its addresses, that it has kept through a change of owner that no person has confirmed; see same_customer and new_customer. Callers with the role billing get none"`
	Absent           bool              `json:"absent,omitempty" doc:"It is gone, but does not count as deleted: it may be shelved or powered off"`
	Epoch            uint64            `json:"epoch"`
	Revision         uint64            `json:"revision" doc:"Log index of the last change; the ETag"`
	NICs             []NIC             `json:"nics" nullable:"false"`
	Devices          []Device          `json:"devices,omitempty" nullable:"false" doc:"Other devices that can carry traffic. That traffic is not counted. Harmless devices are not listed"`
	Addresses        []string          `json:"addresses" nullable:"false" doc:"All addresses: declared, assigned and observed"`
	Declared         []string          `json:"declared" nullable:"false" doc:"Addresses and prefixes declared through the API"`
	Assignments      []AssignedAddress `json:"assignments,omitempty" nullable:"false" doc:"Addresses that a platform has given to it"`
	Overruled        []string          `json:"overruled,omitempty" nullable:"false" doc:"Declared addresses that have no effect, because a platform controls them"`
	Label            string            `json:"label,omitempty" doc:"Its name on the platform. The customer chooses it, so it is never accepted as a target"`
	OwnerLabel       string            `json:"owner_label,omitempty" doc:"The name of its project on the platform"`
	Blocked          bool              `json:"blocked" doc:"At least one active block applies to it, completely or in part"`
	Blocks           []string          `json:"blocks" nullable:"false" doc:"Ids of the active blocks that stop any of its packets: on the VM, on its account, on one of its addresses, or on another VM with one of its addresses"`
	OtherReasons     bool              `json:"other_reasons,omitempty" doc:"It is also blocked for reasons that the caller's role may not read. These blocks are not in blocks, and their effects are not in restriction"`
	Restriction      Restriction       `json:"restriction"`
	Sighting         *Sighting         `json:"sighting,omitempty" doc:"Where it is by gossip, if that is newer than the log"`
	// DoNotBlockUntil is zero if it was not set for the VM itself.
	DoNotBlockUntil time.Time `json:"do_not_block_until,omitzero" doc:"Blocks with the reason unpaid that start before this time are refused"`
	SourceGuard     string    `json:"source_guard" enum:"on,off,inherit,report" doc:"Anti-spoofing: whether it can only use its registered addresses. report: only record what on would drop. inherit: as the fleet's settings say"`
	// GuardedSource is nil in lists and in answers to writes.
	GuardedSource *SourceGuard  `json:"guarded_source,omitempty" doc:"State of the anti-spoofing, if that is on; only in responses about a single VM"`
	SynProxy      *SynProxy     `json:"syn_proxy,omitempty" doc:"The ports on which its node responses connection requests for it; only in responses about a single VM"`
	Details       Details       `json:"details,omitempty" doc:"What features say about it, by the name of the feature; only in responses about a single VM"`
	Warning       string        `json:"warning,omitempty" doc:"Only in the response to a write that replaces, removes or confirms the owner: what that ends"`
	OwnerEffects  []OwnerEffect `json:"owner_effects,omitempty" nullable:"false" doc:"The parts of warning, for programs. Callers with the role billing get none"`

	SharedAddresses []SharedAddress `json:"shared_addresses,omitempty" nullable:"false" doc:"Only in the response to a write: newly declared public addresses that a VM of another or of no account has, too; at most 20"`
}

// SharedAddress is a declared address or network that another VM has, too. A block of either VM may cut off both.
type SharedAddress struct {
	Prefix string `json:"prefix" example:"192.0.2.7"`
	VM     string `json:"vm" doc:"The id of the other VM"`
	Name   string `json:"name,omitempty"`
	Owner  string `json:"owner,omitempty"`
}

// OwnerEffect is something that ends or begins because a VM's owner changes.
type OwnerEffect struct {
	Kind   string  `json:"kind" doc:"What ends: exemption, setting, block, filter or usage. new_block and new_filter begin to apply"`
	ID     string  `json:"id,omitempty" doc:"The id of the exemption or block, or the name of the setting"`
	Effect *Effect `json:"effect,omitempty" doc:"What the filter does"`
}

// Details are the documents that features add to an answer, by the name of the feature. The OpenAPI document has their types.
type Details map[string]json.RawMessage

// SourceGuard is the anti-spoofing for a VM: whether its node makes it use only its own MAC and IP addresses.
type SourceGuard struct {
	Node      string   `json:"node,omitempty" doc:"The node that was asked; absent if the VM runs on none"`
	MACs      bool     `json:"macs" doc:"The node's kernel drops packets that it sends from other MAC addresses than its own"`
	Addresses bool     `json:"addresses" doc:"The node's kernel drops packets that it sends from other IP addresses than its own"`
	Why       string   `json:"why,omitempty" hide:"quotes" doc:"Why one of the two is not in force"`
	Dropped   Counters `json:"dropped" doc:"Packets of the VM that the node dropped for this since its agent started"`
}

// SynProxy says that the node of a VM answers connection requests for it, so that forged ones do not reach it.
type SynProxy struct {
	Node  string `json:"node"`
	Ports []Port `json:"ports" nullable:"false"`
	Why   string `json:"why,omitempty" doc:"Why the node does not answer, so that the requests reach the VM"`
}

// Migration is the last migration of a VM.
type Migration struct {
	Phase     string    `json:"phase" enum:"arming,armed,live,settled,aborted" doc:"arming: announced; the destination's kernel may not have all blocks of the VM yet. armed: the destination's kernel has them, which was checked by reading them back. live: the VM runs at the destination. settled: it has also ended at the source, or the node there has the problem vm_runs_twice. aborted: the VM has not moved"`
	From      string    `json:"from" doc:"Node; empty for a VM that no node has reported before"`
	To        string    `json:"to" doc:"Node"`
	Cold      bool      `json:"cold,omitempty" doc:"The VM did not run when it began"`
	StartedAt time.Time `json:"started_at"`
	ChangedAt time.Time `json:"changed_at" doc:"Since when it is in this phase"`
}

// VMRequest is the body of PUT /v1/vms/{id}. It replaces what is declared of the VM.
type VMRequest struct {
	Name            string    `json:"name,omitempty" maxLength:"255" doc:"Empty keeps the name"`
	Owner           string    `json:"owner,omitempty" maxLength:"255" doc:"Account"`
	Addresses       []string  `json:"addresses,omitempty" nullable:"false" doc:"Addresses and prefixes routed to the VM, at most 1024"`
	DoNotBlockUntil time.Time `json:"do_not_block_until,omitzero" doc:"Blocks with the reason unpaid that start before this time are refused. Only the role admin can change it"`
	SourceGuard     string    `json:"source_guard,omitempty" enum:"on,off,inherit,report" doc:"Anti-spoofing: whether it can only use its registered addresses. report: only record what on would drop. If absent, it stays as it is. Only the role admin can change it"`
	SameCustomer    bool      `json:"same_customer,omitempty" doc:"The new owner is the same customer, so the VM keeps its exemptions and settings"`
	NewCustomer     bool      `json:"new_customer,omitempty" doc:"Confirms that the owner is another customer than the former ones, which ends what is in kept_blocks"`
}

// Node is a peer of the fleet on a virtualization host.
type Node struct {
	ID            string    `json:"id"`
	Name          string    `json:"name"`
	Addresses     []string  `json:"addresses" nullable:"false"`
	Role          string    `json:"role" enum:"leader,voter,follower"`
	Voter         bool      `json:"voter"`
	Leader        bool      `json:"leader"`
	Healthy       bool      `json:"healthy" doc:"It has just answered, and its kernel enforces its state"`
	AppliedIndex  uint64    `json:"applied_index" doc:"Log index of its state when it last answered; 0 if it never did"`
	EnforcedIndex uint64    `json:"enforced_index" doc:"Log index in its kernel when it last answered; 0 if it never did"`
	Version       string    `json:"version"`
	Format        uint32    `json:"format,omitempty" doc:"Highest command format that its build reads"`
	VMs           int       `json:"vms" doc:"Number of VMs that run there, are migrating from or to there, or were last seen there"`
	NeededBy      []string  `json:"needed_by,omitempty" doc:"VMs on other nodes that lose their network if this node stops and no other takes over"`
	Revision      uint64    `json:"revision" doc:"Log index of its last registration; the ETag"`
	LastHeard     time.Time `json:"last_heard,omitzero"`
	Problem       string    `json:"problem,omitempty" hide:"quotes"`
	ClockOffsetMS *float64  `json:"clock_offset_ms,omitempty" doc:"By how many milliseconds its clock is ahead of the voters' clocks; absent while that is not known"`
	RoundTripMS   float64   `json:"round_trip_ms,omitempty" doc:"Round-trip time from the node that answers, in milliseconds; absent for that node, and without contact"`
	IDScopes      []IDScope `json:"id_scopes,omitempty" nullable:"false" doc:"For each of its drivers that makes ids of VMs from numbers"`

	NeededForQuorum bool `json:"needed_for_quorum,omitempty" doc:"It votes, and the other voters that answer and are not drained are no majority. Not in events"`
	Membership
}

// IDScope says where the VM numbers of a node are unique.
type IDScope struct {
	Driver string `json:"driver"`
	Prefix string `json:"prefix" doc:"Precedes the number in a VM's id"`
	Scope  string `json:"scope,omitempty" doc:"The same on all nodes of one cluster; missing if the driver can't tell"`
}

// Guard is a prefix or a VM that can never be blocked.
type Guard struct {
	Prefix   string `json:"prefix,omitempty"`
	VM       string `json:"vm,omitempty" doc:"VM id"`
	Note     string `json:"note" hide:"viewer,billing"`
	Actor    string `json:"actor"`
	Revision uint64 `json:"revision"`
	Why      string `json:"why,omitempty" hide:"quotes" doc:"With all=true: why it can't be blocked"`
	Removed  bool   `json:"removed,omitempty" doc:"Only in the response to a retry: the protection that the first request added was removed since"`
}

// GuardRequest is the body of POST /v1/guards: exactly one of Prefix and VM is set.
type GuardRequest struct {
	Prefix string `json:"prefix,omitempty" maxLength:"64" doc:"IPv4 or IPv6 address or CIDR without host bits"`
	VM     string `json:"vm,omitempty" maxLength:"255" doc:"VM id, or a name that only one VM has"`
	Note   string `json:"note,omitempty" maxLength:"4096"`
}

// Counts are sizes of the state.
type Counts struct {
	Nodes         int `json:"nodes"`
	Alive         int `json:"alive" doc:"Members alive by gossip or by recent direct contact"`
	VMs           int `json:"vms"`
	LostVMs       int `json:"lost_vms" doc:"VMs that were last seen on a node that was retired since"`
	Blocks        int `json:"blocks" doc:"Blocks in any state, including those that are over and still stored"`
	ActiveBlocks  int `json:"active_blocks"`
	PendingBlocks int `json:"pending_blocks" doc:"Blocks that start later"`
	Guards        int `json:"guards" doc:"Prefixes and VMs that people have protected against blocks"`

	VMsArchived       int `json:"vms_archived,omitempty" doc:"Deleted VMs. They are not in vms, and their blocks are not in active_blocks and pending_blocks"`
	VMsGoneExpiring   int `json:"vms_gone_expiring,omitempty" doc:"Always absent: gone VMs keep their settings in the archive"`
	VMsGoneKept       int `json:"vms_gone_kept,omitempty" doc:"Gone VMs whose settings are kept for their return"`
	VMsWithoutAddress int `json:"vms_without_address,omitempty" doc:"VMs without a known address, except those that are gone"`
	VMsWithoutOwner   int `json:"vms_without_owner,omitempty" doc:"VMs without an owner, except those that are gone"`

	ActiveBans  int `json:"active_bans,omitempty" doc:"How many of active_blocks are bans"`
	PendingBans int `json:"pending_bans,omitempty" doc:"How many of pending_blocks are bans"`
}

// Status is the status of this node, and of the fleet as the node sees it.
type Status struct {
	Node              string        `json:"node"`
	Leader            string        `json:"leader" doc:"Empty if none is known"`
	Quorum            bool          `json:"quorum"`
	Term              uint64        `json:"term"`
	Index             uint64        `json:"index" doc:"Log index of this node's state"`
	CommitIndex       uint64        `json:"commit_index" doc:"Committed log index. It can be higher than index even if the state has everything (caught_up), because an idle leader writes entries that change nothing"`
	EnforcedIndex     uint64        `json:"enforced_index" doc:"Lowest log index in the kernel of any node that has answered"`
	NodeEnforcedIndex uint64        `json:"node_enforced_index" doc:"Log index in this node's kernel"`
	StateHash         string        `json:"state_hash" doc:"Equal on every node at the same index"`
	AgeMS             int64         `json:"age_ms" doc:"Greatest possible age of this state in milliseconds; -1 if the node has had no contact with a leader since it started"`
	CaughtUp          bool          `json:"caught_up"`
	Version           string        `json:"version"`
	Upgrade           *Upgrade      `json:"upgrade,omitempty" doc:"State of an upgrade that is not final; absent if there is none"`
	Counts            Counts        `json:"counts"`
	NeededBy          []string      `json:"needed_by,omitempty" doc:"VMs on other nodes that lose their network if this node stops and no other takes over"`
	Problems          []NodeProblem `json:"problems" nullable:"false" doc:"Problems that nodes report, and nodes that did not answer; the critical ones first"`
}

// Incident is something that happened on a node, reported by the node itself.
type Incident struct {
	Node     string    `json:"node"`
	Code     string    `json:"code" doc:"Code of the problem, see docs/problems.md" example:"kernel_drift"`
	Severity string    `json:"severity" enum:"critical,warning"`
	Text     string    `json:"text" hide:"quotes" doc:"What happened"`
	At       time.Time `json:"at" doc:"When, by the node's clock"`
	LastedMS float64   `json:"lasted_ms" doc:"Milliseconds from the detection to the repair; 0 if it was not repaired"`
	Times    uint64    `json:"times" doc:"How often it happened since the last report"`
}

// NodeProblem is a problem that a node has now.
type NodeProblem struct {
	Node     string    `json:"node"`
	Code     string    `json:"code" example:"clock_offset" doc:"Stable code, see docs/problems.md"`
	Severity string    `json:"severity" enum:"critical,warning"`
	Since    time.Time `json:"since,omitzero" doc:"By the clock of the node that noticed it"`
	Text     string    `json:"text" hide:"quotes" doc:"What is wrong, and what to do"`
}

// ProblemSilent is the code of the problem that a node did not answer.
const ProblemSilent = "node_silent"

// Page is one page of a list.
type Page[T any] struct {
	Items []T     `json:"items" nullable:"false"`
	Next  *string `json:"next" doc:"Cursor of the next page, null on the last"`
}

// CountedPage is one page of a list that says how long the list is.
type CountedPage[T any] struct {
	Page[T]
	Total int `json:"total" doc:"How many there are on all pages together"`
}

// EventReset is the type of the event that tells a client to read everything again: the server no longer has all events since the last one
// that the client got.
const EventReset = "reset"

// Object names an object of a feature. The routes of that feature return its content.
type Object struct {
	Kind     string `json:"kind" example:"incident"`
	ID       string `json:"id"`
	Revision uint64 `json:"revision"`
}

// Event is one change, as the events stream sends it. The first word of Type says which of the objects is set; a reset has none.
type Event struct {
	Index uint64    `json:"index"`
	At    time.Time `json:"at"`
	Type  string    `json:"type" example:"block.added"`
	Actor string    `json:"actor"`
	Block *Block    `json:"block,omitempty"`
	VM    *VM       `json:"vm,omitempty"`
	Node  *Node     `json:"node,omitempty"`
	Guard *Guard    `json:"guard,omitempty"`

	Incident *Incident `json:"incident,omitempty"`
	Object   *Object   `json:"object,omitempty"`
	Account  *Account  `json:"account,omitempty"`
	Settings *Settings `json:"settings,omitempty"`
	List     *List     `json:"list,omitempty"`

	Exemption *Exemption `json:"exemption,omitempty"`
	// These are sent to admins and auditors only.
	Token   *Token   `json:"token,omitempty"`
	User    *User    `json:"user,omitempty"`
	Session *Session `json:"session,omitempty"`

	Fleet     *Fleet     `json:"fleet,omitempty"`
	JoinToken *JoinToken `json:"join_token,omitempty"`

	OutsideBan bool `json:"outside_ban,omitempty" hide:"billing" doc:"The block is a ban, and has no address of a VM"`
}
