package apps

import (
	"context"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/live"
	"github.com/palisade/palisade/feature/apps/internal/logstore"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/internal/node/fanout"
)

type logsInput struct {
	Name   string    `path:"name" maxLength:"255"`
	Since  time.Time `query:"since" doc:"Only lines that were written since this time"`
	Limit  int       `query:"limit" minimum:"1" maximum:"5000" default:"200"`
	Place  string    `query:"place" maxLength:"64" doc:"Only lines of this replica"`
	Cursor string    `query:"cursor" maxLength:"128" doc:"The field next of a response, to get the lines before those of that response"`
}

func (s *service) showLogs(ctx context.Context, f api.Fleet, in *logsInput) (*feature.Output[apitypes.AppLines], error) {
	limit := min(in.Limit, apitypes.MaxLines)
	q := logstore.Query{App: in.Name, Since: in.Since, Limit: limit + 1, Place: in.Place} // one more line shows that there are earlier ones
	a, known := state.Apps.Get(s.node.View(), in.Name)
	owner := a
	if !known {
		owner, _ = state.EndedApps.Get(s.node.View(), in.Name)
	}
	if !mayUse(ctx, f, owner.Account) {
		return nil, apitypes.ErrNoApp(in.Name)
	}
	if known || !owner.Ended.IsZero() {
		q.Prefix = owner.PlacePrefix()
	}
	if in.Cursor != "" {
		if q.Before = logstore.ParseCursor(in.Cursor); q.Before == nil {
			return nil, api.RefuseField("query.cursor", in.Cursor, "is not a valid cursor: send the field next of an earlier response")
		}
	}
	var all []logstore.Line
	if own := s.logs.Answer(ctx, q); own != nil {
		all = *own
	}
	answers, silent := fanout.Ask(ctx, live.OtherNodes(&s.node), logstore.AskLines, q)
	for _, answer := range answers {
		all = append(all, *answer.Answer...)
	}
	if !known && len(all) == 0 {
		return nil, apitypes.ErrNoApp(in.Name)
	}
	out := apitypes.AppLines{Items: []apitypes.AppLine{}}
	staff := f.Customer(ctx) == ""
	if staff {
		out.Silent = silent
	}
	if all = logstore.Newest(all, q.Limit); len(all) > limit {
		all = all[1:]
		out.Next = new(all[0].Cursor())
	}
	for _, l := range all {
		line := apitypes.AppLine{Place: l.Place, Time: l.Time, Text: l.Text, Number: l.Number}
		if staff {
			line.Host = l.Host
		}
		out.Items = append(out.Items, line)
	}
	return &feature.Output[apitypes.AppLines]{Body: out}, nil
}
