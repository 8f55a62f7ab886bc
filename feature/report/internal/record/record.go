// Package record has the abuse reports as nodes store them and the API shows them.
package record

import "time"

// Values of Finding.Result for reports that were not compared with any counts. The other values are those of incident.Check.
const (
	NotOurs     = "not_ours"     // no VM of the fleet had the address at that time
	FormerOwner = "former_owner" // the VM has been sold or deleted since
	Unclear     = "unclear"      // a person has to decide
	Dismissed   = "dismissed"    // by a person, or because it is an automatic reply
	Exposed     = "exposed"      // it only says that a service is reachable or vulnerable
)

// AbuseReport is a report without its text.
type AbuseReport struct {
	ID       string    `json:"id"`
	Node     string    `json:"node" doc:"The node that has taken it"`
	Received time.Time `json:"received"`
	Format   string    `json:"format" enum:"arf,xarf3,xarf4,plain"`
	Kind     string    `json:"kind" enum:"guessing,mail,scan,flood,phishing,malware,copyright,child_abuse,other"`
	Sender   string    `json:"sender,omitempty" doc:"As the report says; nobody has checked it"`
	Subject  string    `json:"subject,omitempty"`
	Finding
	DecidedBy string `json:"decided_by,omitempty" doc:"The person who has assigned or dismissed it"`
	Urgent    bool   `json:"urgent,omitempty" doc:"A notice of child abuse that waits for an admin"`
	Original  string `json:"original,omitempty" doc:"Id of the mail or file that it came in; all reports from one table have the same. Missing if the original was not kept"`
	Port      uint16 `json:"port,omitempty" doc:"The victim's port, if the report names one"`
}

// Finding is what the fleet knows about the claim of a report.
type Finding struct {
	Result     string    `json:"result" enum:"confirmed,not_seen,not_measurable,not_ours,former_owner,unclear,dismissed,exposed" doc:"exposed: only a reachable or vulnerable service, which opens no case. unclear: a person has to decide. former_owner: the VM has been sold or deleted since"`
	Why        string    `json:"why,omitempty" doc:"What the result is based on, for people"`
	Address    string    `json:"address,omitempty"`
	At         time.Time `json:"at,omitzero" doc:"The first time that the report names for the address"`
	VM         string    `json:"vm,omitempty" doc:"The VM that had the address then"`
	Name       string    `json:"name,omitempty" doc:"Its name then"`
	Owner      string    `json:"owner,omitempty" doc:"Its owner then"`
	Label      string    `json:"label,omitempty" doc:"Its name on the platform when the report was checked"`
	OwnerLabel string    `json:"owner_label,omitempty" doc:"The name of its project there"`
	Case       string    `json:"case,omitempty" doc:"Id of the incident that has the report"`

	AddressSource string `json:"address_source,omitempty" enum:"billing" doc:"billing: only the billing system says that the VM had the address"`
}

// WholeReport is a report with its text.
type WholeReport struct {
	AbuseReport
	Text        string       `json:"text" doc:"A stranger's text, without markup and attachments; at most 256 KiB. Empty for child_abuse"`
	Attachments []Attachment `json:"attachments,omitempty"`
	Pages       []string     `json:"pages,omitempty" doc:"The URLs that it asks to remove"`
	Notes       []string     `json:"notes,omitempty" doc:"What was not read or not kept, for people"`
}

// Attachment describes a file that came with a report.
type Attachment struct {
	Name   string `json:"name"`
	Type   string `json:"type"`
	Bytes  int    `json:"bytes"`
	Unread string `json:"unread,omitempty" doc:"Why it was not read, or not to its end"`
}
