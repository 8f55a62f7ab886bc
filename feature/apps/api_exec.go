package apps

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/apphost/execstream"
	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/imagestore"
	"github.com/palisade/palisade/feature/apps/internal/live"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

// Limits of a customer's execs.
const (
	maxRunningExecs = 4
	maxExecs        = 120 // within state.ExecTime
)

type startExecInput struct {
	api.WriteInput
	Name string `path:"name" maxLength:"255"`
	Body apitypes.ExecRequest
}

type startExecOutput struct {
	api.WriteHeaders
	Body state.AppExec
}

// startExec stores a command for a replica. The audit log has that write, with the caller and the command.
func (s *service) startExec(ctx context.Context, f api.Fleet, in *startExecInput) (*startExecOutput, error) {
	_, a, err := existingApp(ctx, f, in.Name)
	if err != nil {
		return nil, err
	}
	if done, known := f.View().Remembered(f.Caller(ctx), in.Key); known && done.Object != nil { // the response to an earlier try was lost
		if e := state.ReadExec(f.View(), done.Object.ID); e != nil && e.App == a.ID && slices.Equal(e.Command, in.Body.Command) {
			done.Replayed = true
			return &startExecOutput{api.Wrote(done, 0), e.AppExec}, nil
		}
	}
	e, err := s.newExec(ctx, f, execOrder{ExecRequest: in.Body, app: a})
	if err != nil {
		return nil, err
	}
	res, err := f.Propose(ctx, in.WriteInput, e.Put(), api.Fields{})
	if err != nil {
		return nil, err
	}
	return &startExecOutput{api.Wrote(res, 0), e.AppExec}, nil
}

// execOrder is a request for a command in an app that the caller may use.
type execOrder struct {
	apitypes.ExecRequest
	app *state.App
}

var execUser = regexp.MustCompile(`^([\w.-]+(:[\w.-]+)?)?$`)

// newExec checks a request, and returns its exec without storing it.
func (s *service) newExec(ctx context.Context, f api.Fleet, o execOrder) (*state.Exec, error) {
	a := o.app
	if why := state.CommandFault(o.Command); why != "" {
		return nil, api.RefuseField("body.command", nil, "%s", why)
	}
	if !execUser.MatchString(o.User) {
		return nil, api.RefuseField("body.user", o.User, "is not a user, such as postgres or 1000:1000")
	}
	place, err := replicaForExec(s.contacts.Snapshot(ctx, state.ReadApps(f.View(), a.ID)), o)
	if err == nil && f.Customer(ctx) != "" {
		err = s.admitExec(f.View(), a.Account)
	}
	if err != nil {
		return nil, err
	}
	e := state.AppExec{ID: state.NewID("x"), App: a.ID, Place: place.ID, Command: o.Command, User: o.User, Asked: s.node.Now()}
	return &state.Exec{AppExec: e, Account: a.Account}, nil
}

// replicaForExec returns the running replica that a request names, or else one that serves.
func replicaForExec(p *live.Snapshot, o execOrder) (*state.Placement, error) {
	a, id := o.app, o.Replica
	if p.Stopped[a.Account] != nil {
		return nil, api.Refuse(wire.CodeConflict, "%s does not run, because the account is blocked", a.ID)
	}
	var err error = api.Refuse(wire.CodeConflict, `no such replica of %[1]s runs now; see "palisade app show %[1]s"`, a.ID)
	for _, place := range p.OfApp[a.ID] {
		serves := !place.Trial && place.Drain.IsZero() && (place.Volume == 0 || place.ID == p.VolumeOf(a).Place)
		switch wanted := place.ID == id || id == "" && serves; {
		case !wanted || place.Front || a.Disowns(place) || !p.Runs(place):
		case p.Contacts[place.Host].TooOld():
			err = errOldHost(a)
		default:
			return place, nil
		}
	}
	return nil, err
}

// admitExec keeps a customer from filling the replicated state and the disks of nodes.
func (s *service) admitExec(v *fsm.View, account string) error {
	execs, running, bytes := state.ExecsOf(v, account), 0, int64(0)
	for _, e := range execs {
		bytes += e.Output.Size
		if e.Runs() {
			running++
		}
	}
	switch q := readQuota(v, account, s.node.Now()); {
	case q.Stored == nil:
		return errNoQuota()
	case running >= maxRunningExecs:
		return api.Refuse(wire.CodeConflict, "the account runs %d commands already; wait until one has ended", running)
	case len(execs) >= maxExecs || bytes >= q.Disk:
		return api.Refuse(wire.CodeConflict, "the account has run as many commands, or had as much output, as it may in an hour")
	}
	return nil
}

