package httpapi

import (
	"context"
	"net/http"
	"strconv"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
)

// TestAHandlerRunsAgainAfterAConflict has a handler that adds 1 to a number, while somebody else adds 100 between its read and its write.
func TestAHandlerRunsAgainAfterAConflict(t *testing.T) {
	const always = 99
	keyed := map[string]string{"Idempotency-Key": "k"}
	single := func(op fsm.Op) fsm.Op { return op }
	batch := func(atomic bool) func(fsm.Op) fsm.Op {
		return func(op fsm.Op) fsm.Op {
			return fsm.Batch{Ops: []fsm.Op{fsm.PutObject{Kind: "number", ID: "other", Data: "1"}, op}, Atomic: atomic}
		}
	}
	for name, c := range map[string]struct {
		header       map[string]string
		wrap         func(fsm.Op) fsm.Op
		step         bool // the handler writes with Commit
		earlier      bool // it has committed another command before
		races, runs  int
		status, want int
	}{
		"no race":           {wrap: single, runs: 1, status: 204, want: 1},
		"without a key":     {wrap: single, races: 2, runs: 3, status: 204, want: 201},
		"with a key":        {header: keyed, wrap: single, races: 2, runs: 3, status: 204, want: 201},
		"an atomic batch":   {header: keyed, wrap: batch(true), races: 1, runs: 2, status: 204, want: 101},
		"a step":            {wrap: single, step: true, races: 1, runs: 2, status: 204, want: 101},
		"a part was done":   {wrap: batch(false), races: 1, runs: 1, status: 412, want: 100},
		"an earlier effect": {wrap: single, earlier: true, races: 1, runs: 1, status: 412, want: 100},
		"If-Match":          {header: map[string]string{"If-Match": `"1"`}, wrap: single, races: 1, runs: 1, status: 412, want: 100},
		"endless races":     {wrap: single, races: always, runs: 5, status: 412, want: 500},
	} {
		t.Run(name, func(t *testing.T) {
			fleet, runs := newFleet(t), 0
			fleet.Apply(fsm.PutObject{Kind: "number", ID: "n", Data: "0"})
			add := func(n int) fsm.Op {
				o, _ := fleet.View().Object("number", "n")
				old, _ := strconv.Atoi(o.Data)
				return fsm.PutObject{Kind: o.Kind, ID: o.ID, Data: strconv.Itoa(old + n), IfRevision: o.Revision}
			}
			route := api.Handle(api.Operation{Method: http.MethodPost, Path: "/v1/number", ID: "add", Scope: fsm.ScopeAdmin, Status: 204},
				func(ctx context.Context, f api.Fleet, in *api.WriteInput) (_ *struct{}, err error) {
					if f.Answered(ctx, in.Key) {
						return nil, nil
					}
					if c.earlier {
						_, _ = f.Commit(ctx, fsm.PutObject{Kind: "number", ID: "other", Data: "1"})
					}
					op := c.wrap(add(1))
					runs++
					if runs <= c.races {
						fleet.Apply(add(100)) //nolint:contextcheck // another writer, outside of this request
					}
					var res fsm.Result
					if c.step {
						res, err = f.Commit(ctx, op)
					} else {
						res, err = f.Propose(ctx, *in, op, nil)
					}
					for _, r := range append(res.Items, res) {
						if r.Err != nil && r.Err.Code != fsm.CodeAborted {
							return nil, api.Refusal(r.Err, api.Fields{})
						}
					}
					return nil, err
				})
			s := newServer(t, fleet, func(o *api.Options) { o.Routes = []api.Route{route} })
			q := request{method: http.MethodPost, path: "/v1/number", header: c.header}
			status := s.do(t, q).StatusCode
			if c.header["Idempotency-Key"] != "" { // as after a lost response
				s.do(t, q)
			}
			if o, _ := fleet.View().Object("number", "n"); status != c.status || runs != c.runs || o.Data != strconv.Itoa(c.want) {
				t.Errorf("status %d after %d runs, the number is %s; want %d, %d, %d", status, runs, o.Data, c.status, c.runs, c.want)
			}
		})
	}
}
