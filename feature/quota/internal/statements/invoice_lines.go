package statements

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/palisade/palisade/feature/internal/stored"
	"github.com/palisade/palisade/feature/quota/internal/bill"
	"github.com/palisade/palisade/feature/quota/internal/ledger"
	"github.com/palisade/palisade/feature/quota/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/filestore"
)

// AskLines asks a node for its share of all lines of the invoice, and AskRates for its rates of some.
const (
	AskLines fsm.Question[Selection, LinesAnswer]        = "invoice_lines"
	AskRates fsm.Question[RatesQuestion, []ledger.Rates] = "invoice_rates"
)

// MonthLayout is the time layout of a month in requests and batches.
const MonthLayout = "2006-01"

const (
	// RatedAtOnce is the number of lines whose rates fit into one answer of a node.
	RatedAtOnce = 200
	// SlowTimeout is for questions for which nodes read many pages.
	SlowTimeout = 10 * time.Second
)

// Selection chooses the lines of an invoice.
type Selection struct {
	Month   string    `json:"month"` // periods that begin in it; "": those that Now is in
	Now     time.Time `json:"now"`
	Account string    `json:"account"` // "": all
	// VMs, which is sorted, chooses only the lines of these VMs; nil: all lines.
	VMs []string `json:"vms,omitempty"`
	// Writes is the progress of the journals that a node must have. One that is behind would put traffic on other lines.
	Writes uint64 `json:"writes,omitempty"`
	// Breakdown also asks for the days and VMs of lines. Nodes of 0.11 ignore it.
	Breakdown *Breakdown `json:"breakdown,omitempty"`

	Page AccountRange `json:"-"` // the accounts that a page of the invoice can have
}

// since returns a time before all chosen periods.
func (s *Selection) since() time.Time {
	if begin, err := time.Parse(MonthLayout, s.Month); err == nil {
		return begin.AddDate(0, 0, -1)
	}
	return s.Now.Add(-state.LongestPeriod)
}

// until returns a time after all chosen periods.
func (s *Selection) until() time.Time { return s.since().Add(2*state.LongestPeriod + 24*time.Hour) }

// overlaps reports whether any account from first to last is chosen.
func (s *Selection) overlaps(first, last string) bool {
	return AccountRange{s.Account, s.Account}.Overlaps(first, last) && s.Page.Overlaps(first, last)
}

// mayHave reports whether a line is chosen, if its period is.
func (s *Selection) mayHave(k LineKey) bool {
	_, found := slices.BinarySearch(s.VMs, k.VM)
	return (found || s.VMs == nil) && s.overlaps(k.Account, k.Account)
}

func (s *Selection) has(p bill.Period, k LineKey) bool {
	switch {
	case !s.mayHave(k):
		return false
	case s.Month == "":
		return p.Has(s.Now)
	}
	return p.Start.Format(MonthLayout) == s.Month && !p.Start.After(s.Now)
}

// LinesAnswer is the answer to AskLines.
type LinesAnswer struct {
	Lines   []lineShare `json:"lines"`
	Damaged []string    `json:"damaged"`
}

// lineShare is what one node has counted for a line.
type lineShare struct {
	LineKey
	bill.Share
	Gap  string       `json:"gap,omitempty"` // of a row; releases before format 10 recorded no times
	Gaps []ledger.Gap `json:"gaps,omitempty"`

	Parts *lineParts `json:"parts,omitempty"` // see Selection.Breakdown
}

// ServeLines adds the answers to AskLines and AskRates.
func ServeLines(answers map[string]fsm.Answerer, rd *ledger.Reader) {
	stored.Serve(answers, rd.Store, AskLines, func(dir *filestore.Dir, s Selection) *LinesAnswer { return lineShares(rd, dir, s) })
	stored.Serve(answers, rd.Store, AskRates, func(dir *filestore.Dir, q RatesQuestion) *[]ledger.Rates { return lineRates(rd, dir, q) })
}

