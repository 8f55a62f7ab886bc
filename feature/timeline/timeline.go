// Package timeline tells what happened in a stretch of time: incidents, blocks, changes of VMs, nodes and apps, problems and logins. It
// is a view of the audit, to which it adds what is wrong with nodes. It also keeps what the staff has marked as seen.
package timeline

import (
	"context"
	"strconv"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/node/nodereport"
	"github.com/palisade/palisade/internal/state/bans"
	"github.com/palisade/palisade/internal/util/when"
)

const timelinePath = "/v1/timeline"

// New returns the feature.
func New() feature.Feature {
	return feature.Feature{Name: "timeline", Commands: &commands{}, New: func(n feature.Node) feature.Parts {
		m := &marker{node: n}
		topic, answer := askRun.By(m.answer)
		return feature.Parts{
			Routes: append(seenRoutes(), api.Get(
				timelinePath, "timeline", "Say what happened: incidents, blocks, moves of VMs, problems and logins, the latest first",
				fsm.ScopeViewer, new(index).list, wire.CodeAmbiguous,
			)),
			Loops:    []feature.Loop{{Name: "run marker", Run: m.Run}},
			Leading:  []feature.Loop{{Name: "trouble of nodes", Run: (&witness{node: n}).Run}},
			Reported: nodereport.Contribution{Sections: []nodereport.Section{runSection()}},
			Answers:  map[string]fsm.Answerer{topic: answer},
		}
	}}
}

type listInput struct {
	Since   string `query:"since" maxLength:"40" default:"12h" doc:"How long ago it begins, or a time, which is in UTC unless it names a zone" example:"12h"`
	Until   string `query:"until" maxLength:"40" doc:"How long ago it ends, or a time; empty for now" example:"2026-12-24T06:00:00Z"`
	VM      string `query:"vm" maxLength:"255" doc:"Only what is about this VM: its id, or a name that only one has"`
	Account string `query:"account" maxLength:"255" doc:"Only what is about this account or a VM of it"`
	Address string `query:"address" maxLength:"64" doc:"Only what is about this address or prefix, or a VM that has an address in it"`
	Actor   string `query:"actor" maxLength:"255" doc:"Only what this person or program did: user:ann, or ann"`
	Search  string `query:"search" maxLength:"255" doc:"Only what is about the VM, account, address or actor that this text names"`
	Group   bool   `query:"group" doc:"The blocks of a bulk action are one moment, with a count"`
	Limit   int    `query:"limit" minimum:"1" maximum:"1000" default:"100"`
	Cursor  string `query:"cursor" maxLength:"20" doc:"Value of next in the page before"`

	Ban bans.Filter `query:"ban" enum:"true,false" doc:"true: only bans; false: everything else"`
}

// Timeline is the body of GET /v1/timeline.
type Timeline struct {
	Items []Moment `json:"items" nullable:"false" doc:"The latest first"`
	Next  *string  `json:"next" doc:"For the parameter cursor; null at the end. A page can be short or empty before the end"`
	// Since and Until are the ends of the whole stretch.
	Since time.Time `json:"since"`
	Until time.Time `json:"until"`

	Incomplete bool `json:"incomplete,omitempty" doc:"This node's audit log lacks records of the time that this page covers"`
}

func (x *index) list(ctx context.Context, f api.Fleet, in *listInput) (*feature.Output[Timeline], error) {
	now := time.Now().UTC()
	since, err := readTime("since", in.Since, now)
	if err != nil {
		return nil, err
	}
	until, err := readTime("until", in.Until, now)
	if err != nil {
		return nil, err
	}
	if !since.Before(until) {
		return nil, api.RefuseField("query.since", in.Since, "must be before until")
	}
	about, err := subjectOf(ctx, f, in)
	if err != nil {
		return nil, err
	}
	w := walk{audit: f.Audit(), view: f.View(), past: f.Past(), about: about, since: since, until: until, limit: in.Limit}
	w.group, w.services, w.logins = in.Group, f.Services(), f.Needs(ctx, fsm.ScopeAuditor, "logins") == nil
	w.index, w.bans = x, in.Ban
	end := w.view.AuditHead().Seq
	switch {
	case in.Cursor != "":
		if end, err = strconv.ParseUint(in.Cursor, 10, 64); err != nil {
			return nil, api.RefuseField("query.cursor", in.Cursor, "is not a value of next in a response")
		}
		end = min(end, w.view.AuditHead().Seq)
	case in.Until != "":
		if end, err = w.lastUntil(ctx, end); err != nil {
			return nil, unread(err)
		}
	}
	next, err := w.back(ctx, end)
	if err != nil {
		return nil, unread(err)
	}
	out := Timeline{Items: w.items, Since: since, Until: until, Incomplete: w.incomplete}
	if next > 0 {
		out.Next = new(strconv.FormatUint(next, 10))
	}
	return &feature.Output[Timeline]{Body: out}, nil
}

func unread(err error) error {
	return api.Refuse(wire.CodeInternal, "the audit log of this node can't be read: %s; another node may have it", err)
}

// readTime reads a time, or how long ago it was. An empty text is now.
func readTime(field, text string, now time.Time) (time.Time, error) {
	if text == "" {
		return now, nil
	}
	at, err := when.Parse(text, now.UTC(), when.Past)
	if err != nil {
		return time.Time{}, api.RefuseField("query."+field, text, "%s", err)
	}
	return at.Time.UTC(), nil
}
