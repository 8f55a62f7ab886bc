package statements

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/feature/internal/stored"
	"github.com/palisade/palisade/feature/quota/internal/archive"
	"github.com/palisade/palisade/feature/quota/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/node/fanout"
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/state/tenancy"
)

const (
	// closeAfter is the time from the end of a period to its statement. It is also the longest wait for a silent node.
	closeAfter = time.Hour
	closeEvery = time.Hour
	// The pause between two calls to a silent node grows from firstRetry to lastRetry.
	firstRetry, lastRetry = 5 * time.Second, 10 * time.Minute
	// recentMonths are checked in each round. A period that has just ended began in one of them. Older ones are checked once a day.
	recentMonths = 3
	// maxBatchBytes keeps a file well within what one node can send to another.
	maxBatchBytes = 2 << 20
)

// errNodeSilent postpones closing.
var errNodeSilent = errors.New("a node does not answer")

// Closer closes ended periods into statements, and corrects these when late data arrives. It runs on the leader. A new leader needs nothing
// from the old one.
type Closer struct {
	Node    feature.Node
	Archive *Archive
	Tenancy *tenancy.Reader

	silent     map[string]silence  // by node
	retry      time.Duration       // after errNodeSilent
	checkedAll time.Time           // by the monotonic clock
	checked    map[string][32]byte // by month: a hash of the ended lines when they last needed no statement
}

// silence says when a node first and last failed to answer, by the monotonic clock.
type silence struct{ first, last time.Time }

// Reset forgets what earlier rounds have learned. A new leader calls it before its first round.
func (c *Closer) Reset() {
	c.silent, c.checked, c.checkedAll = map[string]silence{}, map[string][32]byte{}, time.Time{}
}

// Run works until ctx ends.
func (c *Closer) Run(ctx context.Context) error {
	c.Reset()
	return reconcile.Loop{
		Node: &c.Node, Delay: firstRetry, Every: closeEvery, While: mayHaveStatements, Deadline: 10 * time.Minute, Reconcile: c.Round,
	}.Run(ctx)
}

// mayHaveStatements reports whether the fleet has ever counted traffic. A restored state may have forgotten that.
func mayHaveStatements(view *fsm.View) bool {
	return state.KindProgress.Count(view) > 0 || archive.Epoch(view) > 1
}

// Round issues the statements that are due. If a node is silent, it returns when to try again.
func (c *Closer) Round(ctx context.Context) (time.Duration, error) {
	if !mayHaveStatements(c.Node.View()) {
		return reconcile.Idle, nil
	}
	began := time.Now()
	err := c.closeAll(ctx)
	if errors.Is(err, errNodeSilent) {
		return c.retry, nil
	}
	maps.DeleteFunc(c.silent, func(_ string, s silence) bool { return s.last.Before(began) })
	return reconcile.Idle, err
}

// await returns errNodeSilent until each of some nodes has been silent for closeAfter. Then periods are closed with a gap.
func (c *Closer) await(silent []wire.SilentNode) (err error) {
	for _, n := range silent {
		s := silence{first: cmp.Or(c.silent[n.Node].first, time.Now()), last: time.Now()}
		c.silent[n.Node] = s
		if waited := s.last.Sub(s.first); waited < closeAfter {
			err, c.retry = errNodeSilent, min(max(waited, firstRetry), lastRetry)
		}
	}
	return err
}

func (c *Closer) commit(ctx context.Context) error {
	return c.Archive.Commit(ctx, c.await, func(b *Batch) error { return state.RestoreJournals(ctx, &c.Node, b.Journals) })
}

func (c *Closer) closeAll(ctx context.Context) (unavailable error) {
	if err := c.commit(ctx); err != nil {
		return err
	}
	now, months := c.Node.Now().UTC().Truncate(time.Millisecond), recentMonths
	if time.Since(c.checkedAll) >= 24*time.Hour {
		months = state.KeptPeriods
	}
	for back := months - 1; back >= 0; back-- {
		month := time.Date(now.Year(), now.Month()-time.Month(back), 1, 0, 0, 0, 0, time.UTC).Format(MonthLayout)
		if err := c.closeMonth(ctx, Selection{Month: month, Now: now}); errors.Is(err, archive.ErrUnavailable) {
			unavailable = err
		} else if err != nil {
			return err
		}
	}
	if months == state.KeptPeriods {
		c.checkedAll = time.Now()
	}
	return unavailable
}

