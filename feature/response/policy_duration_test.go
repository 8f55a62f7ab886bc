package response

import "testing"

func TestAPolicyStoresPortableDurations(t *testing.T) {
	p := Policy{Mode: "act", Lasts: "2 hours", Steps: []StepRequest{{Kind: "drop"}, {Kind: "drop", After: "10 minutes"}}}
	if problem := p.check(nil); problem != nil || p.Lasts != "2h" || p.Steps[1].After != "10m" {
		t.Errorf("%+v, %v", p, problem)
	}
}
