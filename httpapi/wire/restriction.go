package wire

import (
	"strings"
	"time"
)

// Verdict is the answer to the question whether a VM, an account or an address is cut off.
type Verdict string

// The verdicts.
const (
	VerdictOnline     Verdict = "online"
	VerdictStopped    Verdict = "stopped"
	VerdictPlanned    Verdict = "planned"
	VerdictRestricted Verdict = "restricted"
	VerdictCutOff     Verdict = "cut_off"
	VerdictUncertain  Verdict = "uncertain"
	// VerdictNotEnforced means that the target would be restricted, but its node is in watch-only mode or is bypassed.
	VerdictNotEnforced Verdict = "not_enforced"
)

// Restriction says how much of the traffic of a VM, an account or an address is stopped, and by which blocks.
type Restriction struct {
	Level string   `json:"level" enum:"none,partial,full" doc:"none: everything passes. partial: some ports, one direction, a rate, or some of its addresses. full: the VM is cut off"`
	What  []string `json:"what" nullable:"false" doc:"For a partial restriction: what is stopped, for people" example:"mail out closed"`
	// Effects and What have the same order: each text describes one effect.
	Effects []Effect `json:"effects" nullable:"false" doc:"The same as what, for programs and other languages"`
	// OnlyProtects leaves Level and Verdict as they are, because some packets are stopped.
	OnlyProtects bool `json:"only_protects,omitempty" doc:"All blocks in by protect it, as a gate does, and none restricts it"`
	// NotInForce is empty if the VM's node has confirmed the blocks.
	NotInForce string `json:"not_in_force,omitempty" hide:"quotes" doc:"Why the VM's node may not enforce this yet, so that most of its packets may still pass"`
	// NotLifted is empty if the VM's node has applied all lifts, or may have done so.
	NotLifted string `json:"not_lifted,omitempty" hide:"quotes" doc:"Why the VM's node may still enforce a block that is over, so that the VM may be more restricted than level says"`
	// WhyCode belongs to NotLifted or, if that is empty, to NotInForce.
	WhyCode WhyCode `json:"why_code,omitempty" enum:"agent_silent,unconfirmed,no_member,unidentified" doc:"The kind of reason in not_lifted or, if that is absent, in not_in_force; absent if the reason is the text of a node"`

	Verdict Verdict `json:"verdict" enum:"online,stopped,planned,restricted,cut_off,uncertain,not_enforced" doc:"online: nothing blocks it. stopped: nothing blocks it, and it does not run. planned: a block starts later. restricted: see what. cut_off: nothing passes. uncertain: its node may not do what level says. not_enforced: it would be as level says, but its node only watches or is bypassed"`
	// By and Planned have at most 20 blocks each, and only those that the caller may read.
	By      []BlockedBy `json:"by,omitempty" nullable:"false" doc:"The active blocks that apply to it; at most 20"`
	Planned []BlockedBy `json:"planned,omitempty" nullable:"false" doc:"The blocks that start later, or return when an exemption ends, the earliest first; at most 20"`
	Starts  time.Time   `json:"starts,omitzero" doc:"When the first planned block starts"`
	Node    string      `json:"node,omitempty" doc:"If it is uncertain: because of which node"`

	KeptOutBy []KeptOut `json:"kept_out_by,omitempty" nullable:"false" doc:"For an address, and for a VM in GET /v1/explain: the filters that name it, and drop its packets to other VMs; at most 20. They make the level of an address partial"`

	Details *RestrictionDetails `json:"details,omitempty" doc:"Only from GET /v1/restriction and GET /v1/explain"`
}

// KeptOut is a filter that keeps an address away from some VMs.
type KeptOut struct {
	Block  string `json:"block" example:"b7"`
	Reason string `json:"reason"`
	Target Target `json:"target" doc:"to_vm, to_account or all_vms"`
	VMName string `json:"vm_name,omitempty" doc:"Name of the target VM, if it has one"`
	Effect Effect `json:"effect"`
	What   string `json:"what" doc:"For people" example:"filter b7 of VM web: no packets from 203.0.113.7"`
}

// Text says the verdict in English, for example "restricted by b7: mail out closed".
func (r *Restriction) Text() string {
	if r.Details != nil {
		return r.detailedText()
	}
	ids := func(blocks []BlockedBy) string {
		var all []string
		for _, b := range blocks {
			all = append(all, b.Block)
		}
		return strings.Join(all, ", ")
	}
	by := ""
	if len(r.By) > 0 {
		by = " by " + ids(r.By)
	}
	state := "not blocked"
	switch {
	case r.Level == "full":
		state = "cut off" + by
	case r.Level == "partial" && r.OnlyProtects:
		state = "protected" + by + ": " + strings.Join(r.What, ", ")
	case r.Level == "partial":
		state = strings.TrimSuffix("restricted"+by+": "+strings.Join(r.What, ", "), ": ")
	case r.Verdict == VerdictOnline || r.Verdict == VerdictPlanned:
		state = "online"
	}
	if len(r.Planned) > 0 { // they may restrict or protect
		state += "; " + ids(r.Planned) + " will apply from " + r.Starts.Local().Format("2006-01-02 15:04:05Z07:00")
	}
	if r.Verdict == VerdictNotEnforced {
		return "would be " + state
	}
	if r.Verdict == VerdictUncertain {
		return "meant to be " + state + "; not certain because of " + r.Node
	}
	return state
}

// Effect says which part of a VM's traffic one block stops.
type Effect struct {
	Shape      Shape  `json:"shape" enum:"drop,reject,redirect,new_only,ports,public_ports,limit,public_limit,gate,keep_out,keep_out_new,keep_out_ports,allow_only" doc:"What the kind and its modifiers do together"`
	Protects   bool   `json:"protects,omitempty" doc:"The block shields the customer from others, and does not restrict them"`
	Kind       string `json:"kind" enum:"drop,reject,limit,ports,redirect,gate" doc:"What is stopped. limit: everything above the rate. ports: only these ports. gate: new connections above the rate. Others: everything"`
	Direction  string `json:"direction" enum:"both,in,out"`
	Ports      []Port `json:"ports,omitempty" nullable:"false" doc:"Of kind ports"`
	Rate       *Rate  `json:"rate,omitempty" doc:"Of kinds limit and gate"`
	PublicOnly bool   `json:"public_only,omitempty" doc:"Of kinds ports and limit: private traffic is spared"`
	NewOnly    bool   `json:"new_only,omitempty" doc:"Of kind drop: the addresses are kept out, but VMs can connect to them"`
	From       *Peers `json:"from,omitempty" doc:"Only packets from these senders are stopped"`
	ExceptFrom *Peers `json:"except_from,omitempty" doc:"Packets from these senders pass"`
	// Family and Addresses are both empty if the block applies to all of the VM's traffic.
	Family        string   `json:"family,omitempty" enum:"ipv4,ipv6" doc:"The block applies to all addresses that the VM has in this family, and to no others"`
	Addresses     []string `json:"addresses,omitempty" nullable:"false" doc:"The block applies only to these addresses of the VM; at most three are listed"`
	MoreAddresses int      `json:"more_addresses,omitempty" doc:"Number of further addresses that the block applies to"`
}
