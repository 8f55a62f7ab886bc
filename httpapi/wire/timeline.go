package wire

import (
	"slices"
	"time"
)

// Timeline is the body of GET /v1/timeline.
type Timeline struct {
	Items []Moment `json:"items" nullable:"false" doc:"The latest first"`
	Next  *string  `json:"next" doc:"For the parameter cursor; null at the end. A page can be short or empty before the end"`
	// Since and Until are the ends of the whole stretch.
	Since time.Time `json:"since"`
	Until time.Time `json:"until"`

	Incomplete bool `json:"incomplete,omitempty" doc:"This node's audit log lacks records of the time that this page covers"`

	ListGaps []ListGap `json:"list_gaps,omitempty" nullable:"false" doc:"Times for which it is not known whether a list in use had the subject's addresses. Pages can repeat them"`
}

// Append adds the next page.
func (t *Timeline) Append(page Timeline) {
	t.Items, t.Next, t.Incomplete = append(t.Items, page.Items...), page.Next, t.Incomplete || page.Incomplete
	for _, gap := range page.ListGaps {
		t.AddListGap(gap)
	}
}

// AddListGap adds a gap to ListGaps, and merges it with those of the same list that it overlaps.
func (t *Timeline) AddListGap(gap ListGap) {
	t.ListGaps = slices.DeleteFunc(t.ListGaps, func(other ListGap) bool {
		if other.List != gap.List || other.From.After(gap.Until) || gap.From.After(other.Until) {
			return false
		}
		if other.From.Before(gap.From) {
			gap.From = other.From
		}
		if other.Until.After(gap.Until) {
			gap.Until = other.Until
		}
		gap.TooMany = gap.TooMany || other.TooMany
		return true
	})
	t.ListGaps = append(t.ListGaps, gap)
}

// ListGap is a time for which the content of a list is not known. Blocks on the list are left out of the timeline for that time.
type ListGap struct {
	List    string    `json:"list"`
	From    time.Time `json:"from"`
	Until   time.Time `json:"until"`
	TooMany bool      `json:"too_many,omitempty" doc:"The subject has too many addresses, or too many entries in the list; ask for fewer"`
}

// Moment is something that happened. Fields that do not apply to its type are absent.
type Moment struct {
	ID     string    `json:"id" doc:"Number of its record in the audit log. If a record has several moments, a suffix tells them apart. Moments of lists have no record, and their ids begin with list-"`
	At     time.Time `json:"at"`
	Type   string    `json:"type" enum:"incident_began,incident_ended,block_set,block_agreed,block_started,block_changed,block_paused,block_lifted,block_ended,vm_new,vm_moved,vm_lost,vm_gone,problem,login,policy,second_address,dns,takeover,service,problem_over,agent_killed,no_quorum,node_joined,node_drained,node_undrained,node_retired,host,owner,exception,quota,quota_added,quota_reset,fixed,exemption,mail_sent,mail_failed,list_entered,list_left,list_had"`
	Actor  string    `json:"actor,omitempty" doc:"Who did it"`
	VM     string    `json:"vm,omitempty" doc:"Id of the VM"`
	Name   string    `json:"name,omitempty" doc:"Name of the VM, service or host"`
	Block  string    `json:"block,omitempty" doc:"Id of the block. For a moment of a list: a block that used the list then, if there was one"`
	Target *Target   `json:"target,omitempty" doc:"Of the block, or the list"`
	Kind   string    `json:"kind,omitempty" doc:"Of the block, incident or service, or the code of a problem. For a policy: proposed, acting, stopped or refused"`
	Reason string    `json:"reason,omitempty" doc:"Of the block"`
	Note   string    `json:"note,omitempty" hide:"viewer,billing" doc:"Of the block or exemption"`
	// Incident is the id of the incident.
	Incident string `json:"incident,omitempty"`
	Node     string `json:"node,omitempty" doc:"Node where it happened, or to which the VM moved"`
	Before   string `json:"before,omitempty" doc:"Node on which the VM was before, or from which another has taken over"`
	From     string `json:"from,omitempty" doc:"Address from which somebody logged in"`
	Text     string `json:"text,omitempty" doc:"Of a problem, or the subject of a mail"`
	Event    string `json:"event,omitempty" enum:"began,changed,change_failed,transferred,ended" doc:"What has happened to the service, host, exception, exemption or quota"`
	Policy   string `json:"policy,omitempty" doc:"Name of the policy"`
	Step     int    `json:"step,omitempty" doc:"How many steps of the policy are taken"`
	Address  string `json:"address,omitempty" doc:"The VM's second address. For dns it is missing if the name leads to the VM's own address again. For exception: the remote network"`
	// Owner and Former are set for the type owner.
	Owner  string    `json:"owner,omitempty" doc:"The VM's new account"`
	Former string    `json:"former,omitempty" doc:"The VM's account before"`
	Began  time.Time `json:"began,omitzero" doc:"Of a problem that is over, or of a time without quorum. For agent_killed: when it started again. For list_entered and list_left: set if the change is only known to be between began and at"`
	Ended  time.Time `json:"ended,omitzero" doc:"Of a time without quorum"`
	Count  int       `json:"count,omitempty" doc:"With group=true: for how many blocks of a bulk action it stands, if for several. The other fields are of the last one"`

	IncidentKind string  `json:"incident_kind,omitempty" doc:"For a block of a policy: the kind of its incident"`
	Bytes        uint64  `json:"bytes,omitempty" doc:"What a quota allows in each period, or what was added to it"`
	Effect       *Effect `json:"effect,omitempty" doc:"What the block does. For exception: only if its block is still known"`
	What         string  `json:"what,omitempty" doc:"What the block does, in English; absent if it drops everything" example:"mail out closed"`

	UnblockNote string     `json:"unblock_note,omitempty" hide:"viewer,billing" doc:"Why the block was lifted or unblocked"`
	Exemption   *Exemption `json:"exemption,omitempty" doc:"As it was then, without its note and its blocks"`

	Until time.Time `json:"until,omitzero" doc:"For block_paused: when the block returns"`

	// Addresses is set for list_entered and list_left, and for list_had: the list had them already when the period, or its known part, began.
	Addresses     []string `json:"addresses,omitempty" nullable:"false" doc:"The subject's addresses that entered or left the list, or that it already had; at most 20"`
	MoreAddresses int      `json:"more_addresses,omitempty" doc:"Number of further addresses"`
	Entry         string   `json:"entry,omitempty" doc:"The list's entry, if it is one wider prefix that contains the addresses"`
}
