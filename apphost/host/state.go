package host

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"os"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/palisade/palisade/apphost/container"
	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/apphost/lender"
	"github.com/palisade/palisade/internal/util/loop"
)

const (
	reportPause = 100 * time.Millisecond // between two reports, because states change in quick succession
	keepLines   = 500
	// maxLogBytes limits the bytes of log lines in one report. JSON can turn one byte into six, see hostapi.MaxReportBytes.
	maxLogBytes = 128 << 10
)

// Status is what "palisade host status" shows, from a file that the service keeps up to date.
type Status struct {
	At    time.Time         `json:"at"`
	Host  string            `json:"host"`
	Role  string            `json:"role"`
	Fleet string            `json:"fleet"` // why the fleet can't be reached, "" if it can
	Heard time.Time         `json:"heard"` // when the fleet last answered
	Apps  map[string]string `json:"apps"`  // names by place
	Month month             `json:"month"`
	Now   hostapi.Report    `json:"now"`
	// Usage is what the fleet has counted in this month. It is not in the file: the command asks the fleet for it.
	Usage *hostapi.HostUsage `json:"usage,omitempty"`
}

// state is what this host knows about its places, and what it has told the fleet.
type state struct {
	dir  dir
	woke chan struct{}

	lock   sync.Mutex
	status Status
	places map[string]*hostapi.Place
	before map[string]hostapi.Used // usage by place, as an earlier service has last reported it
}

func newState(d dir, m membership) *state {
	s := &state{dir: d, woke: make(chan struct{}, 1), places: map[string]*hostapi.Place{}, before: map[string]hostapi.Used{}}
	// Continue the month's traffic where an earlier service has left it. The apps have gone on meanwhile: with before, update counts what they
	// have transferred since.
	if b, err := os.ReadFile(d.file(statusFile)); err == nil && json.Unmarshal(b, &s.status) == nil {
		for _, p := range s.status.Now.Places {
			s.before[p.ID] = p.Used
		}
	}
	s.status.Host, s.status.Role = m.Host, m.Role
	if s.status.Heard.IsZero() { // this host has just joined
		s.status.Heard = time.Now()
	}
	return s
}

const statusFile = "status.json"

func (s *state) change(f func()) {
	s.lock.Lock()
	defer s.lock.Unlock()
	f()
	loop.Wake(s.woke)
}

// add adds a place, or sets the key of a place that had none.
func (s *state) add(id string, key hostapi.Key) {
	s.change(func() {
		if s.places[id] == nil {
			s.places[id] = &hostapi.Place{ID: id, State: hostapi.Starting, Used: s.before[id]}
		}
		s.places[id].Key = cmp.Or(key, s.places[id].Key)
	})
}

func (s *state) remove(id string) { s.change(func() { delete(s.places, id) }) }

// setAssignments records which assignments this host follows now.
func (s *state) setAssignments(a hostapi.Assignments) {
	s.change(func() {
		s.status.Now.Revision, s.status.Apps = a.Revision, map[string]string{}
		for _, b := range a.Backs {
			s.status.Apps[b.ID] = b.App
		}
		for _, f := range a.Fronts {
			s.status.Apps[f.ID] = f.App
		}
	})
}

// traffic returns how many bytes all places have sent and received in this month.
func (s *state) traffic() uint64 {
	s.lock.Lock()
	defer s.lock.Unlock()
	s.status.Month.add(0)
	return s.status.Month.Bytes
}

func (s *state) addTraffic(bytes uint64) {
	s.lock.Lock()
	defer s.lock.Unlock()
	s.status.Month.add(bytes)
}

func (s *state) empty() bool {
	s.lock.Lock()
	defer s.lock.Unlock()
	return len(s.places) == 0
}

// update takes what a unit reports.
func (s *state) update(places []hostapi.Place) {
	s.change(func() {
		for _, now := range places {
			p := s.places[now.ID]
			if p == nil {
				continue // the place is being removed
			}
			s.status.Month.add(since(p.Used, now.Used))
			log := slices.Concat(p.Log, now.Log)
			now.Key, now.Volume, now.Log = p.Key, p.Volume, log[max(0, len(log)-keepLines):]
			now.VolumeUse, now.Evicted = p.VolumeUse, p.Evicted
			*p = now
		}
	})
}

