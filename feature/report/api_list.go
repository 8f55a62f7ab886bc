package report

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/internal/stored"
	"github.com/palisade/palisade/feature/report/internal/record"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/node/filestore"
)

type listInput struct {
	Result  string `query:"result" enum:"confirmed,not_seen,not_measurable,not_ours,former_owner,unclear,dismissed,exposed" doc:"Only reports with this result"`
	Case    string `query:"case" maxLength:"255" doc:"Only the reports of this incident"`
	Account string `query:"account" maxLength:"255" doc:"Only reports about VMs that this account had at that time"`
	Waiting bool   `query:"waiting" doc:"Only reports that wait for a person, urgent ones first"`
	Limit   int    `query:"limit" minimum:"1" maximum:"1000" default:"100"`
}

func (q *listInput) selects(r *record.AbuseReport) bool {
	if q.Waiting && !waits(r) {
		return false
	}
	return cmp.Or(q.Result, r.Result) == r.Result && cmp.Or(q.Case, r.Case) == r.Case && cmp.Or(q.Account, r.Owner) == r.Owner
}

// first sorts reports, and returns as many as were asked for.
func (q *listInput) first(all []record.AbuseReport) []record.AbuseReport {
	slices.SortFunc(all, func(a, b record.AbuseReport) int {
		switch {
		case q.Waiting && a.Urgent && !b.Urgent:
			return -1
		case q.Waiting && b.Urgent && !a.Urgent:
			return 1
		}
		return cmp.Or(b.Received.Compare(a.Received), strings.Compare(a.ID, b.ID))
	})
	return append([]record.AbuseReport{}, all[:min(len(all), q.Limit)]...)
}

// reportList is the body of GET /v1/reports.
type reportList struct {
	Items  []record.AbuseReport `json:"items" nullable:"false"`
	Total  int                  `json:"total"`
	Silent []wire.SilentNode    `json:"silent" nullable:"false" doc:"Nodes that did not answer, and of whose reports no other node has a copy"`
}

// askList asks a node for the newest of its reports.
const askList fsm.Question[listInput, reportList] = "report_list"

// List answers askList.
func (d *desk) List(dir *filestore.Dir, q listInput) *reportList {
	view := d.node.View()
	all, err := d.store.list(dir, func(r *record.AbuseReport) bool {
		update(view, r)
		return q.selects(r)
	})
	if err != nil {
		d.node.Log.Warn("abuse reports can't be read", "err", err)
		return nil
	}
	return &reportList{Items: q.first(all), Total: len(all)}
}

func list(ctx context.Context, f api.Fleet, in *listInput) (*feature.Output[reportList], error) {
	answers := stored.Ask(ctx, f, 0, askList, *in)
	out, listed := reportList{Silent: answers.Missing()}, map[string]bool{}
	for _, a := range answers.Of {
		out.Total += a.Total
		for _, r := range a.Items {
			if listed[r.ID] {
				out.Total--
				continue
			}
			out.Items, listed[r.ID] = append(out.Items, r), true
		}
	}
	out.Items = in.first(out.Items)
	return &feature.Output[reportList]{Body: out}, nil
}

// askOne asks a node for a report, by its id. The answer is empty if the node does not have it.
const askOne fsm.Question[string, []record.WholeReport] = "report_one"

// One answers askOne.
func (d *desk) One(dir *filestore.Dir, id string) *[]record.WholeReport {
	r, err := d.store.whole(dir, id)
	switch {
	case err != nil:
		d.node.Log.Warn("an abuse report can't be read", "err", err)
		return nil
	case r == nil:
		return &[]record.WholeReport{}
	}
	update(d.node.View(), &r.AbuseReport)
	return &[]record.WholeReport{*r}
}

// located is a report with the node that has taken it, and the node that answers for that one.
type located struct {
	record.WholeReport
	origin, holder string
}

// find returns a report from each node that has taken it, or an error if none has.
func find(ctx context.Context, f api.Fleet, id string) (copies []located, err error) {
	answers := stored.Ask(ctx, f, 0, askOne, id)
	for _, origin := range slices.Sorted(maps.Keys(answers.Of)) {
		for _, r := range *answers.Of[origin] {
			copies = append(copies, located{r, origin, answers.Holder[origin]})
		}
	}
	switch silent := answers.Silent; {
	case len(copies) > 0:
		return copies, nil
	case len(silent) > 0:
		return nil, api.Refuse(wire.CodeNotReady, "no node that answers has this report; %s did not answer", silent[0].Node)
	}
	return nil, api.Refuse(wire.CodeNotFound, "there is no report %s; reports are deleted after %d days", api.Echo(id),
		settingsOf(f.View()).KeepDays)
}

func show(ctx context.Context, f api.Fleet, in *idInput) (*feature.Output[record.WholeReport], error) {
	copies, err := find(ctx, f, in.ID)
	if err != nil {
		return nil, err
	}
	return &feature.Output[record.WholeReport]{Body: copies[0].WholeReport}, nil
}
