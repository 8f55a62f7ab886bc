package wire

import (
	"encoding/json"
	"time"
)

// Kinds lists the kinds of blocks for the command line. The enum tags in this package repeat it.
const Kinds = "drop, reject, limit, ports, redirect, gate"

// BlockRequest is the body of POST /v1/blocks.
type BlockRequest struct {
	Target     Target `json:"target" doc:"Exactly one of vm, prefix, account, list, all_vms, to_vm and to_account"`
	Kind       string `json:"kind,omitempty" enum:"drop,reject,limit,ports,redirect,gate" doc:"drop if empty"`
	Direction  string `json:"direction,omitempty" enum:"both,in,out" doc:"Seen from the target; both if empty, out with new_only on a list, and in for a filter"`
	Rate       *Rate  `json:"rate,omitempty" doc:"For kind limit: the rate that passes in each direction. For kind gate: packets of new connections; if it is empty, the rate follows the VM's load, from 100 per second"`
	Ports      []Port `json:"ports,omitempty" nullable:"false" minItems:"1" maxItems:"16" doc:"For kind ports: the ports that are closed. Short forms are \"tcp/25\", \"udp/1000-2000\" and \"icmp\""`
	RedirectTo string `json:"redirect_to,omitempty" maxLength:"64" doc:"For kind redirect: the HTTP server that answers visitors; empty: the node itself" example:"192.0.2.1:80"`
	Reason     string `json:"reason,omitempty" maxLength:"64" doc:"Why, for machines; \"manual\" if empty. Blocks with different reasons are lifted independently of each other" example:"unpaid"`
	Note       string `json:"note,omitempty" maxLength:"4096" doc:"Why, for the staff"`
	PublicNote string `json:"public_note,omitempty" maxLength:"4096" doc:"Why, and what to do, for the customer page"`

	StartsAt time.Time `json:"starts_at,omitzero" doc:"When it starts; at once if absent or not in the future"`
	EndsAt   time.Time `json:"ends_at,omitzero" doc:"When it ends by itself"`
	Duration string    `json:"duration,omitempty" minLength:"1" maxLength:"32" doc:"Instead of ends_at: how long after its start it ends" example:"72h"`
	// ConfirmWithin and Force are the two ways to block more than the settings allow. Only admins can exceed the limit of VMs.
	ConfirmWithin string `json:"confirm_within,omitempty" minLength:"1" maxLength:"32" doc:"It ends by itself this long after its start, unless somebody confirms it before" example:"10m"`
	Force         bool   `json:"force,omitempty" doc:"Allows a block that is wider than the settings allow, or that cuts off an administrator; needs the role admin"`

	PublicOnly bool `json:"public_only,omitempty" doc:"For kinds ports and limit on a VM, an account or all VMs: spare traffic between private addresses, multicast and link-local traffic"`

	NewOnly bool `json:"new_only,omitempty" doc:"For a list, or with from: these addresses can't connect to your VMs, but your VMs can still connect to them. For a list, the direction must be out or empty"`

	From       *Peers `json:"from,omitempty" doc:"For the kinds drop and ports on to_vm, to_account or all_vms: only packets from these senders are dropped"`
	ExceptFrom *Peers `json:"except_from,omitempty" doc:"For the kind ports on to_vm or to_account: the ports are closed for all but these senders"`

	WhileHeld bool `json:"while_held,omitempty" doc:"For a prefix that one customer has: the block ends when it goes to another customer. If it is missing, that holds for a customer's address, unless the reason is legal or only billing tells who has the address"`
	// KeepOnAddress sends while_held as false, so that the block also applies to later holders of the address.
	KeepOnAddress bool `json:"-"`

	MailCustomer string `json:"mail_customer,omitempty" enum:"yes,no" doc:"Whether the customer is mailed, if mails to customers are on. By default yes, except for the reasons unpaid and legal"`

	Upstream bool `json:"upstream,omitempty" doc:"Routers outside of the fleet discard packets to the target, too; see docs/guides/upstream.md. Needs the role operator"`
}

// Terms say what a block does to the packets of its target.
type Terms struct {
	Kind       string `json:"kind" enum:"drop,reject,limit,ports,redirect,gate" example:"drop"`
	Direction  string `json:"direction" enum:"both,in,out" example:"both" doc:"Seen from the target"`
	Rate       *Rate  `json:"rate,omitempty" doc:"Of kinds limit and gate"`
	Ports      []Port `json:"ports,omitempty" nullable:"false" doc:"Of kind ports"`
	RedirectTo string `json:"redirect_to,omitempty" doc:"For kind redirect: the HTTP server that answers visitors; absent: the node itself"`
	PublicOnly bool   `json:"public_only,omitempty" doc:"Of kinds ports and limit: private traffic is spared"`
	NewOnly    bool   `json:"new_only,omitempty" doc:"Of a block on a list, or with from: these addresses are kept out, but VMs can connect to them"`
	From       *Peers `json:"from,omitempty" doc:"Only packets from these senders are dropped, on their way to a VM"`
	ExceptFrom *Peers `json:"except_from,omitempty" doc:"Of kind ports: the ports are closed for all but these senders"`
}

