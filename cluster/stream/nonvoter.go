package stream

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/palisade/palisade/cluster/apply"
	"github.com/palisade/palisade/cluster/internal/peerpb"
	"github.com/palisade/palisade/cluster/internal/throttle"
	"github.com/palisade/palisade/cluster/logstore"
	"github.com/palisade/palisade/cluster/peer"
	"github.com/palisade/palisade/cluster/quorum"
	"github.com/palisade/palisade/internal/util/loop"
	"github.com/palisade/palisade/internal/util/wan"
)

const (
	// searchFirst and searchMost are the first and the longest pause between searches for an upstream.
	searchFirst = 50 * time.Millisecond
	searchMost  = time.Second
	// searchLog is how often a search is logged.
	searchLog = 5 * time.Second
	// scoutEvery is how often a non-voter looks for a place nearer to a voter. scoutFirst is how often it checks whether its upstream is
	// late. If so, it looks for a more current one, at first every scoutFirst, then more and more rarely, down to once in scoutEvery.
	scoutEvery = 30 * time.Second
	scoutFirst = 2 * time.Second
	// maxStrangers is the number of random nodes that are asked for a place after the voters.
	maxStrangers = 6
	// HeartbeatsPerTimeout is the number of heartbeats within the time after which a silent leader counts as gone.
	HeartbeatsPerTimeout = 5
	// maxHops limits how many nodes forward a question to the leader.
	maxHops = 32
)

// ErrMadeMember is returned by Run when this node was made a member of raft.
var ErrMadeMember = errors.New("this node was made a member of raft")

// Options configures a NonVoter.
type Options struct {
	ID        string
	Heartbeat time.Duration // after which a silent leader counts as gone
	Distance  wan.Distance
	Caller    peer.Caller
	Server    *Server // sends the log to the non-voters below this node
	Logger    *slog.Logger

	Store      *logstore.Store
	Applier    *apply.Applier
	Members    *apply.Membership
	Compaction Compaction

	Voters func() []string      // ids of the other voters
	Peers  func() []string      // ids of all other nodes
	Alive  func(id string) bool // whether a node is seen alive
	// Room asks a voter how many levels below it the nearest free place is.
	Room func(ctx context.Context, id string) (uint32, error)
}

// NonVoter is a node that is not a member of raft. It receives the committed log from an upstream, which is a voter or another non-voter.
// It stores the log on its own disk, applies it, and sends it on.
type NonVoter struct {
	opts   Options
	log    *localLog
	view   *leaderView
	finder *upstreamFinder
	beat   time.Duration // between heartbeats
	// better carries upstreams that are to replace the present one. The method scout sends them, and the method take receives them.
	better chan *upstream
	// idle reports that this node has processed everything that its upstream has sent.
	idle       atomic.Bool
	current    atomic.Pointer[upstream] // the latest upstream, nil before the first
	inSnapshot atomic.Bool              // a snapshot is being received
	throttle   throttle.Log
}

// New returns a NonVoter and applies everything in its store. That needs no network.
func New(o Options) (*NonVoter, error) {
	l, err := openLog(o.Store, o.Applier, o.Members, o.Compaction, o.Logger)
	if err != nil {
		return nil, err
	}
	return &NonVoter{
		opts: o, log: l, beat: o.Heartbeat / HeartbeatsPerTimeout,
		view:   &leaderView{silence: o.Heartbeat, state: Leader{changed: make(chan struct{})}},
		finder: &upstreamFinder{self: o.ID, rpc: o.Caller, maxSilence: o.Heartbeat, distance: o.Distance},
		better: make(chan *upstream), throttle: throttle.Log{Every: searchLog},
	}, nil
}

// Index returns the last log index that this node has.
func (f *NonVoter) Index() uint64 { return f.log.last.Load().index }

// Leader returns what this node knows about the leader.
func (f *NonVoter) Leader() Leader { return f.view.now() }

// CaughtUp reports whether this node has everything that the leader had committed when it was last heard.
func (f *NonVoter) CaughtUp() bool {
	k := f.view.now()
	return k.Covers(f.Index())
}

