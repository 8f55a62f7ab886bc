package response

import (
	"testing"

	"github.com/palisade/palisade/httpapi/wire"
)

func TestStepsThatSparePrivateTraffic(t *testing.T) {
	for text, valid := range map[string]bool{
		"ports tcp/25 out public": true, "limit 10mbit public in": true, "abused public": true, "drop public": false, "sources public": false,
	} {
		step, err := parseStep(text)
		if err != nil {
			t.Fatal(err)
		}
		if refused := step.check(nil); (refused == nil) != valid {
			t.Errorf("%s: %v", text, refused)
		}
		if op, _ := step.block(wire.Target{VM: "vm-1"}, "mail"); valid && !op.PublicOnly {
			t.Errorf("%s makes the block %+v", text, op)
		}
		if again, err := parseStep(step.String()); err != nil || !again.PublicOnly {
			t.Errorf("%s is printed as %s: %v", text, step.String(), err)
		}
	}
}