// SetTerms asks for a block with the terms of an existing one. A request does not embed Terms, because its fields are optional and have
// limits, which the OpenAPI document takes from their tags.
func (r *BlockRequest) SetTerms(t Terms) {
	r.Kind, r.Direction, r.Rate, r.Ports, r.RedirectTo = t.Kind, t.Direction, t.Rate, t.Ports, t.RedirectTo
	r.PublicOnly, r.NewOnly, r.From, r.ExceptFrom = t.PublicOnly, t.NewOnly, t.From, t.ExceptFrom
}

// UpstreamRoute is a route by which a router outside of the fleet discards packets.
type UpstreamRoute struct {
	Route string    `json:"route" doc:"The address and, if not everything is discarded, the protocol and ports" example:"203.0.113.7/32 udp/53"`
	Node  string    `json:"node,omitempty" doc:"The node that announces it; absent if none does"`
	Peer  string    `json:"peer,omitempty" doc:"Address of the router"`
	At    time.Time `json:"at,omitzero" doc:"Since when the router has the route; absent if it has not confirmed it"`
	Why   string    `json:"why,omitempty" doc:"Why the router does not have it"`
}

// OfKind is the query parameter that selects blocks by their kind.
type OfKind struct {
	Kind string `query:"kind" enum:"drop,reject,limit,ports,redirect,gate"`
}

// BlockPatch is the body of PATCH /v1/blocks/{id}, a JSON merge patch (RFC 7396): what is absent stays.
type BlockPatch struct {
	StartsAt   Optional[time.Time] `json:"starts_at,omitzero" doc:"Only for a pending block; null or a past time: start now"`
	EndsAt     Optional[time.Time] `json:"ends_at,omitzero" doc:"null: it does not end by itself; a past time: end now"`
	Note       Optional[string]    `json:"note,omitzero" maxLength:"4096" doc:"null clears it"`
	PublicNote Optional[string]    `json:"public_note,omitzero" maxLength:"4096" doc:"null clears it"`
	Confirm    bool                `json:"confirm,omitempty" doc:"true: confirm the block, so that it stays"`

	// The next four are only for a filter of a VM or an account. Ports is a pointer, because an empty list differs from none.
	From       *Peers  `json:"from,omitempty" doc:"For a filter with from: replaces all its senders"`
	ExceptFrom *Peers  `json:"except_from,omitempty" doc:"For a filter with except_from: replaces all its senders"`
	Ports      *[]Port `json:"ports,omitempty" nullable:"false" maxItems:"16" doc:"For a filter: replaces all its ports. Empty, for a filter with from: all packets"`
	Force      bool    `json:"force,omitempty" doc:"Allows new senders or ports that shut out a sender whom another filter allows; needs the role admin"`
}

// Optional is a field of a merge patch: absent, null (the zero Value), or a value.
type Optional[T comparable] struct {
	Set   bool
	Value T
}

// Given is a field with a value.
func Given[T comparable](v T) Optional[T] { return Optional[T]{Set: true, Value: v} }

// IsZero reports whether the field is absent.
func (o Optional[T]) IsZero() bool { return !o.Set }

// MarshalJSON implements json.Marshaler.
func (o Optional[T]) MarshalJSON() ([]byte, error) {
	var zero T
	if o.Value == zero {
		return []byte("null"), nil
	}
	return json.Marshal(o.Value)
}

// UnmarshalJSON implements json.Unmarshaler.
func (o *Optional[T]) UnmarshalJSON(b []byte) error {
	*o = Optional[T]{Set: true}
	return json.Unmarshal(b, &o.Value) // null leaves it zero
}

// HeaderFrom is the header with the address from which a user is logged in to the node. Clients send it on the Unix socket.
const HeaderFrom = "Palisade-From"

// HeaderOverridden is a header of the response to a write with force or confirm_within. Each of its values is a reason for which the write
// would have been refused otherwise.
const HeaderOverridden = "Palisade-Overridden"

// What happens to a block when it is due.
const (
	DueStart       = "start"
	DueEnd         = "end"
	DueUnconfirmed = "unconfirmed" // it ends because nobody confirmed it
)

// Due is one entry of the schedule.
type Due struct {
	At    time.Time `json:"at"`
	What  string    `json:"what" enum:"start,end,unconfirmed" doc:"unconfirmed: it ends unless somebody confirms it before"`
	Block Block     `json:"block"`
	Only  *Target   `json:"only,omitempty" doc:"The block starts only for this VM, account or prefix, whose exemption ends"`

	OnlyName  string     `json:"only_name,omitempty" doc:"Name of that VM, if it has one"`
	Exemption *Exemption `json:"exemption,omitempty" doc:"With only: the exemption that ends. To move the time, change it and not the block"`
}

