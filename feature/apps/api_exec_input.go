package apps

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/imagestore"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

type execQuery struct {
	Name    string `path:"name" maxLength:"255"`
	Command string `query:"command" maxLength:"16384" doc:"The program and its arguments, as a JSON array"`
	Replica string `query:"replica" maxLength:"64" doc:"As in POST /v1/apps/{name}/execs"`
	User    string `query:"user" maxLength:"128" doc:"As in POST /v1/apps/{name}/execs"`
}

// startExecWithInput stores a command only after its whole input has arrived, so that a broken upload imports nothing.
func (s *service) startExecWithInput(ctx context.Context, f api.Fleet, in *execQuery, w http.ResponseWriter, r *http.Request) error {
	before, err := s.execFromQuery(ctx, f, in)
	if err != nil {
		return err
	}
	input, err := s.storeInput(ctx, f, before.ID, r.Body)
	if err != nil {
		return err
	}
	e, err := s.execFromQuery(ctx, f, in) // an upload takes long
	if err != nil || e.Account != before.Account {
		return cmp.Or(err, apitypes.ErrNoApp(in.Name))
	}
	e.Input = input
	if _, err := s.node.Commit(ctx, f.Caller(ctx), e.Put()); err != nil {
		return problem(err)
	}
	return write(w, e.AppExec)
}

func (s *service) execFromQuery(ctx context.Context, f api.Fleet, in *execQuery) (*state.Exec, error) {
	if err := checkLegalHold(ctx, f); err != nil {
		return nil, err
	}
	_, a, err := existingApp(ctx, f, in.Name)
	if err != nil {
		return nil, err
	}
	request := apitypes.ExecRequest{Replica: in.Replica, User: in.User}
	if json.Unmarshal([]byte(in.Command), &request.Command) != nil || len(request.Command) == 0 {
		return nil, api.RefuseField("query.command", nil, `is not a JSON array such as ["psql","shop"]`)
	}
	return s.newExec(ctx, f, execOrder{ExecRequest: request, app: a})
}

// storeInput counts a customer's input as an upload. It is noted under id: under its digest, it could be run as an unchecked image.
func (s *service) storeInput(ctx context.Context, f api.Fleet, id string, body io.Reader) (hostapi.Image, error) {
	customer := f.Customer(ctx)
	if customer != "" {
		done, err := s.admitUpload(f.View(), customer, false)
		if err != nil {
			return hostapi.Image{}, err
		}
		defer done()
	}
	input, err := s.images.AddFile(body)
	switch p := api.BodyFault(err); {
	case p != nil:
		return input, p
	case errors.Is(err, imagestore.ErrFull):
		return input, api.Refuse(wire.CodeConflict, "there is no room for the input on this node's disk")
	case err != nil || customer == "":
		return input, err
	}
	return input, s.noteUpload(ctx, f, hostapi.Image{Digest: id, Size: input.Size}, false)
}
