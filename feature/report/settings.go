package report

import (
	"cmp"
	"context"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/when"
)

// settingsID is the id of the only object with reportSettings.
const settingsID = "fleet"

// reportSettings are the same for the whole fleet.
type reportSettings struct {
	KeepDays int    `json:"keep_days,omitempty" minimum:"1" maximum:"3650" doc:"After how many days a report is deleted; 30 by default"`
	Quiet    string `json:"quiet,omitempty" maxLength:"32" doc:"How long the abuse must have stopped until its case is closed, 20s to 7d; 1h by default"`
}

func settingsOf(view *fsm.View) reportSettings {
	s, _ := kindSettings.Get(view, settingsID)
	return reportSettings{KeepDays: cmp.Or(s.KeepDays, 30), Quiet: cmp.Or(s.Quiet, "1h")}
}

func (s reportSettings) quiet() time.Duration {
	d, _ := wire.ParseDuration(s.Quiet)
	return cmp.Or(d, time.Hour)
}

type settingsInput struct {
	api.WriteInput
	Body reportSettings
}

// putSettings changes the settings that a request has, and keeps the others.
func putSettings(ctx context.Context, f api.Fleet, in *settingsInput) (*feature.Output[reportSettings], error) {
	view, err := f.ReadStrong(ctx)
	if err != nil {
		return nil, err
	}
	s := settingsOf(view)
	s.KeepDays, s.Quiet = cmp.Or(in.Body.KeepDays, s.KeepDays), cmp.Or(when.Canonical(in.Body.Quiet), s.Quiet)
	if d, err := wire.ParseDuration(s.Quiet); err != nil || d < countDelay || d > unfoundedFor {
		return nil, api.RefuseField("body.quiet", s.Quiet, "want a duration from 20s to 7d, for example 1h")
	}
	if _, err := f.Propose(ctx, in.WriteInput, kindSettings.Put(settingsID, s, nil), nil); err != nil {
		return nil, err
	}
	return &feature.Output[reportSettings]{Body: s}, nil
}
