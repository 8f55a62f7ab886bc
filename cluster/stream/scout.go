package stream

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/palisade/palisade/cluster/internal/peerpb"
	"github.com/palisade/palisade/internal/util/loop"
)

// scout looks for a better upstream. If the present one does not hear the leader, or does not send what the leader has confirmed, any
// upstream that does is better. Otherwise only one that is nearer to a voter is better. The new stream is open before the old one ends, so
// nothing is missed.
func (f *NonVoter) scout(ctx context.Context) {
	far := time.Now().Add(scoutEvery/2 + rand.N(scoutEvery)) // when to look for an upstream that is nearer to a voter
	retryAt := time.Now()                                    // the earliest time to look for a more current upstream
	rest, owed := loop.Backoff{First: scoutFirst, Longest: scoutEvery}, uint64(0)
	var searches searchBudget
	for loop.Sleep(ctx, scoutFirst/2+rand.N(scoutFirst)) {
		k, index := f.view.now(), f.Index()
		partial := f.current.Load().partial()
		largeTransfer := partial > batchBytes || f.inSnapshot.Load() // another upstream would have to start it again
		if !k.Attached || largeTransfer {
			continue
		}
		// The upstream is slow if it has still not sent entries that were committed at the last check, although this node has processed
		// everything it got.
		slow := f.idle.Load() && index < owed
		stale := time.Since(k.Contact) > 2*f.opts.Heartbeat
		owed = max(k.Proof, k.Commit)
		accept := func(b *peerpb.FollowBeat) bool { return len(b.GetPath()) < len(k.Path) }
		var ask []string
		switch now := time.Now(); {
		case (stale || slow) && now.After(retryAt):
			accept = func(b *peerpb.FollowBeat) bool { return stale || b.GetIndex() >= owed }
			ask = f.candidates()
			retryAt = now.Add(rest.Next()) // more and more rarely, because there may be no better one
			if partial > 0 {
				retryAt = now.Add(scoutEvery) // the slow link may be this node's own, and each change wastes the data in flight
			}
		case stale || slow:
		case now.After(far):
			far = now.Add(loop.Jitter(scoutEvery))
			rest.Reset()
			if len(k.Path) > 1 && searches.allows(k.Path, f.liveVoters()) {
				ask = f.nearer(ctx, len(k.Path))
			}
			if len(ask) > 0 {
				searches.addRetry()
			}
		}
		if len(ask) == 0 {
			continue
		}
		l, err := f.finder.find(ctx, *f.log.last.Load(), f.opts.Server.Room(), ask, k.Upstream(), accept)
		if err != nil {
			continue
		}
		select {
		case f.better <- l:
		case <-time.After(openTime): // the present upstream was lost in the meantime
			l.close()
		case <-ctx.Done():
			l.close()
			return
		}
	}
}

// searchBudget ends the search for a nearer upstream while the tree stays as it is. Each search calls all voters, whose load would
// otherwise grow with the fleet.
type searchBudget struct {
	path, voters []string
	left         int
	retries      int
}

const (
	searchesAfterChange = 3
	maxSearchRetries    = 20
)

// allows reports whether another search is due, and counts it.
func (b *searchBudget) allows(path, liveVoters []string) bool {
	if !slices.Equal(path, b.path) || !slices.Equal(liveVoters, b.voters) {
		*b = searchBudget{path: path, voters: liveVoters, left: searchesAfterChange}
	}
	b.left--
	return b.left >= 0
}

// addRetry allows one more search. It is called when a nearer upstream has free capacity, because that upstream refuses this node if its
// own log is briefly behind. Retries are limited, because an upstream behind a firewall would be tried forever.
func (b *searchBudget) addRetry() {
	if b.retries < maxSearchRetries {
		b.retries++
		b.left++
	}
}

func (f *NonVoter) liveVoters() []string {
	return slices.DeleteFunc(slices.Sorted(slices.Values(f.opts.Voters())), func(id string) bool { return !f.opts.Alive(id) })
}

// nearer returns a voter below which there is a free place with a path of fewer than depth nodes, or nil if there is none.
func (f *NonVoter) nearer(ctx context.Context, depth int) []string {
	for _, id := range Shuffled(f.opts.Voters()) {
		if room, err := f.opts.Room(ctx, id); err == nil && int(room)+1 < depth {
			return []string{id}
		}
	}
	return nil
}

// candidates returns the nodes to ask for a place. The nodes above the last upstream come first: if that upstream has stopped, its place is
// free. Then come the voters, with the leader last, and some random others. All of them that are seen alive are asked before the rest.
func (f *NonVoter) candidates() []string {
	k := f.view.now()
	var near []string
	for i := len(k.Path) - 2; i >= 0; i-- {
		near = append(near, k.Path[i])
	}
	voters := Shuffled(f.opts.Voters())
	if i := slices.Index(voters, k.ID); i >= 0 {
		voters = append(slices.Delete(voters, i, i+1), k.ID)
	}
	others := Shuffled(f.opts.Peers())
	all := slices.Concat(near, voters, others[:min(len(others), maxStrangers)])
	live := slices.DeleteFunc(slices.Clone(all), func(id string) bool { return !f.opts.Alive(id) })
	return append(live, all...)
}
