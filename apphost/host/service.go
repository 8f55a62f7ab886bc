// Package host is the program on a lent machine: it joins a fleet, runs what the fleet assigns to this machine, and reports how that goes.
package host

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"os"
	"sync"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/apphost/lender"
	"github.com/palisade/palisade/apphost/placement"
	"github.com/palisade/palisade/apphost/tunnel"
	"github.com/palisade/palisade/internal/util/loop"
)

const (
	firstRetry   = time.Second // after the fleet could not be reached; doubled each time
	longestRetry = 30 * time.Second
	frontsID     = "" // id of the unit that runs all fronts; no place has this id
)

// Service runs what this host is assigned.
type Service struct {
	Dir     string   // as given to Join
	Command []string // runs placement.Serve for the folder that is added as the last argument
	Log     *slog.Logger
	Patience

	dir     dir
	member  membership
	client  *hostapi.Client
	images  *images
	state   *state
	units   map[string]*unit // of backs by place, and one for all fronts
	old     map[string]bool  // places that are being removed, or were
	ended   sync.WaitGroup
	uploads uploads
	execs   map[string]func() // kills a command, by its id
	unsaved bool              // the files do not have the present assignments
	loaded  bool              // want is from the file, and the fleet has not answered yet

	lock sync.Mutex // for jobs, and for units and want, which only Run's own goroutine changes
	want hostapi.Assignments
	jobs map[string]*volumeJob // by place
}

// Run works until ctx ends, and then leaves the apps running. It returns nil once this host has left its fleet.
func (s *Service) Run(ctx context.Context) error {
	s.dir = dir(s.Dir)
	var err error
	if s.member, err = s.dir.membership(); err != nil {
		return err
	}
	if !s.member.Ready {
		return errNoHost
	}
	lock, err := s.dir.lock()
	if err != nil {
		return err
	}
	defer lock.Close()
	s.client = hostapi.New(s.member.Access)
	s.images = &images{dir: s.dir, client: s.client}
	s.state = newState(s.dir, s.member)
	s.units, s.old, s.jobs = map[string]*unit{}, map[string]bool{}, map[string]*volumeJob{}
	s.execs = map[string]func(){}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if b, err := os.ReadFile(s.dir.file("assignments.json")); err == nil { // apps run also while the fleet can't be reached
		if err := json.Unmarshal(b, &s.want); err != nil {
			s.Log.Warn("read the last assignments", "err", err)
		}
		s.loaded = true
		s.apply(ctx)
	}
	_, _, _ = s.applySettings() // so that the first report has the terms; watchSettings logs an error
	s.ended.Go(func() { s.state.report(ctx, s.client) })
	s.ended.Go(func() { s.watchSettings(ctx) })
	if s.member.Role == hostapi.RoleFront {
		s.ended.Go(func() { s.answerProbes(ctx) })
	}
	left, err := s.follow(ctx)
	cancel()
	s.ended.Wait()
	for place := range s.jobs {
		s.endJob(place, "")
	}
	// All goroutines that write files have ended, so the files can be deleted.
	if left && err == nil {
		err = s.dir.forget()
	}
	return err
}

// answerProbes lets backs measure the way to this front. Apps work without it.
func (s *Service) answerProbes(ctx context.Context) {
	for logged := ""; ctx.Err() == nil; loop.Sleep(ctx, time.Minute) {
		if err := tunnel.AnswerProbes(ctx); err != nil && err.Error() != logged {
			logged = err.Error()
			s.Log.Warn("app hosts can't measure their path to this entry host", "err", err)
		}
	}
}

// follow applies the assignments whenever they change. It returns true when this host has left its fleet and nothing runs here for it.
func (s *Service) follow(ctx context.Context) (left bool, err error) {
	if s.want.Left { // an earlier service was interrupted while it stopped everything
		return s.stop(ctx)
	}
	var refused time.Time // since when the fleet does not know this host
	pause := loop.Backoff{First: firstRetry, Longest: longestRetry}
	for {
		after := s.want.Revision
		if s.loaded { // before an upgrade, this revision was saved without the fields that the service did not know
			after = hostapi.Refetch(after)
		}
		a, err := s.client.Assignments(ctx, after)
		if ctx.Err() != nil {
			return false, nil //nolint:nilerr // the caller sees that ctx has ended
		}
		s.state.setFleet(err)
		switch {
		case !hostapi.Refused(err):
			refused = time.Time{}
		case refused.IsZero():
			refused = time.Now()
		case time.Since(refused) > cmp.Or(s.Refused, refusedFor):
			s.Log.Warn("the fleet has removed this host, so its apps, disks and keys are deleted", "err", err)
			a, err = &hostapi.Assignments{Revision: "removed", Left: true}, nil
		}
		if err != nil {
			s.Log.Warn("ask the fleet for assignments", "err", err)
			loop.Sleep(ctx, pause.Next())
			continue
		}
		pause.Reset()
		s.take(ctx, *a)
		if a.Left {
			return s.stop(ctx)
		}
	}
}

