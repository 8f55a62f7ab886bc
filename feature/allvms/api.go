package allvms

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/util/text"
)

const (
	path = "/v1/exceptions"
	// maxRemotes limits the remote networks of a block, because each is a rule.
	maxRemotes = 32
	// The shortest prefix lengths that a remote network may have, for IPv4 and IPv6.
	widest4, widest6 = 16, 32
)

func routes() []api.Route {
	return []api.Route{
		api.Handle(api.Operation{
			Method: http.MethodGet, Path: path, ID: "list-exceptions", Scope: fsm.ScopeViewer, Billing: true,
			Summary: "List the exceptions from blocks on all VMs; billing sees only its own",
		}, list),
		api.Handle(api.Operation{
			Method: http.MethodPost, Path: path, ID: "add-exception", Status: http.StatusCreated, Scope: fsm.ScopeOperator, Billing: true,
			Summary: "Exempt a VM, an account or a remote network from a block on all VMs",
			Codes:   []wire.Code{wire.CodeNotFound, wire.CodeVMNotFound, wire.CodeAmbiguous, wire.CodeConflict},
		}, add),
		api.Handle(api.Operation{
			Method: http.MethodDelete, Path: path + "/{id}", ID: "delete-exception", Scope: fsm.ScopeOperator, Billing: true,
			Summary: "End an exception; billing can end only its own", Codes: []wire.Code{wire.CodeNotFound},
		}, remove),
		api.Handle(api.Operation{
			Method: http.MethodPut, Path: "/v1/blocks/{id}/billing", ID: "put-block-billing", Scope: fsm.ScopeAdmin,
			Summary: "Say whether billing may make exceptions from a block on all VMs", Codes: []wire.Code{wire.CodeNotFound, wire.CodeConflict},
		}, sell),
	}
}

func isBilling(ctx context.Context, f api.Fleet) bool {
	return f.Needs(ctx, fsm.ScopeViewer, "") != nil
}

type listInput struct {
	Block string `query:"block" maxLength:"32" doc:"Only those from this block"`
}

type exceptionList struct {
	Items   []fsm.Exception `json:"items" nullable:"false"`
	ForSale []string        `json:"for_sale" nullable:"false" doc:"The blocks from which billing may make exceptions"`
}

func list(ctx context.Context, f api.Fleet, in *listInput) (*feature.Output[exceptionList], error) {
	view, out := f.View(), exceptionList{Items: []fsm.Exception{}, ForSale: []string{}}
	onlyOwn := isBilling(ctx, f)
	all := view.Exceptions()
	if in.Block != "" {
		all = exceptionsFrom(view, in.Block)
	}
	for _, e := range all {
		if !onlyOwn || e.Actor == f.Caller(ctx) {
			out.Items = append(out.Items, e)
		}
	}
	slices.SortFunc(out.Items, func(a, b fsm.Exception) int { return a.CreatedAt.Compare(b.CreatedAt) })
	for o := range shared.ExceptionsForSale.Objects(view) {
		if checkBlock(view, o.ID) == nil {
			out.ForSale = append(out.ForSale, o.ID)
		}
	}
	return &feature.Output[exceptionList]{Body: out}, nil
}

// exceptionsFrom returns the exemptions that free somebody from all of an open block.
func exceptionsFrom(view *fsm.View, block string) (all []fsm.Exception) {
	if checkBlock(view, block) != nil {
		return nil
	}
	b, _ := view.Block(block)
	for e := range view.Exemptions() {
		if e.OpensAllOf(b) && !e.Subject.AllVMs {
			all = append(all, view.AsException(e, block))
		}
	}
	return all
}

type exceptionRequest struct {
	Block    string `json:"block" maxLength:"32" example:"b7"`
	VM       string `json:"vm,omitempty" maxLength:"255" doc:"Its id, or a name that only one VM has. Give exactly one of vm, account and remote"`
	Account  string `json:"account,omitempty" maxLength:"255" doc:"Every VM with this owner, now and later"`
	Remote   string `json:"remote,omitempty" maxLength:"64" doc:"An address or network that all VMs may reach. Not for billing"`
	Note     string `json:"note,omitempty" maxLength:"1024"`
	Duration string `json:"duration,omitempty" minLength:"1" maxLength:"32" example:"1y" doc:"It ends by itself after this time"`
}

type addInput struct {
	api.WriteInput
	Body exceptionRequest
}

type exceptionOutput = feature.Output[fsm.Exception]

func add(ctx context.Context, f api.Fleet, in *addInput) (*exceptionOutput, error) {
	view, err := f.ReadStrong(ctx)
	if err != nil {
		return nil, err
	}
	_, forSale := shared.ExceptionsForSale.Object(view, in.Body.Block)
	if isBilling(ctx, f) && (!forSale || in.Body.Remote != "") {
		return nil, api.Refuse(wire.CodeForbidden,
			"billing can exempt only VMs and accounts, and only after an admin has run: palisade block except BLOCK --billing allow")
	}
	if err := checkBlock(view, in.Body.Block); err != nil {
		return nil, err
	}
	e, err := in.Body.exception(f, f.Caller(ctx), time.Now().UTC())
	if err != nil {
		return nil, err
	}
	remotes := 0
	for _, o := range exceptionsFrom(view, e.Block) {
		if same := o.Actor == e.Actor && whom(&o) == whom(&e) && o.Owner == e.Owner; same && f.Answered(ctx, in.Key) {
			return &exceptionOutput{Body: o}, nil
		} else if same {
			return nil, api.Refuse(wire.CodeConflict, "you have made this exception already, as %s; to change it, remove it first", o.ID)
		}
		if o.Remote != "" {
			remotes++
		}
	}
	if e.Remote != "" && remotes >= maxRemotes {
		return nil, api.Refuse(wire.CodeConflict, "%s has %d remote networks already; name wider ones", e.Block, maxRemotes)
	}
	res, err := f.Propose(ctx, in.WriteInput, grant(view, &e), api.Fields{})
	if res.Exemption != nil {
		e = view.AsException(res.Exemption, e.Block)
	}
	return &exceptionOutput{Body: e}, err
}

