package backups

import (
	"context"
	"net/http"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/overview"
)

const schedulePath = "/v1/backup-schedule"

type getOutput struct {
	ETag string `header:"ETag"`
	Body shared.BackupSchedule
}

type putInput struct {
	api.WriteInput
	api.MatchInput
	api.CreateInput
	Body shared.BackupSchedule
}

type putOutput struct {
	api.WriteHeaders
	Body shared.BackupSchedule
}

type deleteInput struct {
	api.WriteInput
	api.MatchInput
}

func routes(now func() time.Time, defaultFolder string) []api.Route {
	return []api.Route{
		api.Get(schedulePath, "backup-schedule", "Show the backup schedule, unless it is the default one", api.ScopeInfrastructure,
			getSchedule, wire.CodeNotFound),
		api.Handle(api.Operation{
			Method: http.MethodPut, Path: schedulePath, ID: "put-backup-schedule", Summary: "Create or replace the backup schedule",
			Scope: fsm.ScopeAdmin, Codes: []wire.Code{wire.CodeRevision, wire.CodeUpgrade},
		}, func(ctx context.Context, f api.Fleet, in *putInput) (*putOutput, error) {
			if err := normalize(&in.Body, defaultFolder); err != nil {
				return nil, err
			}
			return putSchedule(ctx, f, in)
		}),
		api.Handle(api.Operation{
			Method: http.MethodDelete, Path: schedulePath, ID: "delete-backup-schedule",
			Summary: "Return to the default schedule, and keep all files",
			Status:  http.StatusNoContent, Scope: fsm.ScopeAdmin, Codes: []wire.Code{wire.CodeNotFound, wire.CodeRevision, wire.CodeUpgrade},
		}, deleteSchedule),
		requestRoute(now),
		api.Get(overview.BackupsPath, "backup-status", "Show the latest scheduled backup of each voter", api.ScopeInfrastructure,
			func(ctx context.Context, f api.Fleet, in *api.ReadInput) (*feature.Output[overview.BackupStatus], error) {
				view, _, err := f.Read(ctx, *in)
				if err != nil {
					return nil, err
				}
				return &feature.Output[overview.BackupStatus]{Body: statusOf(view, defaultFolder, now())}, nil
			}),
	}
}

func getSchedule(ctx context.Context, f api.Fleet, in *api.ReadInput) (*getOutput, error) {
	view, _, err := f.Read(ctx, *in)
	if err != nil {
		return nil, err
	}
	p := planOf(view, "")
	if p.isDefault() {
		return nil, api.Refuse(wire.CodeNotFound, "the fleet has the default schedule, which %s shows", overview.BackupsPath)
	}
	return &getOutput{ETag: api.ETag(p.revision), Body: p.BackupSchedule}, nil
}

func putSchedule(ctx context.Context, f api.Fleet, in *putInput) (*putOutput, error) {
	revision, err := in.Revision()
	if err != nil {
		return nil, err
	}
	_, exists := shared.BackupSchedules.Object(f.View(), scheduleID)
	if err := f.MayCreate(ctx, in.CreateInput, in.Key, exists, "a backup schedule"); err != nil {
		return nil, err
	}
	op := shared.BackupSchedules.Put(scheduleID, in.Body, nil)
	op.IfRevision = revision
	res, err := f.Propose(ctx, in.WriteInput, op, revisionField(in.MatchInput))
	if err != nil {
		return nil, err
	}
	if res.Object == nil {
		return nil, api.Refuse(wire.CodeInternal, "the write was committed at index %d, but its result has no object", res.Index)
	}
	return &putOutput{WriteHeaders: api.Wrote(res, res.Object.Revision), Body: in.Body}, nil
}

func deleteSchedule(ctx context.Context, f api.Fleet, in *deleteInput) (*struct{}, error) {
	revision, err := in.Revision()
	if err != nil {
		return nil, err
	}
	_, err = f.Propose(ctx, in.WriteInput, shared.BackupSchedules.Delete(scheduleID, revision), revisionField(in.MatchInput))
	return nil, err
}

func revisionField(in api.MatchInput) api.Fields {
	return api.Fields{"if_revision": {Location: "header.If-Match", Value: in.IfMatch}}
}
