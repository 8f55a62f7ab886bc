package api

import (
	"context"
	"maps"
	"net/http"
	"reflect"

	"github.com/danielgtaylor/huma/v2"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

// Propose commits an op for the caller, or with DryRun only tries it. An error is the wire.Problem to answer with, or a *preview.
func (s *Shared) Propose(ctx context.Context, in WriteInput, op fsm.Op, fields Fields) (fsm.Result, error) {
	return s.ProposeWithLazyFields(ctx, in, op, func() Fields { return fields })
}

// ProposeWithLazyFields works like Propose, but calls fields only for a refusal or a dry run. The fields tell an error message where in
// the request a value came from. Building them for each request would slow down frequent requests, such as those for new blocks.
func (s *Shared) ProposeWithLazyFields(ctx context.Context, in WriteInput, op fsm.Op, fields func() Fields) (fsm.Result, error) {
	if err := s.PermitWrite(ctx, in, op); err != nil {
		return fsm.Result{}, err
	}
	if in.DryRun {
		return fsm.Result{}, s.Preview(ctx, op, in.force, fields())
	}
	mistakes := s.NewMistakeCheck(ctx, s.Opts.Backend.View())
	// A retry of a committed request is not refused here, because its change is already made. Commit returns the stored result for it.
	if p := mistakes.Refusal(op, in.force, fields); p != nil && !s.Fleet().Answered(ctx, in.Key) {
		return fsm.Result{}, p
	}
	if err := s.countChange(ctx, op); err != nil {
		return fsm.Result{}, err
	}
	res, err := s.Commit(ctx, in.Key, op)
	if err != nil {
		return fsm.Result{}, err
	}
	noteConflict(ctx, res)
	if res.Err != nil {
		all := Fields{}
		maps.Copy(all, fields())
		all["key"] = At("header.Idempotency-Key", in.Key)
		p := Refusal(mistakes.WithAllReasons(op, res.Err), all)
		p.Facts = FactsOf(s.Opts.Backend.View(), op, res.Err)
		return fsm.Result{}, answeredBefore(res, p)
	}
	s.Fleet().WarnOverridden(ctx, mistakes.Overridden(op, in.force))
	if res.Replayed {
		res = s.RefreshResult(ctx, res)
	}
	return res, nil
}

// answeredBefore returns a refusal as an error. If it is the stored answer to an earlier request with the same key, the text says so,
// because the reason may no longer exist.
func answeredBefore(res fsm.Result, p *wire.Problem) error {
	if !res.Replayed {
		return p
	}
	p.Detail += "; this was the response to the first request with this Idempotency-Key, and nothing was tried again: use a new key (--key)"
	return huma.ErrorWithHeaders(p, http.Header{"Idempotency-Replayed": {"true"}})
}

// Remove answers a write that deletes an object. op gets the revision that the object must have, 0 for any.
func (s *Shared) Remove(ctx context.Context, in WriteInput, match MatchInput, fields Fields,
	op func(revision uint64) fsm.Op) (*DeletedOutput, error) {
	rev, err := match.Revision()
	if err != nil {
		return nil, err
	}
	fields["if_revision"] = At("header.If-Match", match.IfMatch)
	res, err := s.Propose(ctx, in, op(rev), fields)
	if err != nil {
		return nil, err
	}
	return &DeletedOutput{Wrote(res, 0)}, nil
}

// Command returns an op as a command of the caller. It names VMs as View.CommandVM says: by id where Apply would not find the VM by its
// name.
func (s *Shared) Command(ctx context.Context, key string, op fsm.Op) fsm.Command {
	c := CallerOf(ctx)
	return fsm.Command{Actor: c.Actor, From: c.From, Key: key, Op: withVMs(op, s.Opts.Backend.View().CommandVM)}
}

// Commit proposes an op and returns its result, which may be a refusal. An error is the wire.Problem to answer with.
func (s *Shared) Commit(ctx context.Context, key string, op fsm.Op) (fsm.Result, error) {
	if p := CheckKey(key); p != nil {
		return fsm.Result{}, p
	}
	var res fsm.Result
	var err error
	given := key != ""
	if !given {
		// The command needs a key even if the caller never retries, because this node may have to send it to the leader twice.
		key = NewKey()
		res, err = s.Send(ctx, key, op)
	} else {
		res, _, err = s.SendKeyed(ctx, key, "", op)
	}
	if err != nil {
		return fsm.Result{}, s.OutcomeProblem(err, key, given)
	}
	return res, nil
}

// Send proposes an op. The error is that of the backend.
func (s *Shared) Send(ctx context.Context, key string, op fsm.Op) (fsm.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, s.Opts.ProposeTimeout)
	defer cancel()
	c := s.Command(ctx, key, op)
	res, err := s.Opts.Backend.Propose(ctx, c)
	if err == nil && res.Index != 0 {
		noteCommitted(ctx)
	}
	if !isConflict(res) {
		preventRetry(ctx)
	}
	if err != nil || !KeyReused(res) || reflect.DeepEqual(c.Op, op) {
		return res, err
	}
	// This can be a retry of a request that was made while only one VM had the name. Then the command in the log has the name instead of
	// the id.
	c.Op = op
	if first, err := s.Opts.Backend.Propose(ctx, c); err == nil && first.Replayed {
		return first, nil
	}
	return res, nil
}