// grant returns the op that stores an exception as an exemption.
func grant(view *fsm.View, e *fsm.Exception) fsm.Op {
	b, _ := view.Block(e.Block)
	op := fsm.GrantExemption{
		Subject: fsm.Target{VM: e.VM, Account: e.Account, Prefix: e.RemotePrefix()}, From: fsm.CauseOf(b), Note: e.Note, Block: b.ID,
	}
	if !e.EndsAt.IsZero() {
		op.Duration = e.EndsAt.Sub(e.CreatedAt) // so that a retry makes the same op
	}
	return op
}

func checkBlock(view *fsm.View, id string) error {
	switch b, known := view.Block(id); {
	case !known:
		return api.Refuse(wire.CodeNotFound, "there is no block %s", api.Echo(id))
	case !b.Target.AllVMs || b.State.Over():
		return api.Refuse(wire.CodeConflict, "%s is over, or is not on all VMs; only such blocks have exceptions", b.ID)
	case b.IsFilter():
		return api.Refuse(wire.CodeConflict, "%s keeps out a list; to spare a VM: palisade exemption add VM --list %s", b.ID, b.SenderList())
	}
	return nil
}

func (r *exceptionRequest) exception(f api.Fleet, actor string, now time.Time) (fsm.Exception, error) {
	e := fsm.Exception{Block: r.Block, Account: text.Trim(r.Account), Actor: actor, Note: r.Note, CreatedAt: now}
	if len(slices.DeleteFunc([]string{r.VM, e.Account, r.Remote}, func(s string) bool { return s == "" })) != 1 {
		return e, api.RefuseField("body", nil, "want exactly one of vm, account and remote")
	}
	if r.VM != "" {
		vm, err := f.ResolveVM("vm", r.VM)
		if err != nil {
			return e, err
		}
		e.VM, e.Owner = vm.ID, vm.Owner
	}
	if r.Remote != "" {
		p, refused := api.ParsePrefix("remote", r.Remote)
		if refused != nil {
			return e, api.RefuseField("body.remote", r.Remote, "%s", refused.Detail)
		}
		if p.Bits() < widest4 || p.Addr().Is6() && p.Bits() < widest6 {
			return e, api.RefuseField("body.remote", r.Remote, "is too wide: at most /%d for IPv4, and /%d for IPv6", widest4, widest6)
		}
		e.Remote = p.String()
	}
	if r.Duration != "" {
		d, err := wire.ParseDuration(r.Duration)
		if err != nil {
			return e, api.RefuseDuration("body.duration", r.Duration, err)
		}
		e.EndsAt = now.Add(d)
	}
	hash := sha256.Sum256(fmt.Append(nil, whom(&e), actor, now.UnixNano()))
	e.ID = fmt.Sprintf("%s-%x", e.Block, hash[:5])
	return e, nil
}

// whom names the account, remote network or VM that an exception is for.
func whom(e *fsm.Exception) string {
	switch {
	case e.Account != "":
		return "account " + e.Account
	case e.Remote != "":
		return "remote " + e.Remote
	}
	return cmp.Or(e.VM, "nobody")
}

type removeInput struct {
	api.WriteInput
	ID string `path:"id" maxLength:"64"`
}

func remove(ctx context.Context, f api.Fleet, in *removeInput) (*exceptionOutput, error) {
	view, err := f.ReadStrong(ctx)
	if err != nil {
		return nil, err
	}
	e, known := view.Exemption(in.ID)
	if !known || !e.From.On.AllVMs || e.Subject.AllVMs || isBilling(ctx, f) && e.Actor != f.Caller(ctx) {
		return nil, api.Refuse(wire.CodeNotFound, "there is no exception %s", api.Echo(in.ID))
	}
	_, err = f.Propose(ctx, in.WriteInput, view.EndOp(e.ID, 0), api.Fields{})
	return &exceptionOutput{Body: view.AsException(e, e.Block)}, err
}

type sellInput struct {
	api.WriteInput
	ID   string `path:"id" maxLength:"32"`
	Body shared.BlockBilling
}

func sell(ctx context.Context, f api.Fleet, in *sellInput) (*feature.Output[shared.BlockBilling], error) {
	view, err := f.ReadStrong(ctx)
	if err == nil {
		err = checkBlock(view, in.ID)
	}
	if err != nil {
		return nil, err
	}
	switch _, allowed := shared.ExceptionsForSale.Object(view, in.ID); {
	case allowed == in.Body.Allowed:
	case allowed:
		_, err = f.Propose(ctx, in.WriteInput, shared.ExceptionsForSale.Delete(in.ID, 0), api.Fields{})
	default:
		_, err = f.Propose(ctx, in.WriteInput, shared.ExceptionsForSale.Put(in.ID, in.Body, nil), api.Fields{})
	}
	return &feature.Output[shared.BlockBilling]{Body: in.Body}, err
}
