package host

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/apphost/lender"
	"github.com/palisade/palisade/apphost/placement"
	"github.com/palisade/palisade/internal/util/loop"
)

// ownerSettings are kept in a file. The service notices within a second when it changes.
type ownerSettings = lender.Settings

const ownerSettingsFile = "owner.json"

func (d dir) ownerSettings() (w ownerSettings, err error) {
	b, err := os.ReadFile(d.file(ownerSettingsFile))
	if errors.Is(err, os.ErrNotExist) {
		return w, nil
	}
	if err == nil {
		err = json.Unmarshal(b, &w)
	}
	if err != nil {
		return w, fmt.Errorf("read what the owner of this machine wants: %w", err)
	}
	return w, nil
}

// applySettings reads the owner's settings, and decides for each assigned replica whether it may run. The next report tells the fleet.
func (s *Service) applySettings() (ownerSettings, map[string]lender.Verdict, error) {
	s.lock.Lock()
	defer s.lock.Unlock()
	w, err := s.dir.ownerSettings()
	if err != nil || s.member.Role == hostapi.RoleFront {
		return w, nil, err
	}
	terms := w.Terms(s.member.Offer, s.state.traffic())
	verdicts := lender.Evaluate(terms, s.want)
	s.state.setTerms(terms, verdicts)
	return w, verdicts, nil
}

// watchSettings wakes the units when the owner's settings or their effects change, or the fleet is silent for too long. It kills apps that
// take too long for an urgent stop.
func (s *Service) watchSettings(ctx context.Context) {
	var last ownerSettings
	var lastVerdicts map[string]lender.Verdict
	var wasSilent, failed bool
	deadlines := lender.Deadlines{}
	for loop.Sleep(ctx, time.Second) {
		w, verdicts, err := s.applySettings()
		if err != nil && !failed {
			s.Log.Warn("read the owner's settings", "err", err)
		}
		failed = err != nil
		silent := s.abandoned() != ""
		if w.Upload != last.Upload || !maps.Equal(verdicts, lastVerdicts) || silent != wasSilent {
			s.wakeUnits()
		}
		if w.Offer != last.Offer {
			s.ended.Go(s.cleanImages)
		}
		last, lastVerdicts, wasSilent = w, verdicts, silent
		for _, id := range deadlines.Overdue(time.Now(), verdicts, s.state.mayRun) {
			s.Log.Warn("kill an app that has not stopped in time", "place", id)
			s.ended.Go(func() { placement.End(ctx, id, s.dir.place(id)) })
		}
	}
}

func (s *Service) wakeUnits() {
	s.lock.Lock()
	defer s.lock.Unlock()
	for _, u := range s.units {
		u.wake()
	}
}

// month is the traffic of all places in a calendar month.
type month struct {
	Name  string `json:"name"` // such as 2026-12
	Bytes uint64 `json:"bytes"`
}

func (m *month) add(bytes uint64) {
	if now := time.Now().Format("2006-01"); m.Name != now {
		*m = month{Name: now}
	}
	m.Bytes += bytes
}

// since returns what was transferred since an earlier report. The totals of a place begin at zero again with each process of its unit.
func since(old, now hostapi.Used) uint64 {
	before, after := old.Sent+old.Received, now.Sent+now.Received
	if after < before {
		return after
	}
	return after - before
}
