package sense

import (
	"context"
	"net/http"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

type resetInput struct {
	api.WriteInput
	ID   string `path:"id" maxLength:"255" doc:"As for setting thresholds"`
	Kind string `path:"kind" maxLength:"64"`
}

func resetRoute() api.Route {
	return api.Handle(api.Operation{
		Method: http.MethodDelete, Path: "/v1/ceilings/{id}/{kind}", ID: "delete-ceiling",
		Summary: "Remove a threshold, so that a more general one or the default applies", Status: http.StatusNoContent,
		Scope: fsm.ScopeAdmin, Codes: []wire.Code{wire.CodeNotFound, wire.CodeAmbiguous, wire.CodeRevision},
	}, resetThreshold)
}

func resetThreshold(ctx context.Context, f api.Fleet, in *resetInput) (*struct{}, error) {
	id, err := thresholdsObject(f, in.ID, &Thresholds{in.Kind: 0})
	if err != nil {
		return nil, err
	}
	stored, _ := kindThresholds.Object(f.View(), id)
	set, _ := kindThresholds.Decode(stored)
	if _, given := set[in.Kind]; !given {
		if f.Answered(ctx, in.Key) {
			return nil, nil
		}
		return nil, api.Refuse(wire.CodeNotFound, "%v has no threshold %s of its own", api.Echo(in.ID), in.Kind)
	}
	delete(set, in.Kind)
	var op fsm.Op = kindThresholds.Replace(id, set, stored)
	if len(set) == 0 {
		op = kindThresholds.Delete(id, stored.Revision)
	}
	_, err = f.Propose(ctx, in.WriteInput, op, api.Fields{})
	return nil, err
}
