package state

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
)

// FailedAfter is how long a new version may fail until the app goes back to the one before. Hosts start it again meanwhile.
const FailedAfter = 20 * time.Second

// RoomFor is how long a new version may be without a host that has room for it.
const RoomFor = 5 * time.Second

// KeptVersions is how many earlier versions an app can be rolled back to.
const KeptVersions = 5

// VersionID returns the id under which an earlier release is stored.
func VersionID(app string, version int) string { return fmt.Sprintf("%s.%d", app, version) }

func appOfVersion(id string) string {
	app, _, _ := strings.Cut(id, ".")
	return app
}

// Release is the newest version of an app that has worked. It has all that differs between versions.
type Release struct {
	Version   int            `json:"version"`
	Image     hostapi.Image  `json:"image"`
	Arch      string         `json:"arch"`
	Port      uint16         `json:"port"`
	Limits    hostapi.Limits `json:"limits"`
	Sealed    []byte         `json:"sealed,omitempty"`
	Variables []string       `json:"variables,omitempty"`
	Health    string         `json:"health,omitempty"`
	At        time.Time      `json:"at,omitzero"` // when it was first known to work
	Command   []string       `json:"command,omitempty"`
	Args      []string       `json:"args,omitempty"`
	Files     []File         `json:"files,omitempty"`
	Hidden    *HiddenFiles   `json:"hidden,omitempty"`

	ImageSource string `json:"image_source,omitempty"`
}

// Release returns the present version as a release that was first known to work at a time.
func (a *App) Release(at time.Time) Release {
	return Release{
		Version: a.Version, Image: a.Image, Arch: a.Arch, Port: a.Port, Limits: a.Limits, Sealed: a.Sealed, Variables: a.Variables,
		Health: a.Health, At: at, Command: a.Command, Args: a.Args, ImageSource: a.ImageSource, Files: a.Files, Hidden: a.Hidden,
	}
}

// ReturnTo changes an app back to the version in a release.
func (a *App) ReturnTo(r *Release) {
	a.ImageSource, a.Files, a.Hidden = r.ImageSource, r.Files, r.Hidden
	a.Version, a.Image, a.Arch, a.Port, a.Limits, a.Sealed, a.Variables = r.Version, r.Image, r.Arch, r.Port, r.Limits, r.Sealed, r.Variables
	a.Health, a.Command, a.Args, a.StopFirst, a.Before = r.Health, r.Command, r.Args, false, nil
}

// FailedVersion is a version of an app that did not start, so that the app has gone back to the one before.
type FailedVersion struct {
	Version int       `json:"version"`
	Reason  string    `json:"reason"`
	Place   string    `json:"place" doc:"A replica that failed, for the query place of GET /v1/apps/{name}/logs"`
	At      time.Time `json:"at"`
}

// Earlier returns the versions of an app that have worked, without the present one, the newest first.
func (c *Catalog) Earlier(a *App) []*Release {
	all := slices.DeleteFunc(append([]*Release{c.Releases[a.ID]}, c.Versions[a.ID]...), func(r *Release) bool {
		return r == nil || r.Version == a.Version || r.Version < a.First
	})
	return all[:min(len(all), KeptVersions)]
}
