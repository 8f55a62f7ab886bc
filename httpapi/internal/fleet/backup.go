package fleet

import (
	"context"
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

// AgeType is the media type of files that age has encrypted.
const AgeType = "application/age-encryption"

// backupWait is the time limit for writing one piece of a backup.
const backupWait = 30 * time.Second

type backupInput struct {
	Recipient []string `query:"recipient,explode" required:"true" minItems:"1" maxItems:"16" doc:"Who can read it: an age recipient (age1…); several may be given"`
}

func (s *Resource) backupRoute() api.Route {
	describe := func(_ huma.Registry, op *huma.Operation) {
		op.Responses["200"] = &huma.Response{Description: "An age file; one that was cut off can't be read",
			Content: map[string]*huma.MediaType{AgeType: {Schema: &huma.Schema{Type: huma.TypeString, Format: "binary"}}}}
	}
	return api.NewRoute(api.Operation{Method: http.MethodGet, Path: "/v1/backup", ID: "backup", Scope: fsm.ScopeAdmin,
		Summary:     "Make a backup of the state, encrypted with age",
		Codes:       []wire.Code{wire.CodeConflict},
		Description: "One file with the state at one log index and the key of its secrets. `palisade backup` stores it, and `palisade restore` brings a fleet back from it."},
		s.backup, api.LongAnswer, api.Documented(describe))
}

func (s *Resource) backup(ctx context.Context, in *backupInput) (*api.Raw, error) {
	write, err := s.Opts.Backups.Backup(in.Recipient)
	if err != nil {
		refused, ok := errors.AsType[*fsm.Error](err)
		if !ok {
			return nil, api.Refuse(wire.CodeInternal, "%s", err)
		}
		return nil, api.Refusal(refused, api.Fields{"recipient": api.At("query.recipient", nil)})
	}
	if err := s.RecordDownload(ctx, "backup", in.Recipient); err != nil {
		return nil, err
	}
	return api.AnswerWith(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", AgeType)
		if err := write(&patient{w, http.NewResponseController(w)}); err != nil {
			s.Log.Error("a backup failed", "err", err)
			// The connection is cut off, so that the caller does not take the backup for complete.
			panic(http.ErrAbortHandler) //nolint:forbidigo // net/http's own way to cut it, and the middleware passes it on
		}
	}), nil
}

// patient sets a new deadline before each write, because a whole backup may take longer than other answers.
type patient struct {
	io.Writer
	rc *http.ResponseController
}

func (p *patient) Write(b []byte) (int, error) {
	_ = p.rc.SetWriteDeadline(time.Now().Add(backupWait)) // fails only in tests
	return p.Writer.Write(b)
}

// debugBundleTime is how long making and sending a bundle may take, besides its CPU profile.
const debugBundleTime = time.Minute

type debugBundleInput struct {
	Trace int `query:"trace" minimum:"0" maximum:"30" doc:"Length in seconds of an execution trace of the agent to add. The response comes after that time"`

	Profile int `query:"profile" minimum:"1" maximum:"30" default:"2" doc:"Length in seconds of the CPU profile. It is taken after the trace"`
}

func (s *Resource) debugBundleRoute() api.Route {
	return api.NewRoute(api.Operation{Method: http.MethodGet, Path: "/v1/debug/bundle", ID: "debug-bundle", Scope: fsm.ScopeAdmin,
		Summary: "Make a bundle with data for troubleshooting",
		Description: "A gzipped tar with data about this node: status, config, metrics, recent log, goroutines, heap, CPU profile, rules. " +
			"It has the names and addresses of VMs and nodes, but no secrets."},
		s.beginDebugBundle, api.LongAnswer, api.Answers(api.Body{Description: "The bundle", Types: map[string]any{"application/gzip": nil}}))
}

func (s *Resource) beginDebugBundle(ctx context.Context, in *debugBundleInput) (*api.Raw, error) {
	if s.Opts.DebugBundle == nil {
		return nil, api.Refuse(wire.CodeNotFound, "this node makes no bundles")
	}
	select {
	case s.bundling <- struct{}{}: // one at a time: it costs memory and CPU
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if err := s.RecordDownload(ctx, "debug", nil); err != nil {
		<-s.bundling
		return nil, err
	}
	return api.AnswerWith(func(w http.ResponseWriter, _ *http.Request) {
		defer func() { <-s.bundling }()
		s.debugBundle(ctx, w, time.Duration(in.Trace)*time.Second, time.Duration(in.Profile)*time.Second)
	}), nil
}

func (s *Resource) debugBundle(ctx context.Context, w http.ResponseWriter, traced, profiled time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, debugBundleTime+profiled)
	defer cancel()
	// This fails only in tests, whose httptest.ResponseRecorder has no deadlines.
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(debugBundleTime + profiled))
	w.Header().Set("Content-Type", "application/gzip")
	w.Header().Set("Content-Disposition", `attachment; filename="palisade-debug.tar.gz"`)
	if err := s.Opts.DebugBundle(ctx, w, traced, profiled); err != nil {
		s.Log.Error("the debug bundle was cut off", "err", err)
		panic(http.ErrAbortHandler) //nolint:forbidigo // net/http's own way to cut it, and the middleware passes it on
	}
}
