// Package passive keeps a node from touching packets in watch-only mode, or while root has bypassed Palisade. The nftables tables are kept
// up to date, but are dormant. So they do not slow packets down, and all blocks are in force as soon as the tables are active again.
package passive

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/linux/datadir"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/util/loop"
	"github.com/palisade/palisade/internal/util/text"
)

// lookInterval is how often the files are read. Root's command changes the kernel itself, so no packet waits for this.
const lookInterval = time.Second

// Options configure a Switch.
type Options struct {
	Node     feature.Node // needs ID, Log, View, Watch, Propose and CaughtUp
	Files    Files
	Dormancy func(ctx context.Context, dormant bool) error // makes the tables dormant or active
}

// Switch makes the kernel follow the marker files and the fleet's watch-only setting, and reports the result to the fleet. It is safe for
// concurrent use.
type Switch struct {
	Options
	mu      sync.Mutex  // held while the kernel is changed
	dormant atomic.Bool // whether the tables were last set dormant; at the start, Files.Dormant
	began   time.Time
}

// New returns a switch that has changed nothing yet.
func New(o Options) *Switch {
	s := &Switch{Options: o, began: time.Now().UTC().Truncate(time.Millisecond)}
	s.dormant.Store(o.Files.Dormant())
	return s
}

func (s *Switch) caughtUp() bool {
	select {
	case <-s.Node.CaughtUp:
		return true
	default:
		return false
	}
}

// wanted returns why and whether the node should be passive. An outdated state must not end watch-only mode, so datadir.WatchOnlyMark
// counts until the state has caught up.
func (s *Switch) wanted() (p fsm.Passive, is bool) {
	if since, bypassed := s.Files.since(datadir.BypassMark); bypassed {
		return fsm.Passive{Bypass: true, Since: since}, true
	}
	return fsm.Passive{Since: s.began}, s.Files.WatchOnly || s.Node.View().WatchOnly() || !s.caughtUp() && s.Files.has(datadir.WatchOnlyMark)
}

// Dormant reports whether the tables are dormant, or are about to become so.
func (s *Switch) Dormant() bool { return s.Why() != "" }

// Why returns why this node enforces nothing, "" if it does.
func (s *Switch) Why() string {
	if p, is := s.wanted(); is || s.dormant.Load() {
		return p.Why()
	}
	return ""
}

// Follow makes the tables dormant or active, if that is needed. Call it before blocks are written, so that a passive node does not enforce
// them even for a moment.
func (s *Switch) Follow(ctx context.Context) error { return s.follow(ctx, false) }

func (s *Switch) follow(ctx context.Context, verify bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	p, wanted := s.wanted()
	was := s.dormant.Load()
	if wanted == was && (!wanted || !verify) {
		return nil
	}
	if err := s.Dormancy(ctx, wanted); err != nil {
		return err
	}
	s.dormant.Store(wanted)
	if wanted != was {
		s.Node.Log.Warn("this node's enforcement has changed", slog.Bool("enforces", !wanted), slog.Bool("bypass", p.Bypass))
	}
	return nil
}

// Run follows the files and the state until ctx ends.
func (s *Switch) Run(ctx context.Context) error {
	var reporting sync.WaitGroup
	defer reporting.Wait()
	changed := make(chan struct{}, 1)
	reporting.Go(func() { // in its own goroutine, because report blocks while there is no quorum
		for {
			select {
			case <-ctx.Done():
				return
			case <-changed:
			}
			if err := s.report(ctx); err != nil {
				s.Node.Log.Debug("the fleet does not know yet whether this node enforces", "err", err)
			}
		}
	})
	wait := s.Node.Waiter(func(e *fsm.Event) bool { return e.Object != nil && e.Object.Kind == fsm.ObjectPassive })
	for ctx.Err() == nil {
		err := s.follow(ctx, true)
		if err == nil && s.caughtUp() {
			loop.Wake(changed)
			err = s.Files.set(datadir.WatchOnlyMark, s.Node.View().WatchOnly())
		}
		if err != nil && ctx.Err() == nil {
			s.Node.Log.Error("can't switch between enforcing and watching; trying again", "err", err)
		}
		wait(ctx, loop.UntilTick(lookInterval))
	}
	return nil
}

// report records in the replicated state (fsm.ObjectPassive) whether this node is passive. That also puts each change into the audit.
func (s *Switch) report(ctx context.Context) error {
	id, actor := fsm.PassiveNode(s.Node.ID), "node:"+s.Node.ID
	put := func(p fsm.Passive) error {
		_, err := s.Node.Commit(ctx, actor, shared.Passive.Put(id, p, nil))
		return err
	}
	told, isTold := s.Node.View().Passive(s.Node.ID)
	if since, ended := s.Files.since(endedFile); ended {
		if !told.Since.Equal(since) { // the bypass began and ended while no agent ran or there was no quorum
			if err := put(fsm.Passive{Bypass: true, Since: since}); err != nil {
				return err
			}
		}
		if err := s.Files.set(endedFile, false); err != nil {
			return err
		}
		told, isTold = fsm.Passive{Bypass: true, Since: since}, true
	}
	switch p, wanted := s.wanted(); {
	case wanted != s.dormant.Load(): // the kernel is about to change
	case wanted && (!isTold || told.Bypass != p.Bypass):
		return put(p)
	case !wanted && isTold:
		_, err := s.Node.Commit(ctx, actor, fsm.DeleteObject{Kind: fsm.ObjectPassive, ID: id})
		return err
	}
	return nil
}

// Problems returns the checks for the watchdog.
func (s *Switch) Problems() []feature.Problem {
	return []feature.Problem{{
		Code: "bypassed", Severity: fsm.Critical, Look: s.bypassed,
		Advice: `Blocked VMs are online there. When the emergency is over, run "palisade node bypass --undo" on that node.`,
	}, {
		Code: "watch_only", Severity: fsm.Warning, Look: s.watching,
		Advice: `To enforce, run "palisade watch-only off", and remove node.watch_only from this node's config.`,
	}}
}

func (s *Switch) bypassed(time.Time) string {
	var nodes []string
	if s.Files.has(datadir.BypassMark) {
		nodes = append(nodes, s.Node.ID)
	}
	view := s.Node.View()
	for o := range view.Objects(fsm.ObjectPassive) {
		n, known := view.Node(strings.TrimPrefix(o.ID, fsm.PassiveNode("")))
		if !known || !n.Member() || n.ID == s.Node.ID || o.ID == fsm.PassiveFleet {
			continue
		}
		if p, _ := view.Passive(n.ID); p.Bypass {
			nodes = append(nodes, n.ID)
		}
	}
	if len(nodes) == 0 {
		return ""
	}
	return "Palisade is bypassed on " + text.FirstFew(nodes, 5, ", ")
}

func (s *Switch) watching(time.Time) string {
	if p, is := s.wanted(); is && !p.Bypass {
		return "this node only watches: no block is in force here"
	}
	return ""
}
