// Package timeline tells what happened in a stretch of time: incidents, blocks, changes of VMs, nodes and apps, problems and logins. It
// is a view of the audit, to which it adds what is wrong with nodes, and what lists had. It also keeps what the staff has marked as seen.
package timeline

import (
	"context"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/timeline/internal/listhistory"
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
		h := &handler{journal: listhistory.New(n)}
		listsTopic, listsAnswer := askLists.By(h.answer)
		return feature.Parts{
			Routes: append(seenRoutes(), api.Get(
				timelinePath, "timeline", "Say what happened: incidents, blocks, moves of VMs, problems and logins, the latest first",
				fsm.ScopeViewer, h.list, wire.CodeAmbiguous,
			)),
			Loops:    []feature.Loop{{Name: "run marker", Run: m.Run}, {Name: "history of lists", Run: h.journal.Run}},
			Leading:  []feature.Loop{{Name: "trouble of nodes", Run: (&witness{node: n}).Run}},
			Reported: nodereport.Contribution{Sections: []nodereport.Section{runSection()}},
			Answers:  map[string]fsm.Answerer{topic: answer, listsTopic: listsAnswer},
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
	Cursor  string `query:"cursor" maxLength:"48" doc:"Value of next in the page before"`

	Ban bans.Filter `query:"ban" enum:"true,false" doc:"true: only bans; false: everything else"`
}

// handler answers requests for the timeline.
type handler struct {
	index   index
	journal *listhistory.Journal
}

// answer answers askLists. It claims nothing beyond the time of this node's state, which may lag.
func (h *handler) answer(ctx context.Context, q listhistory.Question) *map[string]*listhistory.History {
	return new(h.journal.Read(ctx, q, time.Time{}))
}

func (h *handler) list(ctx context.Context, f api.Fleet, in *listInput) (*feature.Output[wire.Timeline], error) {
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
	w.index, w.bans = &h.index, in.Ban
	begin, err := w.begin(ctx, in)
	if err != nil {
		return nil, err
	}
	w.about.lists = listsOf(ctx, f, h.journal, &w.about, listhistory.Period{From: since, Until: until})
	record, err := w.back(ctx, begin.record)
	if err != nil {
		return nil, unread(err)
	}
	var ofLists []Moment
	if in.Ban.Selects(false) {
		ofLists = begin.remaining(w.about.lists.moments(&w.about), since)
	}
	next, err := w.interleave(ctx, ofLists, record)
	if err != nil {
		return nil, unread(err)
	}
	out := wire.Timeline{Items: []wire.Moment{}, Next: next.text(), Since: since, Until: until, Incomplete: w.incomplete}
	for _, m := range w.items {
		out.Items = append(out.Items, m.Moment)
	}
	w.about.lists.addGaps(&out)
	return &feature.Output[wire.Timeline]{Body: out}, nil
}

// begin returns where the requested page begins.
func (w *walk) begin(ctx context.Context, in *listInput) (c cursor, err error) {
	head := w.view.AuditHead().Seq
	c = cursor{record: head, lists: w.until}
	switch {
	case in.Cursor != "":
		if c, err = parseCursor(in.Cursor); err != nil {
			return c, api.RefuseField("query.cursor", in.Cursor, "is not a value of next in a response")
		}
		c.record = min(c.record, head)
	case in.Until != "":
		if c.record, err = w.lastUntil(ctx, head); err != nil {
			return c, unread(err)
		}
	}
	return c, nil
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
