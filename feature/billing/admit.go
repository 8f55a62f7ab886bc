package billing

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"al.essio.dev/pkg/shellescape"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/actors"
	"github.com/palisade/palisade/internal/state/syncstate"
	"github.com/palisade/palisade/internal/util/console"
)

const (
	debtorsPath = "/v1/billing/debtors"
	admitPath   = "/v1/billing/admissions" // served beside the reports, which an admission repeats
)

type stoppedDebtor struct {
	Account string      `json:"account,omitempty" doc:"The account that is the target, or owns it"`
	Target  wire.Target `json:"target"`
	VMName  string      `json:"vm_name,omitempty" doc:"Name of the target VM"`
	Service string      `json:"service,omitempty" doc:"The suspended service; missing for a list of debtors"`
}

type stoppedDebtors struct {
	Digest   string          `json:"digest" doc:"Identifies these debtors for POST /v1/billing/admissions"`
	Accounts int             `json:"accounts" doc:"How many accounts they are. A target without an owner counts as one"`
	AtOnce   bool            `json:"at_once" doc:"An admission would block some of them at once, because their report is under an hour old"`
	Items    []stoppedDebtor `json:"items" nullable:"false"`
}

type debtorsInput struct {
	api.ReadInput
	Actor string `query:"actor" required:"true" maxLength:"255" doc:"The billing system's token or user" example:"token:billing"`
}

func admitRoutes() []api.Route {
	return []api.Route{
		api.Get(debtorsPath, "list-billing-debtors", "List the debtors that the hourly limit has stopped", api.ScopeInfrastructure,
			listDebtors),
	}
}

func listDebtors(ctx context.Context, f api.Fleet, in *debtorsInput) (*feature.Output[stoppedDebtors], error) {
	v, _, err := f.Read(ctx, in.ReadInput)
	if err != nil {
		return nil, err
	}
	actor, err := systemNamed(v, "query.actor", in.Actor)
	if err != nil {
		return nil, err
	}
	waiting := syncstate.ReadRun(v, actor, fsm.ReasonUnpaid).Debtors(f.Now()).Waiting()
	out := stoppedDebtors{Digest: waiting.Digest(), Accounts: waiting.Accounts(), Items: make([]stoppedDebtor, len(waiting))}
	out.AtOnce = slices.ContainsFunc(waiting, func(d syncstate.Debtor) bool { return d.Request.IsFresh(f.Now()) })
	for i := range waiting {
		d := &waiting[i]
		out.Items[i] = stoppedDebtor{Account: d.Account, Target: api.WireTarget(d.Target()), Service: d.Service}
		if vm, known := v.VM(d.VM); known {
			out.Items[i].VMName = vm.Name
		}
	}
	return &feature.Output[stoppedDebtors]{Body: out}, nil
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
			out = append(out, actors.Name(run.Actor)+": "+stop)
		}
	}
	return strings.Join(out, "; ")
}

type admitCmd struct {
	Actor  string `arg:"" help:"The billing system's token or user, such as whmcs or token:whmcs."`
	List   bool   `help:"Only list the debtors, with their digest." xor:"what"`
	Digest string `single:"" help:"Don't ask, and admit the debtors only if they still have this digest." xor:"what"`
}

// prompter is a terminal at which a person may sit.
type prompter interface {
	IsInteractive() bool
	AskYesNo(ctx context.Context, question string) error
}

func (c *admitCmd) Run(ctx context.Context, t console.Terminal) (err error) {
	digest := c.Digest
	if digest == "" {
		if digest, err = c.review(ctx, t); err != nil || c.List {
			return err
		}
	}
	var out struct {
		Accounts int `json:"accounts"`
		Blocked  int `json:"blocked"`
		Waiting  int `json:"waiting"`
	}
	if err := t.Send(ctx, http.MethodPost, admitPath, map[string]string{"actor": actorNamed(c.Actor), "digest": digest}, &out); err != nil {
		return err
	}
	if t.JSON() {
		return t.PrintJSON(out)
	}
	summary := fmt.Sprintf("accounts admitted: %d; blocks added: %d", out.Accounts, out.Blocked)
	if out.Waiting > 0 {
		summary += fmt.Sprintf("; left to the next run of %s, because the stopped one is over an hour old: %d", c.Actor, out.Waiting)
	}
	return t.PrintText(summary + "\n")
}

// review shows the debtors, and returns their digest unless a person declines to block them.
func (c *admitCmd) review(ctx context.Context, t console.Terminal) (string, error) {
	var debtors stoppedDebtors
	if err := t.Get(ctx, debtorsPath, url.Values{"actor": {actorNamed(c.Actor)}}, &debtors); err != nil {
		return "", err
	}
	if len(debtors.Items) == 0 {
		return "", fmt.Errorf("no debtors of %s wait for an admission; palisade billing syncs lists all billing "+
			"systems. If that shows a stopped run, its next one names the debtors", c.Actor)
	}
	if c.List || !t.JSON() { // or there would be two documents
		if err := debtors.print(t); err != nil {
			return "", err
		}
	}
	if c.List && !t.JSON() {
		return "", t.PrintText("To admit exactly these: " +
			shellescape.QuoteCommand([]string{"palisade", "billing", "admit", c.Actor, "--digest", debtors.Digest}) + "\n")
	}
	user, canAsk := t.(prompter)
	if !canAsk || !user.IsInteractive() || t.JSON() {
		return debtors.Digest, nil
	}
	when := "with the next run"
	if debtors.AtOnce {
		when = "now"
	}
	return debtors.Digest, user.AskYesNo(ctx, fmt.Sprintf("Are they all in debt? Block these %d accounts %s?", debtors.Accounts, when))
}

func (all *stoppedDebtors) print(t console.Terminal) error {
	if t.JSON() {
		return t.PrintJSON(all)
	}
	rows := api.Each(all.Items, func(d stoppedDebtor) []string {
		return []string{cmp.Or(d.Account, "-"), d.Target.String(), cmp.Or(d.VMName, "-"), cmp.Or(d.Service, "-")}
	})
	return t.PrintTable([]string{"ACCOUNT", "TARGET", "NAME", "SERVICE"}, rows)
}
