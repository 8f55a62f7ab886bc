package statecheck

import (
	"fmt"
	"strings"
	"sync"
)

// verdict is what the hashes say about this node's state. A higher one replaces a lower one within a poll.
type verdict int

const (
	unknown   verdict = iota
	disputed          // a voter has another state, and no majority is known for either
	outvoted          // a majority of the voters shares another state
	confirmed         // a majority of the voters has this state
)

type result struct {
	verdict verdict
	text    string
}

// tally collects the state hashes of one poll.
type tally struct {
	self   string
	voters []string

	mu     sync.Mutex
	hashes map[sample]string
	best   result
}

type sample struct {
	node  string
	index uint64
}

func newTally(self string, voters []string) *tally {
	return &tally{self: self, voters: voters, hashes: map[sample]string{}}
}

// add records a node's hash at a log index, and reports whether a majority has decided. It is safe for concurrent use.
func (t *tally) add(node string, index uint64, hash string) (decided bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.hashes[sample{node, index}] = hash
	if r := t.count(index); r.verdict > t.best.verdict {
		t.best = r
	}
	return t.best.verdict > disputed
}

func (t *tally) count(index uint64) (r result) {
	own, known := t.hashes[sample{t.self, index}]
	if !known {
		return r
	}
	holders := map[string][]string{}
	for _, id := range t.voters {
		hash, known := t.hashes[sample{id, index}]
		if !known {
			continue
		}
		holders[hash] = append(holders[hash], id)
		majority := len(holders[hash]) > len(t.voters)/2
		if hash == own {
			if majority {
				return result{verdict: confirmed}
			}
			continue
		}
		r = result{disputed, fmt.Sprintf("at log index %d the state of this node is %.16s, that of %s is %.16s",
			index, own, strings.Join(holders[hash], " and "), hash)}
		if majority && len(holders[hash]) > 1 { // a single voter is no more credible than this node
			return result{outvoted, r.text}
		}
	}
	return r
}
