package wire

import "time"

// TrafficDays has the invoice lines of a VM or an account, broken down by day and by VM.
type TrafficDays struct {
	Counting bool          `json:"counting" doc:"Nodes count public traffic now. See /v1/traffic-counting"`
	Lines    []TrafficLine `json:"lines" nullable:"false" doc:"In the order of the invoice"`
}

// TrafficAmount is public traffic in bytes, seen from the VM.
type TrafficAmount struct {
	In        uint64 `json:"bytes_in"`
	Out       uint64 `json:"bytes_out"`
	WaivedIn  uint64 `json:"waived_in" doc:"Bytes that are not billed, such as those of attacks. They are not part of bytes_in"`
	WaivedOut uint64 `json:"waived_out"`
	Used      uint64 `json:"used" doc:"The bytes that count. Under the terms larger, those of the direction that is larger in the whole line"`
}

// TrafficLine is a line of the invoice with its parts. If it has Days, each of its amounts equals Days + OtherVMs + Undated - Late, and
// VMs add up to the same as Days.
type TrafficLine struct {
	Account       string    `json:"account,omitempty"`
	VM            string    `json:"vm,omitempty" doc:"If it has a quota of its own, or had no owner. Otherwise the line is for VMs of the account together"`
	Name          string    `json:"name,omitempty" doc:"Of the VM"`
	AlsoInAccount bool      `json:"also_in_account,omitempty" doc:"The account has a quota too, so its line has the same traffic again"`
	Start         time.Time `json:"start"`
	End           time.Time `json:"end"`
	Zone          string    `json:"zone" example:"Europe/Berlin" doc:"Of the days: that of the quota, or UTC"`
	Counts        string    `json:"counts" enum:"out,in,both,larger"`
	Allowance     uint64    `json:"allowance" doc:"Bytes; 0 without a quota"`
	Added         uint64    `json:"added" doc:"Bytes that were bought in the period"`
	Excess        uint64    `json:"excess"`
	TrafficAmount
	Statement   uint64   `json:"statement,omitempty" doc:"The number of its statement, once it is closed"`
	CorrectedBy []uint64 `json:"corrected_by,omitempty" nullable:"false" doc:"Later statements, for data that came after it was closed"`

	Days     []TrafficDay   `json:"days,omitempty" nullable:"false" doc:"Each day so far. Each amount of the line is days + other_vms + undated - late. Of an account's lines with a vm, only the 20 largest have days and vms"`
	VMs      []TrafficShare `json:"vms,omitempty" nullable:"false" doc:"The same traffic as days, the VM with the most first"`
	OtherVMs TrafficAmount  `json:"other_vms,omitzero" doc:"If one VM was asked for, the traffic of the line's other VMs"`
	Undated  TrafficAmount  `json:"undated,omitzero" doc:"Billed traffic whose days are not known: its files are lost or too old, or its node has an older version"`
	Late     TrafficAmount  `json:"late,omitzero" doc:"Traffic that was reported after the statement was closed. A correction bills it"`

	Gaps       []CountingGap `json:"gaps,omitempty" nullable:"false" doc:"When traffic may be missing from the days"`
	Incomplete []string      `json:"incomplete" nullable:"false" hide:"quotes" doc:"Why traffic of the line may be missing; empty if none is"`
}

// TrafficDay is the traffic of one day.
type TrafficDay struct {
	Day string `json:"day" example:"2026-01-31"`
	TrafficAmount
	Gap bool `json:"gap,omitempty" doc:"Some of the day's traffic may be missing"`
}

// TrafficShare is the traffic of one VM in a line.
type TrafficShare struct {
	VM   string `json:"vm"`
	Name string `json:"name,omitempty" doc:"The last one that it had under the line's account"`
	TrafficAmount
}

// CountingGap is a time in which traffic may not have been counted.
type CountingGap struct {
	Start time.Time `json:"start"`
	End   time.Time `json:"end"`
	Why   string    `json:"why" hide:"quotes"`
}