// take applies an answer of the fleet, which has new assignments or, about once a minute, the present ones.
//
// If a file can't be saved, for example on a full disk, the service goes on with what it has in memory, and tries again with the next
// answer.
func (s *Service) take(ctx context.Context, a hostapi.Assignments) {
	s.cleanImages() // first, so that images that were in use until now count as just used
	s.dir.reserve()
	changed := a.Revision != s.want.Revision || s.loaded
	s.loaded = false
	if len(a.Nodes) > 0 && len(a.Pins) > 0 && changed {
		s.member.Nodes, s.member.Pins = a.Nodes, a.Pins
		s.client.Use(s.member.Access)
	}
	if !changed {
		a = s.want // the answer lacks the files of apps
	}
	if changed || s.unsaved {
		err := errors.Join(s.dir.save("membership.json", s.member), s.dir.save("assignments.json", a))
		if s.unsaved = err != nil; s.unsaved {
			s.Log.Warn("save the assignments", "err", err)
		}
	}
	if !changed {
		return
	}
	s.lock.Lock()
	s.want = a
	s.lock.Unlock()
	s.apply(ctx)
}

// cleanImages deletes images that no app uses, after a while or as soon as the lent disk is needed for others.
func (s *Service) cleanImages() {
	s.lock.Lock()
	backs := s.want.Backs
	s.lock.Unlock()
	w, _ := s.dir.ownerSettings() // watchSettings logs an error
	if err := s.images.clean(backs, cmp.Or(w.Offer, s.member.Offer).Disk-lender.Needs(backs).Disk); err != nil {
		s.Log.Warn("remove old images", "err", err)
	}
}

// apply starts the units (processes, see unit) that are missing, tells the running ones of changes, and ends those that are no longer
// wanted. It does not wait for them.
func (s *Service) apply(ctx context.Context) {
	wanted := map[string]bool{}
	for _, b := range s.want.Backs {
		if wanted[b.ID] = s.addPlace(b.ID); wanted[b.ID] {
			s.keep(ctx, b.ID, s.dir.place(b.ID), func(ctx context.Context) (placement.Orders, error) { return s.back(ctx, b.ID) })
		}
	}
	for _, f := range s.want.Fronts {
		wanted[f.ID] = s.addPlace(f.ID)
	}
	folder := s.dir.file("fronts")
	if _, err := os.Stat(folder); err == nil || len(s.want.Fronts) > 0 { // once started, the unit stays until this host leaves
		s.keep(ctx, frontsID, folder, func(context.Context) (placement.Orders, error) { return s.fronts() })
	}
	entries, err := os.ReadDir(s.dir.file("places"))
	if err != nil {
		s.Log.Error("list the replicas", "err", err)
	}
	for _, e := range entries {
		if id := e.Name(); !wanted[id] && !s.old[id] {
			s.old[id] = true
			s.lock.Lock()
			u := s.units[id]
			delete(s.units, id)
			s.lock.Unlock()
			s.ended.Go(func() { s.remove(ctx, id, u) })
		}
	}
	s.syncExecs(ctx)
	s.state.setAssignments(s.want)
}

// keep starts a unit, or tells it that its orders have changed.
func (s *Service) keep(ctx context.Context, id, folder string, prepare func(context.Context) (placement.Orders, error)) {
	s.lock.Lock()
	defer s.lock.Unlock()
	if u := s.units[id]; u != nil {
		u.wake()
		return
	}
	u := newUnit(folder, s.Command)
	u.prepare, u.report, u.failed = prepare, s.state.update, func(err error) { s.state.fail(id, err) }
	s.units[id] = u
	s.ended.Go(func() { u.run(ctx) })
}

// addPlace makes the tunnel key of a new place, so that the fleet learns the key while the place is still being prepared. It returns false
// if the place can't be taken.
func (s *Service) addPlace(id string) bool {
	if err := checkID(id); err != nil {
		s.Log.Error("accept an assignment", "err", err)
		return false
	}
	var public hostapi.Key
	if key, err := s.dir.key(id); err == nil { // otherwise its unit tries again, and reports the error
		public = hostapi.Public(key)
	}
	s.state.add(id, public)
	return true
}
