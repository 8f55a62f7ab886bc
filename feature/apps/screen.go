package apps

import (
	"fmt"
	"slices"

	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/fsm"
)

// screen encrypts the environment of an app before the leader writes it into the log, and decides whether the app needs new containers.
func (s *service) screen(op fsm.Op) (instead fsm.Op, refused *fsm.Error, err error) {
	p, ok := op.(fsm.PutObject)
	if !ok || p.Kind != state.Apps.Name() {
		return nil, nil, nil
	}
	a, ok := state.Apps.Parse(p.Data)
	if !ok {
		return nil, &fsm.Error{Code: fsm.CodeInvalid, Field: "data", Detail: "is not an app"}, nil
	}
	if field, why := a.Fault(p.ID); why != "" {
		return nil, &fsm.Error{Code: fsm.CodeInvalid, Field: field, Detail: why}, nil
	}
	view := s.node.View()
	a.ID = p.ID
	stored, _ := state.Apps.Object(view, p.ID)
	previous, known := state.Apps.Decode(stored)
	if why := portTaken(view, &a, previous.Listen); why != "" {
		return nil, &fsm.Error{Code: fsm.CodeInvalid, Field: "listen", Detail: why}, nil
	}
	if refused, err := a.Seal(s.node.Secrets, previous.Files); refused != nil || err != nil {
		return nil, refused, err
	}
	r, _ := state.Releases.Get(view, p.ID)
	if !known && a.Reuses == "" {
		a.Tenure = state.NewTenure()
	}
	transferred := a.Tenure != previous.Tenure && a.Tenure != "" // a request that creates an app has none
	if !known || transferred {
		a.Version = max(previous.Version, previous.Newest, r.Version, highestPlace(view, p.ID)) + 1
		a.First, a.Failed = a.Version, nil
	} else if a.Tenure, a.Version = previous.Tenure, versionOf(&a, &previous, &r); a.Version > previous.Version {
		a.Failed = nil
	}
	if a.Version == previous.Version { // scaling in the middle of an update must not let both versions run
		a.StopFirst = a.StopFirst || previous.StopFirst
	}
	a.OriginsSince = previous.OriginsSince
	if a.OriginsSince == 0 && a.Version > previous.Version {
		a.OriginsSince = a.Version
	}
	// Fields of a later release survive only from the stored app, and not a transfer. Those in the op could be secrets that this build does
	// not know how to seal.
	if transferred {
		stored = nil
	}
	p.Data = state.Apps.Put(p.ID, a, stored).Data
	return p, nil, nil
}

// highestPlace returns the highest version among the places that are left of an app, which may have been stopped a moment ago.
func highestPlace(view *fsm.View, app string) (version int) {
	for _, p := range state.PlacementsOf(view, app) {
		version = max(version, p.Version)
	}
	return version
}

// portTaken says which other app has the port for visitors that an app wants, "" if none has or if the app has had it before.
func portTaken(view *fsm.View, a *state.App, before uint16) string {
	if a.Listen == 0 || a.Listen == before {
		return ""
	}
	for other := range state.AppsAtPort(view, a.Listen) {
		if other != a.ID {
			return fmt.Sprintf("is the port of the app %s; choose another one, or leave it out", other)
		}
	}
	return ""
}

// sameContainer reports whether an app can change from b to a without a new version. A new App.Before always needs a new version.
func sameContainer(a, b *state.App) bool {
	return a.Image.Digest == b.Image.Digest && a.Port == b.Port && a.Limits == b.Limits && slices.Equal(a.Sealed, b.Sealed) &&
		a.HealthCheck() == b.HealthCheck() &&
		slices.Equal(a.Command, b.Command) && slices.Equal(a.Args, b.Args) &&
		a.Volume == b.Volume && slices.Equal(a.Folders, b.Folders) && a.Restarts == b.Restarts && a.MergesImageFiles() == b.MergesImageFiles() &&
		(a.Before == nil || b.Before != nil && a.Before.Asked.Equal(b.Before.Asked))
}

// versionOf returns the version number of a changed app. Only promoteOrRollBack returns an app to an earlier version; every other change
// that needs new containers gets a new number.
func versionOf(a, previous *state.App, r *state.Release) int {
	returned := a.Version != previous.Version && a.Version == r.Version && r.Version >= previous.First
	switch {
	case returned && a.Image.Digest == r.Image.Digest && slices.Equal(a.Sealed, r.Sealed):
		return r.Version
	case sameContainer(a, previous):
		return previous.Version
	}
	return max(previous.Version, previous.Newest) + 1
}