// Receipts say where the present state of a block is in force.
type Receipts struct {
	Index         uint64         `json:"index" doc:"Log index that a node must have in its kernel"`
	Complete      bool           `json:"complete" doc:"Every live node confirmed it, no VM is in not_cut_off, and none in still_blocked has why"`
	Receipts      []Receipt      `json:"receipts" nullable:"false"`
	Unconfirmed   []Unconfirmed  `json:"unconfirmed" nullable:"false"`
	NotCutOff     []NotCutOff    `json:"not_cut_off,omitempty" nullable:"false" doc:"Running VMs that it applies to and whose packets may still pass"`
	StillBlocked  []StillBlocked `json:"still_blocked,omitempty" nullable:"false" doc:"Running VMs that it applied to and that are still cut off, or may be"`
	Restriction   *Restriction   `json:"restriction,omitempty" doc:"Once the block is over: what is left on its VM, account or address"`
	EnforcedIndex uint64         `json:"enforced_index" doc:"Lowest log index in the kernel of any node that has answered"`
}

// BulkOp is one element of POST /v1/blocks/bulk; exactly one field is set. A BlockRequest without a BulkOp around it
// is an add.
type BulkOp struct {
	Add   *BlockRequest `json:"add,omitempty"`
	Lift  *BulkLift     `json:"lift,omitempty"`
	Patch *BulkPatch    `json:"patch,omitempty"`
}

// BulkLift lifts one block by its id, or the blocks of one reason on one target.
type BulkLift struct {
	ID       string  `json:"id,omitempty" maxLength:"64"`
	Revision uint64  `json:"revision,omitempty" doc:"With id: only if the block is at this revision"`
	Target   *Target `json:"target,omitempty"`
	Reason   string  `json:"reason,omitempty" maxLength:"64" doc:"With target"`
	Actor    string  `json:"actor,omitempty" minLength:"1" maxLength:"255" doc:"With target: only blocks that this caller asked for; me stands for the caller itself. Not with atomic=true" example:"token:billing"`
	Note     string  `json:"note,omitempty" maxLength:"1024" doc:"Why, for the staff. With atomic=true only for a lift by id"`
}

// BulkPatch changes one block.
type BulkPatch struct {
	ID       string `json:"id" maxLength:"64"`
	Revision uint64 `json:"revision,omitempty" doc:"Only if the block is at this revision"`
	BlockPatch
}

// Outcome is what one write did or would do: an HTTP status and at most one of the other fields.
type Outcome struct {
	Status   int       `json:"status" doc:"HTTP status of the same request made alone"`
	Problem  *Problem  `json:"problem,omitempty"`
	Block    *Block    `json:"block,omitempty"`
	Blocks   []Block   `json:"blocks,omitempty" nullable:"false" doc:"Of a lift by reason"`
	VM       *VM       `json:"vm,omitempty"`
	Guard    *Guard    `json:"guard,omitempty"`
	Account  *Account  `json:"account,omitempty"`
	Settings *Settings `json:"settings,omitempty"`
	List     *List     `json:"list,omitempty"`

	Exemption *ExemptionResult `json:"exemption,omitempty"`
	Bans      *LiftedBans      `json:"bans,omitempty"`
}

// BulkResult is the answer to one element of a bulk request, in the order of the request.
type BulkResult struct {
	Index  int     `json:"index" doc:"Of the element, from 0; empty lines do not count"`
	Line   int     `json:"line" doc:"Of the body, from 1"`
	Impact *Impact `json:"impact,omitempty" doc:"With dry_run=true, of an add"`
	Outcome
}

// Preview is the answer to a write with dry_run=true.
type Preview struct {
	Would  Outcome `json:"would" doc:"What the write would answer now"`
	Impact *Impact `json:"impact,omitempty" doc:"What its target covers; absent if it has none"`
}

// Impact is what a target covers.
type Impact struct {
	VMs       []string         `json:"vms" nullable:"false" doc:"Ids, at most 1000"`
	Names     []string         `json:"names,omitempty" nullable:"false" doc:"Names of these VMs, in the same order; the id if a VM has no name"`
	CountVMs  int              `json:"count_vms"`
	Nodes     []string         `json:"nodes" nullable:"false" doc:"Where those VMs are"`
	Addresses uint64           `json:"addresses" doc:"Of a prefix; IPv6 counts in /64 networks"`
	Guards    []Guarded        `json:"guards" nullable:"false" doc:"Protected prefixes that prevent the block, or that it leaves out"`
	Overlaps  []Block          `json:"overlaps" nullable:"false" doc:"Blocks that already apply to a part of the target"`
	Services  []AccountService `json:"services,omitempty" doc:"What the account has besides VMs. Blocks that cut off stop them; limit, ports and gate do not"`
	// ChangedHands is only in dry runs of new blocks.
	ChangedHands []Tenancy `json:"changed_hands,omitempty" nullable:"false" doc:"Earlier owners of the VM or address, if it changed hands in the last week: a report of abuse may be about them"`
	Holder       *Target   `json:"holder,omitempty" doc:"The account or VM to which while_held would bind a block on the prefix; absent if that is not possible"`
}

// Guarded is a prefix that can't be blocked.
type Guarded struct {
	Prefix string `json:"prefix"`
	Why    string `json:"why" hide:"quotes"`
}
