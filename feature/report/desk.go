package report

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/feature/internal/customers"
	"github.com/palisade/palisade/feature/report/internal/parse"
	"github.com/palisade/palisade/feature/report/internal/record"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/login"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/tenancy"
)

// desk takes in the reports that come to this node, and keeps them.
type desk struct {
	node      feature.Node
	read      parser
	store     *store
	originals *originals
	past      tenancy.Reader
	senders   *login.Limiter
	turn      chan struct{} // one report is read at a time, so that a flood of them takes one core and little memory
}

func newDesk(n feature.Node, s *store, read parser) *desk {
	return &desk{
		node: n, read: read, store: s, originals: newOriginals(&n, s), senders: login.NewLimiter(time.Now), turn: make(chan struct{}, 1),
	}
}

// senderLimit is the rate of reports from one domain: 1,800 an hour, after a burst.
func senderLimit() login.Limit { return login.Limit{Burst: 200, Every: 2 * time.Second} }

// submission describes the request that brings a mail.
type submission struct {
	id      string // the same for each delivery attempt
	leader  string
	byStaff bool         // the caller is an operator or admin
	audit   func() error // records the request, once. It is not called for a mail that is turned away, so retries don't fill the log
}

// take reads a mail or file, and stores it. It makes a report of it, or one for each of our addresses in a table, and returns the first.
// The same mail is taken only once. Errors are problems of the API.
func (d *desk) take(ctx context.Context, data []byte, s submission) (record.AbuseReport, error) {
	id := s.id
	own, err := d.store.files.Own()
	if err != nil {
		return record.AbuseReport{}, err
	}
	if known, err := d.store.get(own, id); err != nil || known != nil {
		return valueOf(known), err
	}
	read, err := d.parseReport(ctx, data)
	if err != nil {
		return record.AbuseReport{}, err
	}
	rateKey := fmt.Sprint(senderOf(read.Sender), read.Kind == parse.ChildAbuse, s.byStaff) // ordinary mail delays neither of these
	if wait := d.senders.Try(map[string]login.Limit{rateKey: senderLimit()}); wait > 0 {
		return record.AbuseReport{}, api.Refuse(wire.CodeTooManyReports, "too many reports come from this sender; try again in %s",
			wait.Round(time.Second)+time.Second)
	}
	holders, err := d.registry(ctx, s.leader, slices.Concat(read.Mentions, read.Sites))
	if err != nil {
		return record.AbuseReport{}, err
	}
	in := intake{admission: admission{desk: d, dir: own, submission: s}, holders: holders}
	in.common, in.original = d.prepare(id, data, &read)
	first, err := in.storeAll(ctx, holders.readingsOf(&read))
	if errors.Is(err, errFull) { // the mail server keeps the mail, and tries again
		return first, api.Refuse(wire.CodeNotReady, "%s", err)
	}
	return first, err
}

func idOf(data []byte) string {
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:8])
}

// prepare returns what all reports of a mail have in common, and what may be kept of the mail itself; nil if nothing may.
func (d *desk) prepare(id string, data []byte, read *parse.Report) (record.WholeReport, *original) {
	r := record.WholeReport{Text: read.Text, Pages: read.Pages, AbuseReport: record.AbuseReport{
		ID: id, Original: id, Node: d.node.ID, Received: d.node.Now().UTC(), Format: read.Format, Sender: read.Sender, Subject: read.Subject,
	}}
	unread := false
	for _, a := range read.Attachments {
		r.Attachments, unread = append(r.Attachments, record.Attachment(a)), unread || a.Unread != ""
	}
	if read.Cut {
		r.Notes = append(r.Notes, "It is too long, and was not read to its end.")
	}
	content := &original{Data: data}
	switch {
	case read.Kind == parse.ChildAbuse:
		content = conceal(&r)
	case read.NamesChildAbuse && unread:
		r.Original, r.Notes = "", append(r.Notes, "It mentions child abuse, so the original with its files was not kept.")
		return r, nil
	case storedSize(len(data)) > d.store.limit/2:
		d.store.overflow.recordLoss()
		r.Original, r.Notes = "", append(r.Notes, "The original was not kept, because it is too large for report.max_bytes.")
		return r, nil
	}
	return r, content
}

