package quota

import (
	"testing"

	"github.com/palisade/palisade/fsm"
)

func TestAResetOfTheTimeChangesNoStatement(t *testing.T) {
	withHoster(t, func(h *hoster) {
		h.overQuota("web", "ann")
		h.goTo("2027-04-03")
		h.closePeriods()
		h.goTo("2027-03-26")
		h.buy("vm:web", 8)
		if len(h.Apply(fsm.ResetTime{}).Fleet.TimeResets) != 1 {
			t.Error("the time was not reset")
		}
		h.send("web", 5)
		h.goTo("2027-04-03")
		h.wantStatements("1: "+marchOfWeb+", bill 10", "2: ann/web 03-01..04-01 35 of 20+8, bill -3")
	})
}
