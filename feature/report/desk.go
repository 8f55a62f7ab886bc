package report

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/feature/incident"
	"github.com/palisade/palisade/feature/report/internal/parse"
	"github.com/palisade/palisade/feature/report/internal/record"
	"github.com/palisade/palisade/feature/tenancy"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/login"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/loop"
)

// desk takes in the reports that come to this node, and keeps them.
type desk struct {
	node    feature.Node
	store   *store
	past    tenancy.Reader
	senders *login.Limiter
	turn    chan struct{} // one report is read at a time, so that a flood of them takes one core and little memory
}

func newDesk(n feature.Node, s *store) *desk {
	return &desk{node: n, store: s, senders: login.NewLimiter(time.Now), turn: make(chan struct{}, 1)}
}

// senderLimit is the rate of reports from one domain: 1,800 an hour, after a burst.
func senderLimit() login.Limit { return login.Limit{Burst: 200, Every: 2 * time.Second} }

// take reads a report, checks it, adds it to its case and stores it. The same report is taken only once. Errors are problems of the API.
func (d *desk) take(ctx context.Context, data []byte, leader string) (record.AbuseReport, error) {
	sum := sha256.Sum256(data)
	id := hex.EncodeToString(sum[:8])
	own, err := d.store.files.Own()
	if err != nil {
		return record.AbuseReport{}, err
	}
	if known, err := d.store.get(own, id); err != nil || known != nil {
		return valueOf(known), err
	}
	read, err := parse.Read(data, d.node.Now())
	if err != nil {
		return record.AbuseReport{}, httpapi.Refuse(wire.CodeInvalid, "%s", err)
	}
	domain := strings.ToLower(read.Sender[strings.LastIndex(read.Sender, "@")+1:])
	if wait := d.senders.Try(map[string]login.Limit{domain: senderLimit()}); wait > 0 {
		return record.AbuseReport{}, httpapi.Refuse(wire.CodeTooManyReports, "too many reports come from this sender; try again in %s",
			wait.Round(time.Second)+time.Second)
	}
	r := record.AbuseReport{
		ID: id, Node: d.node.ID, Received: d.node.Now().UTC(), Format: read.Format, Kind: string(read.Kind), Sender: read.Sender,
		Subject: read.Subject,
	}
	holders, err := d.registry(ctx, read.Mentions)
	if err != nil {
		return r, err
	}
	if c, none := holders.claimOf(read.Mentions); none != nil {
		r.Finding = *none
	} else if r.Finding, err = d.examine(ctx, r.Kind, examination{registry: holders, claim: c, margin: clockError, leader: leader, reporter: r.Sender}); err != nil {
		return r, err
	}
	if err := d.store.add(own, &r, read.Text); errors.Is(err, errFull) {
		return r, httpapi.Refuse(wire.CodeNotReady, "%s", err)
	} else if err != nil {
		return r, err
	}
	return r, nil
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
func (d *desk) registry(ctx context.Context, mentions []parse.Mention) (*registry, error) {
	ctx, cancel := context.WithTimeout(ctx, historyWait)
	defer cancel()
	wait := d.node.Waiter(func(e *fsm.Event) bool { return e.Object != nil && e.Object.Kind == tenancy.Object })
	for ctx.Err() == nil {
		view := d.node.View()
		r := &registry{view: view, history: d.past.Read(view), now: d.node.Now()}
		if !slices.ContainsFunc(mentions, func(m parse.Mention) bool { return !view.Private(single(m.Address)) && !r.upToDate(m.Address) }) {
			return r, nil
		}
		wait(ctx, 0)
	}
	return nil, httpapi.Refuse(wire.CodeNotReady, "the history of addresses is behind; try again")
}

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
		return &decided{Problem: httpapi.Refuse(wire.CodeInternal, "%s: %s", d.node.ID, err)}
	}
	return &decided{Report: r}
}

// applyDecision stores the result of a decision, and returns the report; nil if this node does not have it.
func (d *desk) applyDecision(ctx context.Context, q *decision) (*record.AbuseReport, error) {
	dir, err := d.store.files.Own()
	if q.Origin != "" && q.Origin != d.node.ID {
		orphans, _ := d.store.files.Orphans(q.Origin) // a copy that can't be read is left out
		dir = orphans[q.Origin]
	}
	if dir == nil {
		return nil, err
	}
	r, err := d.store.get(dir, q.ID)
	if r == nil {
		return nil, err
	}
	if err := d.decide(ctx, r, q); err != nil {
		return nil, err
	}
	return r, d.store.update(dir, r)
}

func (d *desk) decide(ctx context.Context, r *record.AbuseReport, q *decision) (err error) {
	if i, has := feature.GetObject[incident.Incident](d.node.View(), incident.Object, r.Case); has && i.Ended == nil && i.Founded() {
		return httpapi.Refuse(wire.CodeConflict, `its case is confirmed, and its policy would go on; run "palisade report close %s" first`, r.Case)
	}
	r.DecidedBy = q.By
	if !q.Address.IsValid() {
		r.Result, r.Why = record.Dismissed, ""
		return nil
	}
	if q.Kind != "" && r.Kind != string(parse.ChildAbuse) {
		r.Kind = q.Kind
	}
	holders, err := d.registry(ctx, []parse.Mention{{Address: q.Address}})
	if err != nil {
		return err
	}
	if r.Finding, err = d.examine(ctx, r.Kind, examination{registry: holders, claim: claim{address: q.Address, first: q.At, last: q.At}, leader: q.Leader, reporter: r.Sender}); err != nil {
		return err
	}
	if r.Result == record.Unclear {
		return httpapi.Refuse(wire.CodeConflict, "%s. If you know whose it is, block the VM yourself, and dismiss the report", r.Why)
	}
	return nil
}

// expire deletes old reports until ctx ends. It also counts the undecided reports again, including those of failed nodes.
func (d *desk) expire(ctx context.Context) error {
	select {
	case <-d.node.CaughtUp: // the settings may keep reports for longer than the default
	case <-ctx.Done():
		return nil
	}
	wait := d.node.Waiter(func(e *fsm.Event) bool { return e.Object != nil && e.Object.Kind == kindSettings })
	for ctx.Err() == nil {
		if err := d.store.expire(d.node.Now().AddDate(0, 0, -settingsOf(d.node.View()).KeepDays)); err != nil {
			d.node.Log.Warn("old abuse reports can't be deleted", "err", err)
		}
		if loop.Sleep(ctx, time.Second) {
			wait(ctx, time.Minute)
		}
	}
	return nil
}
