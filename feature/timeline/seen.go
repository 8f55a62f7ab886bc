package timeline

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"net/http"
	"slices"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

const (
	seenPath = "/v1/seen"
	// seenFor is how long a mark lasts, so that nothing stays hidden for good.
	seenFor = 24 * time.Hour
	maxSeen = 500
)

func seenRoutes() []api.Route {
	return []api.Route{
		api.Get(seenPath, "list-seen", "List the acknowledged items of the overview", fsm.ScopeViewer, listSeen),
		api.Handle(api.Operation{
			Method: http.MethodPost, Path: seenPath, ID: "mark-seen", Scope: fsm.ScopeOperator,
			Summary: "Mark a line as seen, for all staff, for a day or until it gets worse",
		}, markSeen),
		api.Handle(api.Operation{
			Method: http.MethodDelete, Path: seenPath, ID: "unmark-seen", Scope: fsm.ScopeOperator,
			Summary: "Remove the mark of a line", Codes: []wire.Code{wire.CodeNotFound},
		}, unmarkSeen),
	}
}

type seenRequest struct {
	Key   string `json:"key" minLength:"1" maxLength:"300" doc:"Names the line" example:"quota:vm:vm101"`
	Level int64  `json:"level" minimum:"0" doc:"How bad it is now. The mark does not cover a higher level"`
}

// seenMark is an object of the kind kindSeen.
type seenMark struct {
	Key   string    `json:"key"`
	Level int64     `json:"level" doc:"The mark does not cover a higher level"`
	By    string    `json:"by"`
	At    time.Time `json:"at"`
	Until time.Time `json:"until"`
}

type seenList struct {
	Items []seenMark `json:"items" nullable:"false" doc:"The latest first"`
}

// seenID returns the id of a mark. Keys can have characters that ids can't.
func seenID(key string) string {
	hash := sha256.Sum256([]byte(key))
	return hex.EncodeToString(hash[:12])
}

// storedMarks returns all marks, the latest first.
func storedMarks(view *fsm.View) []seenMark {
	marks := []seenMark{}
	for _, m := range kindSeen.All(view) {
		marks = append(marks, m)
	}
	slices.SortStableFunc(marks, func(a, b seenMark) int { return b.At.Compare(a.At) })
	return marks
}

func (m seenMark) lapsed() bool { return !time.Now().Before(m.Until) }

func listSeen(_ context.Context, f api.Fleet, _ *struct{}) (*feature.Output[seenList], error) {
	return &feature.Output[seenList]{Body: seenList{slices.DeleteFunc(storedMarks(f.View()), seenMark.lapsed)}}, nil
}

type markInput struct {
	api.WriteInput
	Body seenRequest
}

func markSeen(ctx context.Context, f api.Fleet, in *markInput) (*feature.Output[seenMark], error) {
	view, err := f.ReadStrong(ctx)
	if err != nil {
		return nil, err
	}
	id, now := seenID(in.Body.Key), time.Now().UTC()
	if m, known := kindSeen.Get(view, id); known && m.Level == in.Body.Level && f.Answered(ctx, in.Key) {
		return &feature.Output[seenMark]{Body: m}, nil
	}
	var obsolete []fsm.Op
	for i, m := range slices.DeleteFunc(storedMarks(view), func(m seenMark) bool { return m.Key == in.Body.Key }) {
		if (m.lapsed() || i >= maxSeen-1) && len(obsolete) < fsm.MaxBatchOps {
			obsolete = append(obsolete, kindSeen.Delete(seenID(m.Key), 0))
		}
	}
	if len(obsolete) > 0 { // a refusal only means that another request has deleted them first
		if _, err := f.Commit(ctx, fsm.Batch{Ops: obsolete}); err != nil {
			return nil, err
		}
	}
	m := seenMark{Key: in.Body.Key, Level: in.Body.Level, By: f.Caller(ctx), At: now, Until: now.Add(seenFor)}
	_, err = f.Propose(ctx, in.WriteInput, kindSeen.Put(id, m, nil), api.Fields{})
	return &feature.Output[seenMark]{Body: m}, err
}

type unmarkInput struct {
	api.WriteInput
	Line string `query:"key" required:"true" maxLength:"300"`
}

func unmarkSeen(ctx context.Context, f api.Fleet, in *unmarkInput) (*feature.Output[seenMark], error) {
	view, err := f.ReadStrong(ctx)
	if err != nil {
		return nil, err
	}
	m, known := kindSeen.Get(view, seenID(in.Line))
	if !known {
		return nil, api.Refuse(wire.CodeNotFound, "%s is not marked as seen", api.Echo(in.Line))
	}
	_, err = f.Propose(ctx, in.WriteInput, kindSeen.Delete(seenID(in.Line), 0), api.Fields{})
	return &feature.Output[seenMark]{Body: m}, err
}
