//test:race nodes are asked in parallel

package fanout

import (
	"context"
	"errors"
	"net/url"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

const askEcho fsm.Question[int, int] = "echo"

// call lets each node behave as its name says.
func call(ctx context.Context, node string, q fsm.Query) (fsm.Report, error) {
	switch node {
	case "hung":
		<-ctx.Done()
		return fsm.Report{}, ctx.Err()
	case "down":
		return fsm.Report{}, &url.Error{Op: "Post", URL: "/ask", Err: errors.New("connection refused\ndetails")}
	case "old":
		return fsm.Report{}, nil
	case "busy":
		time.Sleep(time.Second)
	}
	return fsm.Report{Answers: q.Questions}, nil
}

func TestEveryNodeAnswersOrIsNamed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes := Nodes{IDs: []string{"old", "hung", "quick", "down", "busy"}, Call: call, Timeout: time.Minute}
		began := time.Now()
		answers, silent := Ask(t.Context(), nodes, askEcho, 7)
		if took := time.Since(began); took != nodes.Timeout {
			t.Errorf("took %v, want one timeout for all nodes", took)
		}
		if diff := cmp.Diff([]Answer[int]{{"busy", new(7)}, {"quick", new(7)}}, answers); diff != "" {
			t.Error(diff)
		}
		want := []wire.SilentNode{
			{Node: "down", Why: "it did not answer: connection refused"},
			{Node: "hung", Why: "it did not answer in time"},
			{Node: "old", Why: "it does not know: it has another version, or this is switched off there"},
		}
		if diff := cmp.Diff(want, silent); diff != "" {
			t.Error(diff)
		}
	})
}

func TestNoSilentNodesAreAnEmptyList(t *testing.T) {
	_, silent := Ask(t.Context(), Nodes{IDs: []string{"quick"}, Call: call, Timeout: time.Minute}, askEcho, 7)
	if silent == nil || len(silent) > 0 {
		t.Errorf("silent is %#v", silent)
	}
}
