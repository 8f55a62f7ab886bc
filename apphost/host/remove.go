package host

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"time"

	"github.com/palisade/palisade/apphost/entryhost"
	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/apphost/placement"
	"github.com/palisade/palisade/apphost/tunnel"
	"github.com/palisade/palisade/internal/util/loop"
)

// remove ends the process of a place (an app on this host), and deletes the place's files and key. u is nil if this service has not started
// the process.
func (s *Service) remove(ctx context.Context, id string, u *unit) {
	if u == nil {
		u = newUnit(s.dir.place(id), s.Command)
		u.end()
		if !u.run(ctx) {
			return
		}
	} else {
		u.end()
		<-u.done
	}
	s.endJob(id, "")
	for ctx.Err() == nil {
		err := placement.Remove(ctx, id, s.dir.place(id))
		if err == nil {
			s.state.remove(id)
			return
		}
		s.Log.Warn("remove an app", "place", id, "err", err)
		loop.Sleep(ctx, retryUnit)
	}
}

// stop ends everything that runs here. It returns true once that is done.
func (s *Service) stop(ctx context.Context) (bool, error) {
	for _, u := range s.units {
		u.end()
		<-u.done
	}
	for !s.state.empty() {
		if !loop.Sleep(ctx, 20*time.Millisecond) {
			return false, nil
		}
	}
	if ctx.Err() != nil {
		return false, nil //nolint:nilerr // the caller sees that ctx has ended
	}
	if s.member.Role == hostapi.RoleFront {
		if err := tunnel.RemoveLeft(entryhost.DevicePrefix); err != nil { // the unit may have crashed
			return false, err
		}
		if err := entryhost.SetWays(ctx, nil, nil); err != nil {
			return false, err
		}
	}
	return true, nil
}

// forget deletes everything that this host has from its fleet.
func (d dir) forget() error {
	// The membership is deleted last. While it exists, an interrupted removal can be repeated.
	var err error
	names := []string{"fronts", "places", "images", statusFile, "assignments.json", ownerSettingsFile, reserveFile, "membership.json"}
	for _, name := range names {
		// A process that is killed in files.Replace leaves its temporary file, which may hold secrets.
		drafts, _ := filepath.Glob(d.file("." + name + ".[0-9]*"))
		for _, draft := range drafts {
			err = errors.Join(err, os.RemoveAll(draft))
		}
		err = errors.Join(err, os.RemoveAll(d.file(name)))
	}
	return err
}