// conceal turns a report into an urgent notice of child abuse. It takes out the stranger's words, and returns them as the original.
func conceal(r *record.WholeReport) *original {
	content := noticeText(r.Subject, r.Text)
	r.Notes = append(r.Notes, "Only admins can download its text.")
	if n := len(r.Attachments); n > 0 {
		r.Notes = append(r.Notes, fmt.Sprintf("Attachments that were not kept: %d.", n))
	}
	r.Kind, r.Urgent = string(parse.ChildAbuse), true
	r.Subject, r.Text, r.Attachments, r.Pages = "", "", nil, nil
	return content
}

// reportOf returns the report for one reading of a mail.
func reportOf(r record.WholeReport, one *reading) record.WholeReport {
	if !r.Urgent {
		r.Kind, r.Text = string(one.kind), cmp.Or(one.text, r.Text)
	}
	r.Address, r.Port = one.claim.address.String(), one.claim.port
	if one.finding != nil {
		r.Finding = *one.finding
	}
	return r
}

// check sets the finding of a report. A customer who writes about his own VM is usually its victim, so a person decides then.
func (d *desk) check(ctx context.Context, r *record.WholeReport, e examination) (err error) {
	if f, _ := e.holder(e.claim, e.margin); r.DecidedBy == "" && f.Owner != "" && customers.WritesFrom(e.view, f.Owner, r.Sender) {
		r.Finding = f
		r.Result, r.Why = record.Unclear, "its sender is the customer who had this address"
		return nil
	}
	e.reporter, e.pages = r.Sender, r.Pages
	r.Finding, err = d.examine(ctx, r.Kind, e)
	if r.Urgent && !stillUrgent(d.node.View(), &r.AbuseReport) {
		r.Why = whyLaterNotice
	}
	return err
}

func valueOf(r *record.AbuseReport) record.AbuseReport {
	if r == nil {
		return record.AbuseReport{}
	}
	return *r
}

// historyWait is how long a report waits for the history of an address that has just changed hands.
const historyWait = 5 * time.Second

// registry returns a state whose history is up to date for the addresses of a report.
func (d *desk) registry(ctx context.Context, leader string, mentions []parse.Mention) (*registry, error) {
	index, unreadFrom, err := d.awaitPlatform(ctx, leader, mentions)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, historyWait)
	defer cancel()
	wait := d.node.Waiter(func(e *fsm.Event) bool { return e.Object != nil && e.Object.Kind == tenancy.Object })
	for ctx.Err() == nil {
		view := d.node.View()
		r := &registry{view: view, history: d.past.Read(view), now: d.node.Now(), unreadFrom: unreadFrom}
		behind := func(m parse.Mention) bool { return !view.Private(single(m.Address)) && !r.upToDate(m.Address) }
		if view.Index() >= index && !slices.ContainsFunc(mentions, behind) {
			return r, nil
		}
		wait(ctx, time.Second) // not every log entry has such an event
	}
	return nil, api.Refuse(wire.CodeNotReady, "the history of addresses is behind; try again")
}

// expire deletes old reports until ctx ends. It also counts the undecided reports again, including those of failed nodes.
func (d *desk) expire(ctx context.Context) error {
	select {
	case <-d.node.CaughtUp: // the settings may keep reports for longer than the default
	case <-ctx.Done():
		return nil
	}
	concerns := func(e *fsm.Event) bool {
		return e.Object != nil && (e.Object.Kind == kindSettings.Name() || d.store.urgent.Load() > 0 && incident.IsCaseID(e.Object.ID))
	}
	round := func(context.Context) (time.Duration, error) {
		view := d.node.View()
		before := d.node.Now().AddDate(0, 0, -settingsOf(view).KeepDays)
		err := errors.Join(d.store.endUrgency(view), d.store.expire(before))
		return reconcile.Idle, errors.Join(err, d.originals.expire(before, d.store.neededOriginals()))
	}
	return reconcile.Loop{Node: &d.node, Events: concerns, Every: time.Minute, Pause: time.Second, Reconcile: round}.Run(ctx)
}
