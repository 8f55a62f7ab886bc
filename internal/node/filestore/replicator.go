package filestore

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/loop"
)

const (
	roundEvery = 10 * time.Second // finds holders that were lost
	roundPause = time.Second      // between two rounds, however often files change
	// confirmEvery is how long a holder is believed to have files that have not changed.
	confirmEvery = 5 * time.Minute
	// maxTries is the number of nodes to which a shard is offered in one round.
	maxTries = 2*holders + 2
)

// Options connect a Replicator with the fleet.
type Options struct {
	Node, DataDir string
	Peers         func() []Peer // including this node
	Ask           func(ctx context.Context, node string, q fsm.Query) (fsm.Report, error)
	Log           *slog.Logger
}

// Replicator copies this node's durable files to other nodes, until three nodes have each file.
type Replicator struct {
	opts         Options
	stores       map[string]*Store
	blobs        map[string]Blobs
	incoming     incoming
	placements   placementCache
	damagedBlobs findings
	skipped      findings // nodes and files; see repairPause

	mu        sync.Mutex
	confirmed map[shard]map[string]confirmation // by holder
	problems  map[string]string                 // by store: why it has too few copies
}

// shard is what is copied as a whole: the files of one origin in a Store, or one blob.
type shard struct {
	Store string `json:"store"`
	Key   string `json:"key"` // the origin, or the name of the blob
}

// confirmation says that a holder had all files of a shard with this digest.
type confirmation struct {
	digest uint64
	at     time.Time
}

// NewReplicator returns a Replicator without stores.
func NewReplicator(o Options) *Replicator {
	return &Replicator{
		opts: o, stores: map[string]*Store{}, blobs: map[string]Blobs{},
		confirmed: map[shard]map[string]confirmation{}, problems: map[string]string{},
		incoming: incoming{running: map[shard]*download{}},
	}
}

// Add adds the durable files of a feature. It must be called before they and the other methods are used.
func (r *Replicator) Add(stores []*Store, blobs []Blobs) {
	for _, s := range stores {
		r.stores[s.spec.Name], s.peers, s.log = s, r.opts.Peers, r.opts.Log
		s.repair = func(d *Dir, f File) { r.repair(context.Background(), d, f) } // repairTimeout ends it
	}
	for _, b := range blobs {
		r.blobs[b.Name] = b
	}
}

func (r *Replicator) names() []string {
	return append(slices.Sorted(maps.Keys(r.stores)), slices.Sorted(maps.Keys(r.blobs))...)
}

// Run works until ctx ends. Each store has its own loop, so that large files do not delay small ones.
func (r *Replicator) Run(ctx context.Context) error {
	defer r.incoming.close()
	var loops sync.WaitGroup
	for _, name := range r.names() {
		loops.Go(func() { r.replicate(ctx, name) })
	}
	for pause := firstScrubAfter; loop.Sleep(ctx, pause); pause = scrubEvery {
		r.scrub(ctx)
	}
	loops.Wait()
	return nil
}

func (r *Replicator) replicate(ctx context.Context, name string) {
	var changed chan struct{}
	var tidied time.Time
	store := r.stores[name]
	if store != nil {
		changed = store.changed
	}
	for loop.Sleep(ctx, roundPause) {
		if store == nil {
			r.forgetReplacedBlobs(r.blobs[name])
		} else if time.Since(tidied) > time.Hour {
			tidied = time.Now()
			store.eraseOldTombstones()
		}
		err := r.round(ctx, name, r.opts.Peers)
		r.setProblem(name, err)
		if errors.Is(err, errCopying) {
			continue
		}
		var next <-chan time.Time
		if store == nil || err != nil || !store.empty() {
			next = time.After(roundEvery)
		}
		select {
		case <-changed:
		case <-next:
		case <-ctx.Done():
		}
	}
}