// lineShares answers AskLines.
func lineShares(rd *ledger.Reader, dir *filestore.Dir, chosen Selection) *LinesAnswer {
	all, s := chosenRows(rd, dir, chosen)
	if p, _ := state.KindProgress.Get(s.View, state.ProgressID); all == nil || p.Writes < chosen.Writes {
		return nil
	}
	shares := map[LineKey]lineShare{}
	for _, r := range all.Rows {
		for _, k := range s.linesOf(&r) {
			more := r.Share()
			if k.VM != "" && s.accountJournal(r.Owner).ContractAt(r.Owner, r.Start()) != nil {
				more.InAccount = r.Traffic
			}
			sum := shares[k]
			shares[k] = lineShare{
				LineKey: k, Share: sum.Add(more), Gap: cmp.Or(r.GapText(), sum.Gap), Parts: chosen.Breakdown.add(sum.Parts, k, &r),
			}
		}
	}
	for _, g := range all.Gaps {
		for k, part := range s.linesDuring(g.VM, g.Owner, bill.Period{Start: g.From, End: g.Until}) {
			marked := shares[k]
			marked.LineKey, marked.Gaps = k, append(marked.Gaps, ledger.Gap{VM: g.VM, From: part.Start.UTC(), Until: part.End.UTC(), Why: g.Why})
			shares[k] = marked
		}
	}
	return &LinesAnswer{Lines: slices.Collect(maps.Values(shares)), Damaged: all.Damaged}
}

// RatesQuestion names the lines whose rates AskRates returns.
type RatesQuestion struct {
	Selection
	Lines []LineKey `json:"lines"`
}

// lineRates answers AskRates. The rates of each line begin with its period.
func lineRates(rd *ledger.Reader, dir *filestore.Dir, q RatesQuestion) *[]ledger.Rates {
	e, err := rd.Extract(dir, q.since())
	if err != nil {
		return nil
	}
	s, parts := NewLineIndex(rd.Node.View(), &rd.Past, q.Selection), map[LineKey][]*ledger.RowRates{}
	var accounts, vms []string
	for _, k := range q.Lines {
		parts[k], accounts = nil, append(accounts, k.Account)
		if k.VM != "" { // only the line of a VM can have rows without an owner
			vms = append(append(vms, k.VM), s.UpToDate(k.QuotaID()).Inherited...)
		}
	}
	e.OnlyOf(accounts, vms)
	wanted := map[state.RowKey][]LineKey{}
	for _, r := range ledger.JoinRows(e.Rows(q.since())) {
		for _, k := range s.linesOf(&r) {
			if _, asked := parts[k]; asked {
				wanted[r.RowKey] = append(wanted[r.RowKey], k)
			}
		}
	}
	err = e.EachRates(func(key state.RowKey) bool { return wanted[key] != nil }, func(r *ledger.RowRates) {
		for _, k := range wanted[r.RowKey] {
			parts[k] = append(parts[k], r)
		}
	})
	if err != nil {
		return nil
	}
	out := make([]ledger.Rates, len(q.Lines))
	var sum ledger.Series // unpacked rates are large, so all lines use the same memory
	for i, k := range q.Lines {
		sum = sum.Emptied()
		for _, r := range parts[k] {
			sum = sum.Plus(r.Rates, ledger.SlotOf(r.Start())-ledger.SlotOf(time.UnixMilli(k.Start)))
		}
		out[i] = sum.Packed()
	}
	return &out
}

// PageRange returns accounts that have more than a page of lines after an account, so that a page need not compute the whole invoice.
func PageRange(answers *stored.Answers[LinesAnswer], first string, limit int) AccountRange {
	keys := map[LineKey]bool{}
	for _, a := range answers.Of {
		for i := range a.Lines {
			if a.Lines[i].Account > first {
				keys[a.Lines[i].LineKey] = true
			}
		}
	}
	if len(keys) <= limit {
		return AccountRange{First: first}
	}
	return AccountRange{first, slices.SortedFunc(maps.Keys(keys), LineKey.compare)[limit].Account}
}
