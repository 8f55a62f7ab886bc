package backups

import (
	"context"
	"net/http"
	"path/filepath"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

type requestOutput struct{ api.WriteHeaders }

func requestRoute(now func() time.Time) api.Route {
	return api.Handle(api.Operation{
		Method: http.MethodPost, Path: schedulePath + "/run", ID: "run-backup-schedule",
		Summary: "Have each voter write a backup now, as it does on schedule",
		Status:  http.StatusNoContent, Scope: fsm.ScopeAdmin, Codes: []wire.Code{wire.CodeConflict, wire.CodeUpgrade},
	}, func(ctx context.Context, f api.Fleet, in *api.WriteInput) (*requestOutput, error) {
		view, asked := f.View(), request{At: now().UTC()}
		if planOf(view, "").Off {
			return nil, api.Refuse(wire.CodeConflict, "backups are turned off; turn them on first")
		}
		if requests.CheckFormat(view, &asked) != nil {
			return nil, api.Refuse(wire.CodeUpgrade, "this is possible once the upgrade of the fleet is final; until then, download a backup")
		}
		res, err := f.Propose(ctx, *in, requests.Put(scheduleID, asked, nil), api.Fields{})
		if err != nil {
			return nil, err
		}
		return &requestOutput{api.Wrote(res, 0)}, nil
	})
}

// isRequested reports whether an admin has asked for a backup since last was made. It compares log indexes, because clocks can differ.
func (p *plan) isRequested(last *result) bool {
	file, _ := series{fleet: p.fleet, node: last.Node, epoch: p.epoch}.parse(filepath.Base(last.File))
	return file.index < p.requestIndex
}