// Run receives and applies the log until ctx ends, or returns ErrMadeMember.
func (f *NonVoter) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	f.opts.Server.Use(f.log.logs, f.log.disk.Snapshots)
	f.opts.Server.publish(func(p *progress) {
		*p = progress{index: f.Index(), beat: p.beat + 1, Leader: Leader{Path: []string{f.opts.ID}}}
	})
	defer f.opts.Server.Detach()
	defer f.log.close()
	wg.Go(func() { f.prove(ctx) })
	wg.Go(func() { f.scout(ctx) })
	pause := loop.Backoff{First: searchFirst, Longest: searchMost}
	for {
		began := time.Now()
		l, err := f.finder.find(ctx, *f.log.last.Load(), f.opts.Server.Room(), f.candidates(), "", func(*peerpb.FollowBeat) bool { return true })
		if err == nil {
			err = f.take(ctx, l)
		}
		switch {
		case errors.Is(err, ErrMadeMember):
			return err
		case ctx.Err() != nil:
			return nil
		}
		if _, ok := f.throttle.Allow("search"); ok {
			f.opts.Logger.Info("looking for another upstream", "why", err, "index", f.Index())
		}
		if time.Since(began) > searchMost {
			pause.Reset() // it was connected for a while
		}
		if !loop.Sleep(ctx, loop.Jitter(pause.Next())) {
			return nil
		}
	}
}

// take receives the log from an upstream until the connection is lost.
func (f *NonVoter) take(ctx context.Context, l *upstream) error {
	in := &intake{NonVoter: f, silence: time.NewTimer(f.opts.Heartbeat)}
	in.adopt(l)
	defer in.end()
	tick := time.NewTicker(in.opts.Compaction.Every)
	defer tick.Stop()
	var compacted <-chan snapped
	for {
		chosen, changed := f.madeMember()
		if chosen {
			return ErrMadeMember
		}
		var err error
		f.idle.Store(len(in.link.frames) == 0)
		f.inSnapshot.Store(in.sink != nil)
		select {
		case <-changed:
		case <-tick.C:
			compacted = f.log.compact()
		case done := <-compacted:
			compacted = nil
			err = f.log.compacted(done)
		case <-in.silence.C:
			err = in.checkProgress()
		case <-in.detached:
			err = fmt.Errorf("%s has lost its own upstream", in.link.id)
		case <-ctx.Done():
			err = ctx.Err()
		case next := <-f.better:
			in.change(next)
		case m, open := <-in.link.frames:
			f.idle.Store(false)
			err = in.message(m, open)
		}
		if err != nil {
			return err
		}
	}
}

// patience returns how long an upstream that has lost its own upstream may look for another. Meanwhile the nodes below it stay connected.
// The time is random, so that they do not all leave at once.
func (f *NonVoter) patience() time.Duration { return 4*f.beat + rand.N(4*f.beat) }

// madeMember reports whether this node should start raft. For that, its log must make it a member, and must be up to date, because a later
// entry could make it a non-voter again. The channel is closed when the answer may have changed.
func (f *NonVoter) madeMember() (bool, <-chan struct{}) {
	wait := f.opts.Members.Changed()
	if role, _ := f.opts.Members.Role(f.opts.ID); role == quorum.NonVoter {
		return false, wait
	}
	k := f.view.now()
	return k.Covers(f.Index()), k.changed
}

// hear processes a heartbeat and sends it on.
func (f *NonVoter) hear(b *peerpb.FollowBeat) error {
	if slices.Contains(b.GetPath(), f.opts.ID) {
		return errors.New("the upstream receives its log from this node")
	}
	f.view.hear(b)
	k := f.view.now()
	f.opts.Server.publish(func(p *progress) {
		p.beat++
		p.Leader = k
		p.Path = append(slices.Clone(k.Path), f.opts.ID)
	})
	return nil
}

// stored tells the non-voters below this node up to which index its log reaches.
func (f *NonVoter) stored(index uint64) {
	f.opts.Server.publish(func(p *progress) { p.index = index })
}
