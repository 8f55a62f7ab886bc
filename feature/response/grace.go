package response

import (
	"strings"
	"time"

	"github.com/palisade/palisade/fsm"
)

const waitsForExemption = "waits for the end of exemption "

// gracePeriod returns until when a response must take no step, and the id of the exemption that says so. The time is zero if there is none.
func gracePeriod(view *fsm.View, a *Response) (until time.Time, exemption string) {
	b := &fsm.Block{Target: fsm.Target{VM: a.VM, Account: a.Account}, Actor: byPolicy + a.Policy, Reason: reasonFor(a.Kind), Incident: a.Kind}
	switch e := view.Exempting(b); {
	case e == nil:
		return time.Time{}, ""
	case e.EndsAt.IsZero():
		return view.Time().AddDate(1, 0, 0), e.ID
	default:
		return e.EndsAt, e.ID
	}
}

// explainWait makes a response say that it waits for an exemption, for as long as it does. It reports whether the response has changed.
func (s *situation) explainWait(a *Response) bool {
	before := a.Why
	if s.exemption != "" && s.now.Before(s.grace) {
		a.Why = waitsForExemption + s.exemption
	} else if strings.HasPrefix(a.Why, waitsForExemption) {
		a.Why = ""
	}
	return a.Why != before
}
