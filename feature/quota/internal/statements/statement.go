// Package statements adds up the ledgers to invoice lines, and closes ended lines into statements.
package statements

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/palisade/palisade/feature/quota/internal/archive"
	"github.com/palisade/palisade/feature/quota/internal/bill"
	"github.com/palisade/palisade/feature/quota/internal/state"
	"github.com/palisade/palisade/fsm"
)

// TrafficStatement is a line of the invoice as it was closed, or a correction of one. It never changes.
type TrafficStatement struct {
	Number   uint64    `json:"number"`
	ClosedAt time.Time `json:"closed_at"`
	Corrects uint64    `json:"corrects,omitempty" doc:"The first statement of the same line. A correction has the line's new totals"`
	// Key is set when a statement is read, because not all stored statements have one.
	Key string `json:"key,omitempty" doc:"Identifies the line. It is the same in corrections, and if a restore has the period closed again"`
	bill.Figures
	UsedChange   int64 `json:"used_change" doc:"What it adds to the earlier statements of its line; equal to used in the first one"`
	ExcessChange int64 `json:"excess_change" doc:"The same for excess. Bill this"`
}

// Line identifies the statement's line.
func (s *TrafficStatement) Line() LineKey { return keyOf(&s.Figures) }

// storedStatement also has the nodes' shares, so that one node's late data shows while another node's data is missing.
type storedStatement struct {
	TrafficStatement
	Shares map[string]bill.Share `json:"shares,omitempty"`
	// AwaitsRates says that it has no percentiles because a node did not send its rates.
	AwaitsRates bool `json:"awaits_rates,omitempty"`

	onlyForRates bool // it is a correction that is needed only if it gets percentiles
}

// Batch is the content of a file in the archive.
type Batch struct {
	Statements []storedStatement `json:"statements"`
	// Journals are those on which the statements rest, by the quota's id. A restored state gets them back; see RestoreJournals.
	Journals map[string][]state.JournalEntry `json:"journals"`
}

// Archive stores batches of statements.
type Archive = archive.Archive[Batch]

// AccountRange includes both bounds. The zero value has all accounts.
type AccountRange struct{ First, Last string }

// Overlaps reports whether the range has any account from first to last.
func (r AccountRange) Overlaps(first, last string) bool {
	return last >= r.First && (r.Last == "" || first <= r.Last)
}

// ClosedLines are the statements of one month.
type ClosedLines struct {
	byLine      map[LineKey][]storedStatement // by number
	unavailable map[*archive.Batch]error
}

// ReadClosed reads the statements of the chosen lines, and notes which batches are unavailable.
func ReadClosed(ctx context.Context, a *Archive, view *fsm.View, chosen Selection) *ClosedLines {
	closed, reader := &ClosedLines{map[LineKey][]storedStatement{}, map[*archive.Batch]error{}}, a.Reader()
	for _, b := range archive.Batches(view, chosen.Month) {
		if !chosen.overlaps(b.FirstAccount, b.LastAccount) {
			continue
		}
		content, err := reader.Read(ctx, &b)
		if err != nil {
			closed.unavailable[&b] = err
			continue
		}
		for _, s := range content.Statements {
			if chosen.overlaps(s.Account, s.Account) {
				closed.byLine[s.Line()] = append(closed.byLine[s.Line()], s)
			}
		}
	}
	return closed
}

// unknown returns an error if a line may have a statement that can't be read.
func (c *ClosedLines) unknown(line *InvoiceLine) error {
	for b, err := range c.unavailable {
		if b.FirstAccount <= line.Account && line.Account <= b.LastAccount && !line.End.After(b.ClosedAt) {
			return err
		}
	}
	return nil
}

// Overlay replaces computed lines by their first statements, and adds the closed lines that the ledger no longer has.
func (c *ClosedLines) Overlay(computed []InvoiceLine, now time.Time) []InvoiceLine {
	lines := map[LineKey]InvoiceLine{}
	for _, line := range computed {
		if err := c.unknown(&line); err != nil {
			line.Incomplete = append(line.Incomplete, "its statement may differ: "+err.Error())
		}
		lines[line.key()] = line
	}
	for k, all := range c.byLine {
		if all[0].End.After(now) { // it was closed while the fleet's clock was ahead, and gets a correction when it really ends
			continue
		}
		line := lines[k]
		line.Figures, line.Statement = all[0].Figures, all[0].Number
		for _, correction := range all[1:] {
			line.CorrectedBy = append(line.CorrectedBy, correction.Number)
		}
		lines[k] = line
	}
	return slices.SortedFunc(maps.Values(lines), func(a, b InvoiceLine) int { return a.key().compare(b.key()) })
}

// revise returns the statement that a line needs after its earlier ones, without number and percentiles; nil if it needs none. A node's
// share never falls: the ledger only grows, so a lower share means that data was lost after it had been billed.
func revise(line *InvoiceLine, before []storedStatement) *storedStatement {
	s := &storedStatement{TrafficStatement: TrafficStatement{Figures: line.Figures}, Shares: map[string]bill.Share{}}
	maps.Copy(s.Shares, line.shares)
	var latest storedStatement
	if len(before) > 0 {
		latest, s.Corrects = before[len(before)-1], before[0].Number
		for node, billed := range latest.Shares {
			counted := s.Shares[node]
			s.Shares[node] = bill.Share{
				Traffic: billed.AtLeast(counted.Traffic), Waived: billed.Waived.AtLeast(counted.Waived),
				InAccount: billed.InAccount.AtLeast(counted.InAccount),
			}
		}
		setTotals(&s.Figures, s.Shares)
		s.onlyForRates = s.SameAmounts(&latest.Figures) && !slices.ContainsFunc(line.Gaps, latest.LacksGap)
		if s.onlyForRates && !latest.AwaitsRates {
			return nil
		}
	}
	s.UsedChange, s.ExcessChange = int64(s.Used-latest.Used), int64(s.Excess-latest.Excess)
	return s
}
