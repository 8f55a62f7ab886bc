package apicmd

import (
	"testing"

	"github.com/palisade/palisade/httpapi/wire"
)

func TestTheAnswerAboutAConnectionBeginsWithWhatItDependsOn(t *testing.T) {
	const from = "connections from anywhere to anywhere: "
	own, others := []string{"b1"}, []string{"b2"}
	for want, c := range map[string]wire.ExplainedConnection{
		"it depends on the sender (b1)":     {Verdict: "unknown", Why: "why", DependsOnSender: own},
		"it depends on the sender (b1; b2)": {Verdict: "unknown", Why: "why", DependsOnSender: own, Except: others},

		"pass, except where a filter stops them (b2; elsewhere, why)": {Verdict: "pass", Why: "why", Except: others},
	} {
		if got := connectionAnswer(&c); got != from+want {
			t.Errorf("got %q, want %q", got, from+want)
		}
	}
}
