package report

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"time"

	"github.com/palisade/palisade/feature/report/internal/parse"
	"github.com/palisade/palisade/feature/report/internal/record"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/node/filestore"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// decision is what a person has decided about a report. Without an address, the report is dismissed.
type decision struct {
	ID, By, Leader string
	Origin         string // the node that has taken the report; "": the one that is asked
	Address        netip.Addr
	At             time.Time
	Kind           string // "": as the report says
}

// decided is the answer to a decision. Both fields are nil if the node does not have the report.
type decided struct {
	Report  *record.AbuseReport
	Problem *wire.Problem
}

// askDecide has the node that keeps a report carry out a decision.
const askDecide fsm.Question[decision, decided] = "report_decide"

// Decide answers askDecide.
func (d *desk) Decide(ctx context.Context, q decision) *decided {
	r, err := d.applyDecision(ctx, &q)
	if problem, refused := errors.AsType[*wire.Problem](err); refused {
		return &decided{Problem: problem}
	} else if err != nil {
		return &decided{Problem: api.Refuse(wire.CodeInternal, "%s: %s", d.node.ID, err)}
	}
	return &decided{Report: r}
}

// dirOf returns the files of this node, or its copy of those of another origin. It returns nil if there is no such copy.
func (d *desk) dirOf(s *filestore.Store, origin string) (*filestore.Dir, error) {
	if origin == "" || origin == d.node.ID {
		return s.Own()
	}
	orphans, _ := s.Orphans(origin) // a copy that can't be read is left out
	return orphans[origin], nil
}

// applyDecision stores the result of a decision, and returns the report; nil if this node does not have it.
func (d *desk) applyDecision(ctx context.Context, q *decision) (*record.AbuseReport, error) {
	dir, err := d.dirOf(d.store.files, q.Origin)
	if dir == nil {
		return nil, err
	}
	r, err := d.store.whole(dir, q.ID)
	if r == nil || err != nil {
		return nil, err
	}
	if q.Kind == string(parse.ChildAbuse) && r.Kind != q.Kind { // first, so that its files go even if the rest of the decision is refused
		if err := d.replaceByNotice(ctx, dir, r, q.Origin); err != nil {
			return nil, err
		}
	}
	earlierCase := r.Case
	if err := d.decide(ctx, r, q); err != nil {
		return nil, err
	}
	if r.Result == record.Dismissed || r.Case != earlierCase {
		if err := d.withdrawPages(ctx, dir, r, earlierCase); err != nil {
			return nil, err
		}
	}
	return &r.AbuseReport, d.store.update(dir, r)
}

// replaceByNotice deletes the files of a report that has turned out to be about child abuse, and conceals all reports from its mail.
func (d *desk) replaceByNotice(ctx context.Context, dir *filestore.Dir, r *record.WholeReport, origin string) error {
	files, err := d.dirOf(d.originals.files, origin)
	if files == nil {
		return errors.Join(fmt.Errorf("the original of %s is not on this node", r.ID), err)
	}
	mail, _, _ := strings.Cut(r.ID, "-") // see take
	all, err := d.store.wholes(dir, func(other *record.AbuseReport) bool { return other.ID != r.ID && strings.HasPrefix(other.ID, mail) })
	if err != nil {
		return err
	}
	all = append(all, r) // last, so that the decision can be repeated after an error
	var texts []string
	for _, one := range all {
		if err := d.removePages(ctx, one.Case, one.Pages); err != nil {
			return err
		}
		texts = append(texts, parse.WithoutFiles(one.Text))
	}
	if kept, _ := d.originals.get(files, mail); kept == nil || !kept.AdminsOnly { // a damaged one is replaced, too
		if err := d.originals.put(files, mail, noticeText(r.Subject, strings.Join(texts, "\n")), false); err != nil {
			return err
		}
	}
	for _, one := range all {
		one.Original = mail
		conceal(one)
		if err := d.store.update(dir, one); err != nil {
			return err
		}
	}
	return nil
}

func (d *desk) decide(ctx context.Context, r *record.WholeReport, q *decision) error {
	if i, has := shared.Incidents.Get(d.node.View(), r.Case); has && i.Ended == nil && i.Founded() {
		if r.Urgent && !q.Address.IsValid() { // the notice stays in its case
			r.Urgent, r.DecidedBy = false, q.By
			return nil
		}
		return api.Refuse(wire.CodeConflict, `its case is confirmed, and its policy would go on; run "palisade report close %s" first`, r.Case)
	}
	r.DecidedBy = q.By
	if !q.Address.IsValid() {
		r.Result, r.Why, r.Urgent = record.Dismissed, "", false
		return nil
	}
	if q.Kind != "" && r.Kind != string(parse.ChildAbuse) {
		r.Kind = q.Kind
	}
	holders, err := d.registry(ctx, q.Leader, []parse.Mention{{Address: q.Address, Last: q.At}})
	if err != nil {
		return err
	}
	assigned := claim{address: q.Address, first: q.At, last: q.At, port: r.Port}
	if err := d.check(ctx, r, examination{registry: holders, claim: assigned, leader: q.Leader, byStaff: true}); err != nil {
		return err
	}
	if r.Why == whyNoCase {
		return api.Refuse(wire.CodeConflict, `too many cases are open; close some with "palisade report close"`)
	}
	if r.Result == record.Unclear {
		return api.Refuse(wire.CodeConflict, "%s. If you know whose it is, block the VM yourself, and dismiss the report", r.Why)
	}
	return nil
}