// setTerms records what the owner accepts. It causes a report only if that has changed.
func (s *state) setTerms(terms hostapi.Terms, verdicts map[string]lender.Verdict) {
	s.lock.Lock()
	defer s.lock.Unlock()
	changed := !reflect.DeepEqual(terms, s.status.Now.Terms)
	s.status.Now.Terms = terms
	for id, p := range s.places {
		changed = changed || p.Evicted != verdicts[id].Evicted
		p.Evicted = verdicts[id].Evicted
	}
	if changed {
		loop.Wake(s.woke)
	}
}

// mayRun reports whether a place may have a running container.
func (s *state) mayRun(id string) bool {
	s.lock.Lock()
	defer s.lock.Unlock()
	p := s.places[id]
	return p != nil && p.State != hostapi.Paused && p.State != hostapi.Ended
}

func (s *state) setVolume(id string, v hostapi.VolumeState) {
	s.change(func() {
		if p := s.places[id]; p != nil {
			p.Volume = v
		}
	})
}

func (s *state) fetching(id string) {
	s.change(func() {
		if p := s.places[id]; p != nil {
			p.State, p.Reason = hostapi.Fetching, ""
		}
	})
}

// fail records why a place does not run. With frontsID, it does so for all places: those of a front share one process.
func (s *state) fail(id string, err error) {
	s.change(func() {
		for _, p := range s.places {
			if p.ID == id || id == frontsID {
				p.State, p.Reason = hostapi.Failed, hostapi.CleanLine(err.Error())
			}
		}
	})
}

// setFleet notes whether the fleet answers.
func (s *state) setFleet(err error) {
	text := ""
	if err != nil {
		text = hostapi.CleanLine(err.Error())
	}
	s.lock.Lock()
	defer s.lock.Unlock()
	if err == nil {
		s.status.Heard = time.Now()
	}
	if s.status.Fleet != text {
		s.status.Fleet = text
		loop.Wake(s.woke)
	}
}

// report tells the fleet about the places whenever something changes.
func (s *state) report(ctx context.Context, to *hostapi.Client) {
	for ctx.Err() == nil {
		select {
		case <-s.woke:
		case <-time.After(hostapi.ReportEvery):
		case <-ctx.Done():
			return
		}
		now := s.now()
		rest := shorten(&now.Now)
		if err := to.Report(ctx, now.Now); err == nil {
			s.accepted(now.Now)
			if rest {
				loop.Wake(s.woke)
			}
		} else if ctx.Err() == nil {
			s.setFleet(err)
		}
		now.At = time.Now()
		_ = s.dir.save(statusFile, now) // errors are ignored: people see how old the file is
		loop.Sleep(ctx, reportPause)
	}
}

// shorten leaves the newest log lines to the next report, if there are too many. It returns whether it did.
func shorten(r *hostapi.Report) (rest bool) {
	left := maxLogBytes
	for i := range r.Places {
		log := r.Places[i].Log
		for j, l := range log {
			if left -= len(l.Text); left < 0 {
				r.Places[i].Log, rest = log[:j], true
				if r.Places[i].State == hostapi.Ended || r.Places[i].Suspended { // the fleet would stop waiting for lines
					r.Places[i].State = hostapi.Running
				}
				break
			}
		}
	}
	return rest
}

func (s *state) now() Status {
	s.lock.Lock()
	defer s.lock.Unlock()
	now := s.status
	now.Now.Places, now.Now.Level = nil, hostapi.Level
	for _, id := range slices.Sorted(maps.Keys(s.places)) {
		if use, mounted := container.Volume(s.dir.place(id)).Usage(); mounted {
			s.places[id].VolumeUse = use
		}
		p := *s.places[id]
		p.Log, p.Backs = slices.Clone(p.Log), slices.Clone(p.Backs)
		now.Now.Places = append(now.Now.Places, p)
	}
	return now
}

// accepted records that the fleet has accepted a report, and drops the log lines in it.
func (s *state) accepted(r hostapi.Report) {
	s.lock.Lock()
	defer s.lock.Unlock()
	s.status.Heard = time.Now()
	for _, place := range r.Places {
		if p := s.places[place.ID]; p != nil && len(place.Log) > 0 {
			last := place.Log[len(place.Log)-1].Number
			p.Log = slices.DeleteFunc(p.Log, func(l hostapi.Line) bool { return l.Number <= last })
		}
	}
}
