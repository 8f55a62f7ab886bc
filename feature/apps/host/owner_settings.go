package host

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/palisade/palisade/feature/apps/hostapi"
	"github.com/palisade/palisade/internal/loop"
)

// ownerSettings are the owner's settings for a lent machine. The service notices within a second when their file changes.
type ownerSettings struct {
	Paused  bool     `json:"paused"`
	Upload  int64    `json:"upload"`  // bytes a second that all apps together may send; 0: no limit
	Month   int64    `json:"month"`   // bytes a month that they may send and receive; 0: no limit
	Refused []string `json:"refused"` // names of apps
}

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

// whyStopped says why an app may not run now, "" if it may.
func (w ownerSettings) whyStopped(app string, traffic uint64) string {
	switch {
	case w.Paused:
		return "the owner of this machine has paused it"
	case slices.Contains(w.Refused, app):
		return "the owner of this machine does not want this app"
	case w.Month > 0 && traffic > uint64(w.Month):
		return fmt.Sprintf("the %s that this machine may transfer in a month are used up", size(w.Month))
	}
	return ""
}

// watchSettings wakes the units when the owner's settings change, the traffic of the month is used up, or the fleet is silent for too
// long.
func (s *Service) watchSettings(ctx context.Context) {
	var w ownerSettings
	var last time.Time
	var usedUp, silent bool
	for loop.Sleep(ctx, time.Second) {
		var changed time.Time
		if info, err := os.Stat(s.dir.file(ownerSettingsFile)); err == nil {
			changed = info.ModTime()
		}
		if !changed.Equal(last) {
			var err error
			if w, err = s.dir.ownerSettings(); err != nil {
				s.Log.Warn("read the owner's settings", "err", err)
			}
		}
		exceeded, alone := w.Month > 0 && s.state.traffic() > uint64(w.Month), s.abandoned() != ""
		if changed.Equal(last) && exceeded == usedUp && alone == silent {
			continue
		}
		last, usedUp, silent = changed, exceeded, alone
		s.wakeUnits()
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