// digests returns the shards that this node has of a store.
func (r *Replicator) digests(name string) (map[string]uint64, error) {
	digests := map[string]uint64{}
	if store := r.stores[name]; store != nil {
		dirs, err := store.all()
		for origin, d := range dirs {
			digests[origin] = d.summary().digest
		}
		return digests, err
	}
	entries, _ := os.ReadDir(filepath.Join(r.opts.DataDir, name)) // most nodes have no such directory
	if len(entries) == 0 {
		return digests, nil
	}
	wanted := r.blobs[name].Wanted()
	for _, e := range entries {
		if slices.Contains(wanted, e.Name()) {
			digests[e.Name()] = 0
		}
	}
	return digests, nil
}

// round offers each shard of a store to its holders. It returns an error if one has too few.
func (r *Replicator) round(ctx context.Context, name string, peers func() []Peer) error {
	if store := r.stores[name]; store != nil {
		dirs, _ := store.all() // digests returns the same error
		for _, d := range dirs {
			d.markStrict()
		}
	}
	digests, err := r.digests(name)
	failed := map[string]error{} // by node, so that one that hangs costs only one timeout
	for key, digest := range digests {
		o := offer{shard: shard{Store: name, Key: key}, From: r.opts.Node, Digest: digest}
		if tooFew := r.replicateShard(ctx, o, peers(), failed); tooFew != nil {
			err = tooFew
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.confirmed, func(s shard, _ map[string]confirmation) bool {
		_, here := digests[s.Key]
		return s.Store == name && !here
	})
	return err
}

// replicateShard offers a shard to one node after the other, until enough have it. If these are all ahead of this node, it deletes the
// copy here.
func (r *Replicator) replicateShard(ctx context.Context, o offer, peers []Peer, failed map[string]error) error {
	nodes := r.placements.candidates(o.Key, peers)
	store := r.stores[o.Store]
	place := slices.Index(nodes, r.opts.Node)
	surplus := store != nil && o.Key != r.opts.Node && (place >= holders || remoteMayDelete(r.opts.Node, o.Key, peers))
	isHolder := store != nil && place > 0 && !surplus
	var whole, copying []string
	var why error
	wanted := min(holders, len(nodes))
	for _, node := range nodes[:min(len(nodes), maxTries)] {
		if len(whole)+len(copying) == wanted {
			break
		}
		err := failed[node]
		mustAsk := surplus || place < 0 || !r.isConfirmed(o, node) // a copy is given up only after a new confirmation
		if err == nil && mustAsk && node != r.opts.Node {
			err = r.offerTo(ctx, node, o)
		}
		switch {
		case err == nil:
			whole = append(whole, node)
			if isHolder && node == o.Key && node == nodes[0] {
				wanted = 1 // the origin has these files and supplies the other holder, so holders need no connections with each other
			}
		case errors.Is(err, errCopying):
			copying, why = append(copying, node), err
		case errors.Is(err, errSilent):
			failed[node], why = err, err
		default:
			why = err
		}
	}
	r.keepConfirmations(o.shard, whole)
	if len(whole) < wanted {
		return why
	}
	if !surplus || slices.Contains(whole, r.opts.Node) {
		return nil
	}
	d, err := store.dir(o.Key)
	if err != nil {
		return err
	}
	return d.clear(o.Digest)
}

func (r *Replicator) isConfirmed(o offer, node string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := r.confirmed[o.shard][node]
	return c.digest == o.Digest && time.Since(c.at) < confirmEvery
}

func (r *Replicator) confirm(o offer, node string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.confirmed[o.shard] == nil {
		r.confirmed[o.shard] = map[string]confirmation{}
	}
	r.confirmed[o.shard][node] = confirmation{o.Digest, time.Now()}
}

// keepConfirmations keeps only the confirmations of the given nodes, because any other node may delete its copy.
func (r *Replicator) keepConfirmations(s shard, nodes []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.confirmed[s], func(node string, _ confirmation) bool { return !slices.Contains(nodes, node) })
}

func (r *Replicator) setProblem(name string, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.problems, name)
	if err != nil {
		r.problems[name] = fmt.Sprintf("%s has too few replicas: %v", name, err)
	}
}

// Problem says which files are on fewer nodes than they could be, "" if none are. It does not block.
func (r *Replicator) Problem(time.Time) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return strings.Join(slices.Sorted(maps.Values(r.problems)), "; ")
}
