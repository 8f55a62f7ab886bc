package wire

import (
	"slices"
	"time"
)

// RestrictionDetails says whether the VMs of a target run, what restricts them, why, and what ends it.
type RestrictionDetails struct {
	State        Verdict `json:"state" enum:"online,stopped,restricted,cut_off,uncertain,not_enforced" doc:"Like verdict, but blocks on all VMs count, and planned blocks do not"`
	VMs          int     `json:"vms" doc:"Number of VMs that the response is about"`
	Running      int     `json:"running" doc:"How many of them run"`
	Unseen       int     `json:"unseen,omitempty" doc:"How many of those that count as running were added by hand, and are on no node"`
	AntiSpoofing int     `json:"anti_spoofing" doc:"For how many of them anti-spoofing is switched on"`
	Active       []Cause `json:"active" nullable:"false" doc:"What restricts it now, blocks on all VMs last; at most 100"`
	Planned      []Cause `json:"planned" nullable:"false" doc:"What will restrict it, the earliest first; at most 100"`
	More         int     `json:"more,omitempty" doc:"Number of causes for which the lists have no room"`
}

// detailedText is Text with the blocks on all VMs, and says if nothing runs.
func (r *Restriction) detailedText() string {
	d, all := r.Details, *r
	all.Details, all.Planned, all.By, all.What = nil, nil, slices.Clone(r.By), slices.Clone(r.What)
	if d.State != VerdictUncertain {
		all.Verdict = d.State
	}
	for _, c := range d.Active {
		if c.Target.AllVMs && r.Level != "full" && (d.State != VerdictUncertain || r.Verdict == VerdictUncertain) {
			all.OnlyProtects = false
			all.Level, all.By, all.What = "partial", append(all.By, BlockedBy{Block: c.Block}), append(all.What, c.What+" for all VMs")
		}
	}
	for _, c := range d.Planned {
		all.Planned, all.Starts = append(all.Planned, BlockedBy{Block: c.Block}), d.Planned[0].Since
	}
	if d.VMs > 0 && d.Running == 0 {
		return "switched off, and " + all.Text()
	}
	if d.VMs > 0 && d.Unseen == d.VMs {
		if all.Verdict == VerdictOnline {
			all.Verdict = VerdictStopped
		}
		return "on no node, and " + all.Text()
	}
	return all.Text()
}

// Cause is one block that restricts a target, or will.
type Cause struct {
	Block        string    `json:"block" example:"b7"`
	Source       string    `json:"source" enum:"block,policy,quota,all_vms" doc:"block: a person or a program has set it"`
	Target       Target    `json:"target"`
	Effect       Effect    `json:"effect"`
	What         string    `json:"what" doc:"The effect in English" example:"mail out closed"`
	VMs          int       `json:"vms" doc:"To how many of the VMs it applies"`
	Reason       string    `json:"reason" example:"abuse"`
	Incident     string    `json:"incident,omitempty" doc:"Id of the incident that a policy has answered with it"`
	IncidentKind string    `json:"incident_kind,omitempty"`
	Policy       string    `json:"policy,omitempty"`
	Since        time.Time `json:"since" doc:"When it started, or will start"`
	Returns      bool      `json:"returns,omitempty" doc:"The block is active for others, and starts for this target when an exemption ends"`
	Paused       bool      `json:"paused,omitempty" doc:"The whole block waits for the end of a grace period"`
	Ends         string    `json:"ends" enum:"time,incident,period,person" doc:"time: at ends_at. incident: it is extended while the incident is open. period: with the quota's period, at ends_at. person: when somebody lifts it"`
	EndsAt       time.Time `json:"ends_at,omitzero"`
}
