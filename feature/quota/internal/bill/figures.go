// Package bill has the figures of an invoice line. Statements store them, so a field can never change its meaning.
package bill

import (
	"slices"
	"time"

	"github.com/palisade/palisade/internal/state/objects/shared"
)

// Figures is what an invoice line and its statement have in common.
type Figures struct {
	Account       string    `json:"account,omitempty"`
	VM            string    `json:"vm,omitempty" doc:"If it has a quota of its own, or had no owner. Otherwise the line is for VMs of the account together"`
	Name          string    `json:"name,omitempty" doc:"Of the VM"`
	AlsoInAccount bool      `json:"also_in_account,omitempty" doc:"The account has a quota too, so its line has the same traffic again"`
	Start         time.Time `json:"start" doc:"Of the quota's period; without a quota, of the month by UTC"`
	End           time.Time `json:"end"`
	Counts        string    `json:"counts" enum:"out,in,both,larger"`
	Allowance     uint64    `json:"allowance" doc:"Bytes, by the terms at the end of the period; 0 without a quota"`
	Added         uint64    `json:"added" doc:"Bytes that were bought in the period"`
	Used          uint64    `json:"used" doc:"The bytes that count"`
	Excess        uint64    `json:"excess" doc:"Used beyond allowance and added; 0 without a quota"`
	In            uint64    `json:"bytes_in"`
	Out           uint64    `json:"bytes_out"`
	AlsoIn        uint64    `json:"also_in_account_in,omitempty" doc:"The part of bytes_in that is on the account's lines, too"`
	AlsoOut       uint64    `json:"also_in_account_out,omitempty"`
	WaivedIn      uint64    `json:"waived_in" doc:"Bytes that are not billed, such as those of attacks. They are not part of bytes_in"`
	WaivedOut     uint64    `json:"waived_out"`
	In95          *uint64   `json:"p95_in,omitempty" doc:"95th percentile of the five-minute rates so far, in bit/s. Missing if rates are missing"`
	Out95         *uint64   `json:"p95_out,omitempty"`
	Incomplete    []string  `json:"incomplete" nullable:"false" hide:"quotes" doc:"Why traffic may be missing; empty if none is"`
	Percentiles

	Gaps      []TrafficGap      `json:"gaps,omitempty" nullable:"false" doc:"When traffic may be missing"`
	Service   []Interval        `json:"service,omitempty" nullable:"false" doc:"When the account had a VM of this line; missing if that is not known"`
	Purchases []shared.Addition `json:"purchases,omitempty" nullable:"false" doc:"What added consists of"`
}

// Percentiles are the 95th percentiles that contracts use besides those of each direction over the whole period.
type Percentiles struct {
	Total95        *uint64 `json:"p95_total,omitempty" doc:"95th percentile of in + out, added sample by sample, in bit/s"`
	ServiceIn95    *uint64 `json:"p95_service_in,omitempty" doc:"Like p95_in, but only over the time in which the customer had a VM of this line"`
	ServiceOut95   *uint64 `json:"p95_service_out,omitempty"`
	ServiceTotal95 *uint64 `json:"p95_service_total,omitempty"`
}

// SameAmounts reports whether two versions of a line bill the same.
func (l *Figures) SameAmounts(o *Figures) bool {
	amounts := func(l *Figures) []uint64 {
		return []uint64{l.Allowance, l.Added, l.Used, l.In, l.Out, l.WaivedIn, l.WaivedOut}
	}
	return l.End.Equal(o.End) && slices.Equal(amounts(l), amounts(o))
}
