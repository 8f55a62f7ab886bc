package apicmd

import (
	"testing"

	"github.com/palisade/palisade/httpapi/client"
)

func TestOnlyItsOwnBypassMakesANodeUnwell(t *testing.T) {
	for nodes, well := range map[string]bool{"n2": true, "n10, n2": true, "n1.example": true, "n1": false, "n1, n2": false} {
		s := client.Status{Node: "n1", Quorum: true, CaughtUp: true, Problems: []client.NodeProblem{
			{Node: "n1", Code: "bypassed", Severity: "critical", Text: "Palisade is bypassed on " + nodes + ". Blocked VMs are online there."},
		}}
		if why := (&StatusCmd{}).unwell(&s); (why == "") != well {
			t.Errorf("with a bypass on %s: %q", nodes, why)
		}
		if why := (&StatusCmd{Ignore: []string{"bypassed"}}).unwell(&s); why != "" {
			t.Errorf("with an ignored bypass on %s: %q", nodes, why)
		}
	}
}
