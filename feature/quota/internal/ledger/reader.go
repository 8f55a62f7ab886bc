package ledger

import (
	"sync/atomic"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/internal/stored"
	"github.com/palisade/palisade/feature/internal/usage"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/filestore"
	"github.com/palisade/palisade/internal/state/tenancy"
)

// Reader answers questions from this node's ledger and from its copies of other ledgers. It is safe for concurrent use.
type Reader struct {
	Node          feature.Node
	Store         *filestore.Store
	Past          tenancy.Reader
	withOwn       func(use func(*Ledger)) error
	cachedSums    *pageCache[closedSums]
	cachedRates   *pageCache[pageRates]
	cachedTallies *tallyCache
	lastUsed      atomic.Pointer[quotaSums]
}

// NewReader returns the reader of a store. withOwn gives it exclusive access to the ledger that this node writes.
func NewReader(n feature.Node, store *filestore.Store, withOwn func(use func(*Ledger)) error) *Reader {
	return &Reader{
		Node: n, Store: store, withOwn: withOwn,
		cachedSums: newPageCache[closedSums](keepSums), cachedRates: newPageCache[pageRates](keepRates),
		cachedTallies: &tallyCache{of: map[*filestore.Dir]*cachedTallies{}},
	}
}

// Answers returns the answers to questions about rows and totals.
func (rd *Reader) Answers() map[string]fsm.Answerer {
	answers := map[string]fsm.Answerer{}
	add := func(topic string, answer fsm.Answerer) { answers[topic] = answer }
	add(usage.AskLedger.By(rd.OwnRows))
	add(usage.AskQuarters.By(rd.Quarters))
	stored.Serve(answers, rd.Store, usage.AskPublic, rd.Totals)
	stored.Serve(answers, rd.Store, AskUsed, rd.Used)
	stored.Serve(answers, rd.Store, AskRows, rd.rows)
	stored.Serve(answers, rd.Store, AskMonth, rd.month)
	return answers
}
