package nodereport

import (
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/sender"
)

func TestAReportCountsOnlyForItsSender(t *testing.T) {
	inBed(t, func(b *bed) {
		leader := b.nodes["n1"]
		b.nodes["n2"].stopSending()
		b.pass(time.Second)
		for _, from := range []string{"n3", "n2"} {
			leader.receive(sender.With(b.t.Context(), from), envelope{Node: "n2", Report: fsm.Report{At: time.Now(), Problem: "broken"}})
			if kept := leader.ofMembers()["n2"].Report.Problem != ""; kept != (from == "n2") {
				b.t.Errorf("a report about n2 from %s: kept is %v", from, kept)
			}
		}
	})
}
