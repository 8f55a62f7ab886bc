package httpapi

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

// Route is an API route that belongs to a feature.
type Route struct{ route }

// SettingKind returns the kind of the objects that a route of Put stores, "" for other routes.
func (r Route) SettingKind() string { return r.settingKind }

// WithSecrets returns the route as one whose requests may have secrets: problems then never repeat a value of the request.
func (r Route) WithSecrets() Route {
	r.secret = true
	return r
}

// Fleet gives the handler of a feature's route access to the state and to the other nodes.
type Fleet struct{ s *Server }

// Get returns a GET route. The fields of In have path and query tags, and Out has a field Body. Callers need at least the given scope.
func Get[In, Out any](path, id, summary string, scope Scope, answer func(ctx context.Context, f Fleet, in *In) (*Out, error),
	codes ...wire.Code) Route {
	return Handle(Operation{Method: http.MethodGet, Path: path, ID: id, Summary: summary, Scope: scope, Codes: codes}, answer)
}

// objectInput is the request of a Put route.
type objectInput[B any] struct {
	WriteInput
	MatchInput
	CreateInput
	ID   string `path:"id" maxLength:"255"`
	Body B
}

// Put returns a PUT route that stores its body as an object of the given kind. The path ends with {id}; the parameter "of" is a function
// that checks the body and returns the id of the object. The answer has the object as it is stored: without secrets that the feature has
// sealed.
//
// If *B has a method Warn(*fsm.View), that is called on the answer, to add what is not stored.
func Put[B any](path, id, summary string, scope Scope, kind string, of func(f Fleet, id string, body *B) (object string, err error),
	codes ...wire.Code) Route {
	o := Operation{Method: http.MethodPut, Path: path, ID: id, Summary: summary, Scope: scope,
		Codes: append([]wire.Code{wire.CodeRevision, wire.CodeUpgrade}, codes...)}
	r := Handle(o, func(ctx context.Context, f Fleet, in *objectInput[B]) (*objectOutput[B], error) {
		object, err := of(f, in.ID, &in.Body)
		if err != nil {
			return nil, err
		}
		rev, err := in.Revision()
		if err != nil {
			return nil, err
		}
		_, exists := f.View().Object(kind, object)
		if err := f.MayCreate(ctx, in.CreateInput, in.Key, exists, "one named "+in.ID); err != nil {
			return nil, err
		}
		data, err := json.Marshal(in.Body)
		if err != nil {
			return nil, err
		}
		res, err := f.s.propose(ctx, in.WriteInput, fsm.PutObject{Kind: kind, ID: object, Data: string(data), IfRevision: rev},
			sent{"id": at("path.id", in.ID), "data": at("body", nil), "if_revision": at("header.If-Match", in.IfMatch)}.just)
		if err != nil {
			return nil, err
		}
		if res.Object == nil {
			return nil, Refuse(wire.CodeInternal, "the write was committed at index %d, but its result has no object", res.Index)
		}
		out := &objectOutput[B]{WriteHeaders: Wrote(res, res.Object.Revision)}
		err = json.Unmarshal([]byte(res.Object.Data), &out.Body)
		if body, can := any(&out.Body).(interface{ Warn(*fsm.View) }); can {
			body.Warn(f.View())
		}
		return out, err
	})
	r.settingKind = kind
	return r
}

// Closing returns a channel that is closed when the server ends. Handlers that wait for something then answer at once.
func (f Fleet) Closing() <-chan struct{} { return f.s.closing }

// View returns the replicated state that this node has now.
func (f Fleet) View() *fsm.View { return f.s.opts.Backend.View() }

// Audit returns the audit on this node. Not every scope may read all of it.
func (f Fleet) Audit() Audit { return f.s.opts.Audit }

// ResolveVM returns the VM with this id or unique name. The error names the parameter and can be returned to the caller as it is.
func (f Fleet) ResolveVM(parameter, ref string) (*fsm.VM, error) {
	vm, refused := f.View().ResolveVM(parameter, ref)
	if refused != nil {
		return nil, Refusal(refused, sent{parameter: at("query."+parameter, ref)})
	}
	return vm, nil
}

// AskOne asks one node and waits up to AskTimeout for its answer, which is nil if the node has none. The text of the error continues a
// sentence about the node: "did not answer in time".
func AskOne[Q, A any](ctx context.Context, f Fleet, question fsm.Question[Q, A], q Q, node string) (*A, error) {
	return AskOneFor(ctx, f, f.s.opts.AskTimeout, question, q, node)
}

// AskOneFor is AskOne for long answers, with a limit of its own.
func AskOneFor[Q, A any](ctx context.Context, f Fleet, limit time.Duration, question fsm.Question[Q, A], q Q, node string) (*A, error) {
	replies := f.s.gather(ctx, f.s.member(node), question.Ask(q), limit, nil)
	switch {
	case len(replies) == 0:
		return nil, errors.New("is not reached")
	case !replies[0].ok:
		return nil, errors.New(noAnswer(replies[0].err))
	}
	return question.Answer(&replies[0].report), nil
}

// Answered is the answer of one node.
type Answered[A any] struct {
	Node   string
	Answer *A
}

// AskAll asks all nodes, or only the named one, and waits up to AskTimeout for their answers. Nodes without an answer are returned in
// silent, with the reason: they did not reply, or have no answer to this question.
func AskAll[Q, A any](ctx context.Context, f Fleet, question fsm.Question[Q, A], q Q, node string) (answers []Answered[A],
	silent []wire.SilentNode, err error) {
	if node != "" && len(f.s.member(node)) == 0 {
		return nil, nil, Refuse(wire.CodeNotFound, "there is no node %s", Echo(node))
	}
	silent = []wire.SilentNode{}
	for _, r := range f.s.ask(ctx, question.Ask(q), node) {
		a := question.Answer(&r.report)
		switch {
		case a != nil:
			answers = append(answers, Answered[A]{r.member.ID, a})
		case r.ok:
			silent = append(silent, wire.SilentNode{Node: r.member.ID,
				Why: "it does not know: it has another version, or this is switched off there"})
		default:
			silent = append(silent, wire.SilentNode{Node: r.member.ID, Why: "it " + noAnswer(r.err)})
		}
	}
	return answers, silent, nil
}
