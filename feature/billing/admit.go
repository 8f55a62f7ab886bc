package billing

import (
	"context"
	"fmt"
	"net/http"
	"strings"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/syncstate"
	"github.com/palisade/palisade/internal/util/console"
)

const admitPath = "/v1/billing/admissions"

type admitRequest struct {
	Actor string `json:"actor" maxLength:"255" doc:"The billing system's token or user" example:"token:billing"`
}

type admission struct {
	Accounts int `json:"accounts" doc:"How many accounts its next run may block beyond the hourly limit"`
}

type admitInput struct {
	api.WriteInput
	Body admitRequest
}

func admitRoutes() []api.Route {
	return []api.Route{api.Handle(api.Operation{
		Method: http.MethodPost, Path: admitPath, ID: "admit-billing-report", Scope: fsm.ScopeAdmin,
		Summary: "Let a report or sync that the hourly limit has stopped pass once, within two days",
		Codes:   []wire.Code{wire.CodeNotFound, wire.CodeRevision},
	}, admit)}
}

func admit(ctx context.Context, f api.Fleet, in *admitInput) (*feature.Output[admission], error) {
	state := syncstate.Read(f.View(), in.Body.Actor, fsm.ReasonUnpaid)
	if state.Limit.Stopped > 0 {
		state.Limit.Admit(f.Now())
	} else if state.Limit.Extra(f.Now()) == 0 {
		return nil, api.Refuse(wire.CodeNotFound, "the hourly limit has stopped no run of %q. Root on a node is unix:0; "+
			"palisade billing syncs lists all billing systems", in.Body.Actor)
	}
	_, err := f.Propose(ctx, in.WriteInput, state.Claim(), api.Fields{})
	return &feature.Output[admission]{Body: admission{state.Limit.Admitted}}, err
}

// describeStop says what the hourly limit has stopped, or returns "".
func describeStop(run *syncstate.Run) string {
	if run.Limit.Stopped == 0 {
		return ""
	}
	return fmt.Sprintf("no block was added, because %d more accounts would exceed the hourly limit", run.Limit.Stopped)
}

// stoppedByLimit names the syncs that wait for an admin's admission, "" if there are none.
func stoppedByLimit(v *fsm.View) string {
	var out []string
	for run := range syncstate.Runs(v) {
		if stop := describeStop(&run); stop != "" && !run.TokenDeleted(v) {
			out = append(out, run.Actor+": "+stop)
		}
	}
	return strings.Join(out, "; ")
}

type admitCmd struct {
	Actor string `arg:"" help:"The billing system's token or user, such as whmcs or token:whmcs."`
}

func (c *admitCmd) Run(ctx context.Context, t console.Terminal) error {
	var out admission
	if err := t.Send(ctx, http.MethodPost, admitPath, admitRequest{actorNamed(c.Actor)}, &out); err != nil {
		return err
	}
	if t.JSON() {
		return t.PrintJSON(out)
	}
	return t.PrintText(fmt.Sprintf("the next run of %s may block these %d accounts\n", c.Actor, out.Accounts))
}
