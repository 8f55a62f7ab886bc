package state

import (
	"cmp"
	"fmt"
	"iter"
	"net/netip"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// App is a container image, and how many hosts run it.
type App struct {
	ID     string      `json:"-"` // its name
	Stored *fsm.Object `json:"-"` // from which it was read; nil if it is new

	Account string `json:"account,omitempty"` // a block on the account stops the app
	Fronts  int    `json:"fronts"`
	Backs   int    `json:"backs"`
	// Version grows with every change that needs new containers. The leader's screen sets it.
	Version int            `json:"version"`
	First   int            `json:"first,omitempty"`  // the first version of this app; lower ones are of an earlier app with the same name
	Newest  int            `json:"newest,omitempty"` // the highest version so far, if the app has returned to an earlier one
	Failed  *FailedVersion `json:"failed,omitempty"` // the version from which it has gone back
	Image   hostapi.Image  `json:"image"`
	Arch    string         `json:"arch"`
	Port    uint16         `json:"port"` // where the app listens in its container
	Limits  hostapi.Limits `json:"limits"`
	// Environment has secrets, so the leader replaces it by Sealed before it writes the app into the log. nil keeps what is sealed.
	Environment map[string]string `json:"environment,omitzero"`
	Sealed      []byte            `json:"sealed,omitempty"`
	Variables   []string          `json:"variables,omitempty"` // the names in Environment
	// Set and Unset change single variables. The leader applies them to Sealed, which only voters can read.
	Set   map[string]string `json:"set,omitempty"`
	Unset []string          `json:"unset,omitempty"`

	Files []File `json:"files,omitempty"` // sorted by path
	// FileKeys has the keys of new files. Like Set, the leader moves them into Sealed.
	FileKeys map[string]string `json:"file_keys,omitempty"`
	NewParts []fsm.Op          `json:"-"` // store the contents of new files

	Health  string `json:"health,omitempty"`  // see hostapi.Back and HealthCheck
	Timeout int    `json:"timeout,omitempty"` // see hostapi.Back
	// OriginsSince is the first version whose health check asks with the visitors' host name; 0: none. See ChecksWithOrigins.
	OriginsSince int `json:"origins_since,omitempty"`
	// Sticky is true if a cookie keeps each visitor with one copy.
	Sticky   bool         `json:"sticky,omitempty"`
	Links    []Connection `json:"links,omitempty"`
	OwnHosts bool         `json:"own_hosts,omitempty"` // its copies and tasks run only on hosts with Host.Own
	// Worker is true for an app without a port. It never changes.
	Worker  bool     `json:"worker,omitempty"`
	Command []string `json:"command,omitempty"` // see hostapi.Back
	// Args replace the image's CMD. Command is then the image's ENTRYPOINT followed by Args, so hosts need not know the difference.
	Args []string `json:"args,omitempty"`
	// Before is a task that must succeed before this version starts. The leader removes it after it has succeeded; until then, later
	// versions inherit it.
	Before      *FirstTask `json:"before,omitempty"`
	Volume      VolumeSpec `json:"volume,omitzero"`
	StopTimeout int        `json:"stop_timeout,omitempty"` // see hostapi.Back
	// Folders are the paths that the volume has besides Volume.Path, sorted. None is ever removed, not even by a rollback.
	Folders []string `json:"folders,omitempty"`
	// DailyCopy and NoDailyCopy are both false for a volume from before the daily copy was the default. See CopiesDaily and CopiesUnasked.
	DailyCopy   bool     `json:"daily_copy,omitempty"`
	NoDailyCopy bool     `json:"no_daily_copy,omitempty"`
	CopyMode    CopyMode `json:"copy_mode,omitempty"`
	// Hidden is set if the volume hides files that the image has changed.
	Hidden *HiddenFiles `json:"hidden,omitempty"`
	Policy VolumePolicy `json:"volume_policy,omitzero"`
	// StopFirst is true if all copies of other versions must have ended before this version starts.
	StopFirst bool `json:"stop_first,omitempty"`
	// Tenure is a random id that changes when the app is created or transferred. It distinguishes the app from earlier ones with the same
	// name, and from its time with another account. The ids of its places begin with it, see PlacePrefix.
	Tenure string `json:"tenure,omitempty"`

	ImageSource string `json:"image_source,omitempty"` // REFERENCE@DIGEST in a registry, for people

	Restarts int       `json:"restarts,omitempty"` // how often people have asked for new containers
	Reuses   string    `json:"reuses,omitempty"`   // the place of the KeptVolume with which the app begins
	Ended    time.Time `json:"ended,omitzero"`     // only in objects of EndedApps

	Listen uint16 `json:"listen,omitempty"` // the port on fronts; the leader chooses one if it is 0
	// Number is unique among apps. Network and the port of the tunnels follow from it. The leader chooses it. 0: not yet.
	Number  int          `json:"number,omitempty"`
	Network netip.Prefix `json:"network,omitzero"`
}

// Level returns the hostapi.Level that the processes of an app's proxies or replicas must have. It can be below hostapi.MinLevel,
// because a process goes on when its host is upgraded.
func (a *App) Level(front bool) int {
	if front && len(a.LinkedWorkers()) > 0 {
		return 2
	}
	if len(a.Links) > 0 || a.Worker || !front && (len(a.Command) > 0 || a.Volume.Path != "") {
		return 1
	}
	return 0
}

// TunnelPort returns the UDP port of the app's tunnels on its fronts.
func (a *App) TunnelPort() uint16 { return uint16(firstTunnelPort + a.Number) }

// DNS returns the address at which containers find a name server. No machine has this address: fronts send packets for it on to a real name
// server.
func (a *App) DNS() netip.Addr { return HostIn(a.Network, 253) }

// Limits of what people may ask for.
const (
	MaxFronts      = 9
	MaxBacks       = 200
	MaxApps        = shared.MaxApps
	maxEnvironment = 6 << 10 // bytes of names and values: an object has 16 KiB
	maxTimeout     = 3600    // seconds
	FirstBackAt    = 10      // addresses below are those of fronts

	firstTunnelPort = 51820
	FirstListenPort = 8000
)

// AppName matches the valid names of apps.
var AppName = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,38}[a-z0-9])?$`)

// Fault returns which field of an app is wrong, and why; "" if none is.
func (a *App) Fault(name string) (field, why string) {
	l := a.Limits
	switch {
	case !AppName.MatchString(name):
		return "name", "is not the name of an app: up to 40 of a-z, 0-9 and -, because it becomes a part of a host name"
	case a.Fronts < 1 || a.Fronts > MaxFronts:
		return "fronts", fmt.Sprintf("is %d; give 1 to %d", a.Fronts, MaxFronts)
	case a.Backs < 1 || a.Backs > MaxBacks:
		return "backs", fmt.Sprintf("is %d; give 1 to %d", a.Backs, MaxBacks)
	case a.Worker && strings.HasPrefix(a.Health, "/"):
		return "health", "can't be a path, because a worker has no port"
	case CommandFault(a.Command) != "":
		return "command", CommandFault(a.Command)
	case a.Before != nil && CommandFault(a.Before.Command) != "":
		return "before", CommandFault(a.Before.Command)
	case a.Port == 0 && !a.Worker:
		return "port", "is missing: the image does not say at which port the app listens"
	case len(a.Account) > 255 || strings.ContainsFunc(a.Account, unicode.IsControl):
		return "account", "is not the id of an account"
	case !(l.CPU >= 0.01 && l.CPU <= 256):
		return "cpu", "is not a number of cores from 0.01 to 256"
	case l.Memory < 6<<20 || l.Memory > 1<<42:
		return "memory", "is less than 6 MiB, or more than any app host has"
	case l.Disk < 1<<20 || l.Disk > 1<<46:
		return "disk", "is less than 1 MiB, or more than any app host has"
	case !validHealth(a.Health):
		return "health", `is neither a path such as "/up", nor "auto" or "port"`
	case a.StopTimeout < 0 || a.StopTimeout > maxTimeout:
		return "stop_timeout", "is not from 1 second to 1 hour"
	case a.Timeout < 0 || a.Timeout > maxTimeout:
		return "timeout", "is not from 1 second to 1 hour"
	}
	if why := cmp.Or(EnvironmentFault(a.Environment), EnvironmentFault(a.Set)); why != "" {
		return "environment", why
	}
	return "", ""
}

// validHealth reports whether a text is a value for App.Health.
func validHealth(health string) bool {
	if health == "" || health == hostapi.HealthAuto || health == hostapi.HealthPort {
		return true
	}
	_, err := url.ParseRequestURI(health)
	return err == nil && health[0] == '/' && len(health) <= 255 && !strings.ContainsAny(health, " #")
}

// Trusts reports whether a host may get the variables, links and volume of an app. All apps must trust the fronts.
func (a *App) Trusts(h *Host) bool { return !a.OwnHosts || h.Own || h.Role == EntryHost }

// Disowns reports whether a place is left from an earlier app with this name, or from before a transfer. Such a place has another
// customer's secrets, or keeps that customer's port open.
func (a *App) Disowns(place *Placement) bool {
	if !place.Front {
		return place.Version < a.First
	}
	sharesTenure := a.Reuses != "" && a.Number == 0 // with the stopped app; its own fronts come after its number
	return sharesTenure || !strings.HasPrefix(place.ID, a.PlacePrefix())
}

// DefaultStopTimeout is how many seconds a copy has to end, unless its app has a setting.
const DefaultStopTimeout = 30

// AppsAtPort iterates over the names of the apps that have a port for visitors.
func AppsAtPort(v *fsm.View, port uint16) iter.Seq[string] {
	return appsByPort.IDs(v, strconv.Itoa(int(port)))
}