// closeMonth issues the statements that the periods beginning in a month need.
func (c *Closer) closeMonth(ctx context.Context, chosen Selection) (unavailable error) {
	view := c.Node.View()
	p, _ := state.KindProgress.Get(view, state.ProgressID)
	chosen.Writes = p.Writes
	answers := stored.Ask(ctx, fanout.Members(view, c.Node.Ask, SlowTimeout), 0, AskLines, chosen)
	if err := cmp.Or(ctx.Err(), c.await(answers.Silent)); err != nil {
		return err
	}
	index := NewLineIndex(view, c.Tenancy, chosen)
	ended := slices.DeleteFunc(index.SumLines(answers), func(l InvoiceLine) bool { return chosen.Now.Sub(l.End) < closeAfter })
	hash := sha256.Sum256(state.Encoded(ended))
	if len(ended) == 0 || c.checked[chosen.Month] == hash {
		return nil
	}
	closed := ReadClosed(ctx, c.Archive, view, chosen)
	due := slices.DeleteFunc(ended, func(l InvoiceLine) bool {
		err := closed.unknown(&l) // fail closed: a second first statement would bill the period twice
		unavailable = cmp.Or(err, unavailable)
		return err != nil || revise(&l, closed.byLine[l.key()]) == nil
	})
	if len(due) > 0 {
		return cmp.Or(c.issue(ctx, index, due, closed), unavailable)
	}
	if unavailable == nil {
		c.checked[chosen.Month] = hash
	}
	return unavailable
}

// issue writes and commits a statement for each line.
func (c *Closer) issue(ctx context.Context, index *LineIndex, due []InvoiceLine, closed *ClosedLines) error {
	writer := c.Archive.Writer(index.View)
	for lines := range slices.Chunk(due, RatedAtOnce) {
		nodes := fanout.Members(index.View, c.Node.Ask, SlowTimeout)
		wanted := NodesOf(lines)
		nodes.IDs = slices.DeleteFunc(nodes.IDs, func(id string) bool { return !slices.Contains(wanted, id) })
		rates := stored.Ask(ctx, nodes, 0, AskRates, RatesQuestionFor(index.Selection, lines))
		if err := cmp.Or(ctx.Err(), c.await(rates.Silent)); err != nil {
			return err
		}
		statements := make([]storedStatement, len(lines))
		for i := range lines {
			statements[i] = *revise(&lines[i], closed.byLine[lines[i].key()])
			lines[i].Figures = statements[i].Figures
		}
		AddPercentiles(lines, rates.Of, index.Now)
		for i := range lines {
			statements[i].Figures, statements[i].AwaitsRates = lines[i].Figures, lines[i].In95 == nil && len(rates.Silent) > 0
		}
		statements = slices.DeleteFunc(statements, func(s storedStatement) bool { return s.onlyForRates && s.In95 == nil })
		if len(statements) == 0 {
			continue
		}
		if err := writeDraft(writer, index, statements); err != nil {
			return err
		}
	}
	return c.commit(ctx)
}

// writeDraft numbers statements, and writes them with their journals into as few files as their size allows.
func writeDraft(w *archive.Writer[Batch], index *LineIndex, statements []storedStatement) error {
	content := &Batch{Statements: statements, Journals: map[string][]state.JournalEntry{}}
	for i := range statements {
		s := &statements[i]
		s.Number, s.ClosedAt = w.Next()+uint64(i), index.Now
		ids := []string{s.Line().QuotaID()}
		for _, vm := range index.Recorded(ids[0]).Inherited {
			ids = append(ids, objects.OfVM+vm)
		}
		for _, id := range ids {
			if j := index.Recorded(id); j.Stored > 0 {
				content.Journals[id] = j.Entries[:j.Stored]
			}
		}
	}
	if half := len(statements) / 2; half > 0 && len(state.Encoded(content)) > maxBatchBytes {
		if err := writeDraft(w, index, statements[:half]); err != nil {
			return err
		}
		return writeDraft(w, index, statements[half:])
	}
	return w.Write(archive.Batch{
		Count: uint64(len(statements)), Month: index.Month, ClosedAt: index.Now,
		FirstAccount: statements[0].Account, LastAccount: statements[len(statements)-1].Account,
	}, content)
}
