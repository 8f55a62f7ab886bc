package customermail

import (
	"slices"
	"time"
)

// A mail's type selects its texts, such as mail_planned and mail_subject_planned. Mails about quotas use the incident's kind instead.
const (
	planned     = "planned"
	rescheduled = "rescheduled"
	started     = "started"
	changed     = "changed"
	paused      = "paused"
	lifted      = "lifted"
	canceled    = "canceled"
	abuse       = "abuse"
	volumeFull  = "volume_full"
	appDown     = "app_down"
)

// maxServices is the number of VMs and apps that one mail names.
const maxServices = 20

// Mail has what a queued mail will say. The customer's name, address and link are added only when it is sent.
type Mail struct {
	Account  string    `json:"account"`
	Services []service `json:"services"`
	More     int       `json:"more,omitempty"` // services beyond maxServices
	Facts    facts     `json:"facts"`
}

// service is a VM or an app. The zero value stands for the whole account.
type service struct {
	VM      string `json:"vm,omitempty"`
	Name    string `json:"name,omitempty"`
	Address string `json:"address,omitempty"`
}

// facts has only what the customer may know. Services with equal facts share a mail.
type facts struct {
	Type      string    `json:"type"`
	Effects   []effect  `json:"effects,omitempty"`
	Partial   bool      `json:"partial,omitempty"` // the effects apply only to some of the VM's addresses
	Reason    string    `json:"reason,omitempty"`
	Abuse     string    `json:"abuse,omitempty"` // the kind of the incident
	Pages     []string  `json:"pages,omitempty"` // defanged
	Note      string    `json:"note,omitempty"`  // the public one
	Amount    float64   `json:"amount,omitempty"`
	Starts    time.Time `json:"starts,omitzero"`
	Ends      time.Time `json:"ends,omitzero"`
	Automatic bool      `json:"automatic,omitempty"`
	Approved  bool      `json:"approved,omitempty"`  // a person has accepted the policy's proposal
	Ongoing   bool      `json:"ongoing,omitempty"`   // it ends with its incident
	Others    bool      `json:"others,omitempty"`    // other restrictions remain
	Protected bool      `json:"protected,omitempty"` // the block that is over was a protection
}

// lacks reports whether an effect stops packets that none of the listed ones does.
func (f *facts) lacks(e effect) bool {
	return !slices.ContainsFunc(f.Effects, func(known effect) bool { return known.covers(e) })
}

// protects reports whether the mail is about a protection, and not about a restriction.
func (f *facts) protects() bool {
	restricts := func(e effect) bool { return !e.block().Protects() }
	return f.Protected || len(f.Effects) > 0 && !slices.ContainsFunc(f.Effects, restricts)
}
