package wire

import (
	"cmp"
	"time"
)

// Tenancy is a period in which an account had a VM, with its name and addresses.
type Tenancy struct {
	VM          string            `json:"vm" doc:"Its id. It may be gone, or have another owner now. Empty if the account held the addresses without a VM"`
	Name        string            `json:"name,omitempty" doc:"At that time"`
	Owner       string            `json:"owner,omitempty"`
	Addresses   []string          `json:"addresses" nullable:"false" doc:"Of a question about an address: only those that it is about"`
	Assignments []AssignedAddress `json:"assignments,omitempty" nullable:"false" doc:"Those of the addresses that a platform had assigned"`
	From        time.Time         `json:"from"`
	Earlier     bool              `json:"earlier,omitempty" doc:"It was so before, too: the history begins there"`
	Until       time.Time         `json:"until,omitzero" doc:"Missing while it lasts"`
}

// Text describes a tenancy that is over in one line; date formats a time.
func (t *Tenancy) Text(date func(time.Time) string) string {
	text := cmp.Or(t.Owner, "an unknown owner") + " had " + cmp.Or(t.Name, t.VM)
	if len(t.Addresses) > 0 {
		if t.VM != "" {
			text += " with "
		}
		text += t.Addresses[0]
	}
	if !t.Earlier {
		text += " from " + date(t.From)
	}
	return text + " until " + date(t.Until)
}