type execInput struct {
	Name string `path:"name" maxLength:"255"`
	ID   string `path:"id" maxLength:"64"`
}

// existingExec returns an exec that the caller may see. It belongs to the account that had the app when it started.
func existingExec(ctx context.Context, f api.Fleet, in *execInput) (*state.Exec, error) {
	v, err := f.ReadStrong(ctx)
	if err != nil {
		return nil, err
	}
	if e := state.ReadExec(v, in.ID); e != nil && e.App == in.Name && mayUse(ctx, f, e.Account) {
		return e, nil
	}
	return nil, api.Refuse(wire.CodeNotFound, "there is no command %s; commands are kept for an hour", api.Echo(in.ID))
}

func showExec(ctx context.Context, f api.Fleet, in *execInput) (*feature.Output[state.AppExec], error) {
	e, err := existingExec(ctx, f, in)
	if err != nil {
		return nil, err
	}
	return &feature.Output[state.AppExec]{Body: e.AppExec}, nil
}

func (s *service) cancelExec(ctx context.Context, f api.Fleet, in *execInput) (*noOutput, error) {
	e, err := existingExec(ctx, f, in)
	if err != nil || !e.Runs() {
		return &noOutput{}, err
	}
	e.Ended, e.Reason = s.node.Now(), "it was cancelled"
	_, err = s.node.Commit(ctx, f.Caller(ctx), e.Put())
	return &noOutput{}, problem(err)
}

func (s *service) sendExecOutput(ctx context.Context, f api.Fleet, in *execInput, w http.ResponseWriter, r *http.Request) error {
	e, err := existingExec(ctx, f, in)
	if err != nil {
		return err
	}
	if e.Output.Digest == "" {
		return api.Refuse(wire.CodeNotFound, "the command has not sent its output")
	}
	file, err := s.images.Open(ctx, e.Output.Digest)
	if err != nil {
		return api.Refuse(wire.CodeNotFound, "no node that answers has the output of the command")
	}
	defer file.Close()
	if err := f.Record(ctx, "output of "+strings.Join(e.Command, " ")); err != nil {
		return err
	}
	w.Header().Set("Content-Type", "application/gzip")
	http.ServeContent(w, r, "", time.Time{}, file)
	return nil
}

type hostExecInput struct {
	ID string `path:"id" maxLength:"64"`
}

// takeExec takes the output and the result of a command from the host that runs it.
func (s *service) takeExec(ctx context.Context, f api.Fleet, in *hostExecInput, w http.ResponseWriter, r *http.Request) error {
	host, err := caller(ctx, f)
	if err != nil {
		return err
	}
	unlock, err := s.lockUpload(ctx, host, in.ID)
	if err != nil {
		return err
	}
	defer unlock()
	v, err := f.ReadStrong(ctx)
	if err != nil {
		return err
	}
	e := state.ReadExec(v, in.ID)
	var place state.Placement
	if e != nil && e.Runs() {
		place, _ = state.Placements.Get(v, e.Place)
	}
	if e == nil || place.Host != host {
		return api.Refuse(wire.CodeNotFound, "this host runs no command %s", api.Echo(in.ID))
	}
	limit := min(place.Limits.Disk+place.Volume, s.cfg.MaxImageBytes)
	result, err := execstream.Read(http.MaxBytesReader(nil, r.Body, limit), e.ID, func(output io.Reader) (err error) {
		e.Output, err = s.images.AddFile(output)
		return err
	})
	switch { // each request ends the exec, so a host can store only one file for it
	case errors.As(err, new(*http.MaxBytesError)):
		e.Reason = fmt.Sprintf("its compressed output exceeds %d MiB", limit>>20)
	case errors.Is(err, imagestore.ErrFull):
		e.Reason = "the node has no room for its output"
	case err != nil:
		e.Reason = "its output did not arrive completely"
	default:
		e.Exit, e.Reason = result.Exit, hostapi.CleanLine(result.Reason)
	}
	if e.Output.Digest == "" {
		e.Output.Size = 0
	}
	ctx, cancel := afterUpload(ctx)
	defer cancel()
	e.Ended = s.node.Now()
	if _, err := s.node.Commit(ctx, "host:"+host, e.Put()); err != nil {
		return problem(err)
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}
