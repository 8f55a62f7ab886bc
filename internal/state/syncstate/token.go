package syncstate

import (
	"github.com/palisade/palisade/fsm"
)

// ReportsForBilling reports whether payments reach the fleet through a token: it has the role billing, or sends services or debtors.
func ReportsForBilling(view *fsm.View, t *fsm.Token) bool {
	run := ReadRun(view, "token:"+t.Name, fsm.ReasonUnpaid)
	return t.Scope == fsm.ScopeBilling || run.Revision != 0 && run.ReplacedBy == ""
}
