package apps

import (
	"cmp"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"net/netip"
	"net/url"
	"regexp"
	"strings"
	"time"
	"unicode"

	"github.com/palisade/palisade/feature/apps/hostapi"
)

// The kinds of this feature's objects in the replicated state.
const (
	kindHost  = "app_host"     // Host, by its id
	kindKey   = "app_host_key" // hostKey, by the hash of a key in hexadecimal digits
	kindApp   = "app"          // App, by its name
	kindPlace = "app_place"    // Place, by its id
	kindUsage = "app_usage"    // Ledger, by month and host
)

// appsFormat is the command format of the first release that knows apps.
const appsFormat = 5

// lifecycleFormat is the command format of the first release that knows stop timeouts, restarts, ended apps, kept volumes and own hosts.
const lifecycleFormat = 8

// Role is what a host does.
type Role = string

// The roles of hosts.
const (
	back  Role = hostapi.RoleBack  // runs containers
	front Role = hostapi.RoleFront // has a public address, and balances requests over backs
)

// The states of a host.
const (
	invited = "invited" // it has a join token, and has not joined yet
	ready   = "ready"
	leaving = "leaving" // it still runs what could not be replaced yet
	gone    = "gone"    // nothing runs there any more
)

// Host is a machine that somebody lends to the fleet. Its load and health are not in the state. Neither is the IP address of a back,
// because the machine can stand in its owner's home.
type Host struct {
	ID       string `json:"-"`
	revision uint64 `json:"-"`

	Name  string `json:"name,omitempty"` // as the machine calls itself
	Role  Role   `json:"role"`
	State string `json:"state"`
	// Owner is a word by which admins know who owns the machine. Two copies of an app never run with one owner. Empty: not known.
	Owner string `json:"owner,omitempty"`
	Own   bool   `json:"own,omitempty"` // the machine belongs to the hoster
	// Address is where visitors reach a front.
	Address netip.Addr `json:"address,omitzero"`
	// Address6 is the IPv6 address of a front that also has one.
	Address6 netip.Addr `json:"address6,omitzero"`

	Invitation hostapi.Hash `json:"invitation"`     // of the join token's secret
	Until      time.Time    `json:"until,omitzero"` // when the join token ends
	Token      hostapi.Hash `json:"token"`          // of the host's own key; zero before it joins
	Leaving    time.Time    `json:"leaving,omitzero"`

	Key     hostapi.Key   `json:"key"` // what secrets for this host are encrypted with
	Offer   hostapi.Offer `json:"offer"`
	Arch    string        `json:"arch,omitempty"`
	Kernel  string        `json:"kernel,omitempty"`
	Runtime string        `json:"runtime,omitempty"`
}

// addresses returns where visitors reach a front.
func (h *Host) addresses() []netip.Addr {
	if !h.Address6.IsValid() || h.Address6 == h.Address {
		return []netip.Addr{h.Address}
	}
	return []netip.Addr{h.Address, h.Address6}
}

// hostKey says which host a key belongs to.
type hostKey struct {
	Host string `json:"host"`
}

func keyID(h hostapi.Hash) string { return hex.EncodeToString(h[:]) }

// App is a container image, and how many hosts run it.
type App struct {
	ID       string    `json:"-"` // its name
	revision uint64    `json:"-"`
	changed  time.Time `json:"-"`

	Account string `json:"account,omitempty"` // a block on the account stops the app
	Fronts  int    `json:"fronts"`
	Backs   int    `json:"backs"`
	// Version grows with every change that needs new containers. The leader sets it, see screen.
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

	Health  string `json:"health,omitempty"`  // see hostapi.Back; empty in apps from before health checks
	Timeout int    `json:"timeout,omitempty"` // see hostapi.Back
	// OriginsSince is the first version whose health check asks with the visitors' host name; 0: none. Versions from earlier builds have
	// only shown that they work with localhost.
	OriginsSince int `json:"origins_since,omitempty"`
	// Sticky is true if a cookie keeps each visitor with one copy.
	Sticky   bool     `json:"sticky,omitempty"`
	Links    []vmLink `json:"links,omitempty"`
	OwnHosts bool     `json:"own_hosts,omitempty"` // its copies and tasks run only on hosts with Host.Own
	// Worker is true for an app without a port. It never changes.
	Worker  bool     `json:"worker,omitempty"`
	Command []string `json:"command,omitempty"` // see hostapi.Back
	// Before is a task that must succeed before this version starts. The leader removes it after it has succeeded; until then, later
	// versions inherit it.
	Before      *firstTask `json:"before,omitempty"`
	Volume      volumeSpec `json:"volume,omitzero"`
	StopTimeout int        `json:"stop_timeout,omitempty"` // see hostapi.Back
	// StopFirst is true if all copies of other versions must have ended before this version starts.
	StopFirst bool `json:"stop_first,omitempty"`
	// Tenure is a random id that changes when the app is created or transferred. It distinguishes the app from earlier ones with the same
	// name, and from its time with another account. The ids of its places begin with it, see placePrefix.
	Tenure string `json:"tenure,omitempty"`

	Restarts int       `json:"restarts,omitempty"` // how often people have asked for new containers
	Reuses   string    `json:"reuses,omitempty"`   // the place of the keptVolume with which the app begins
	Ended    time.Time `json:"ended,omitzero"`     // only in objects of kindEnded

	Listen uint16 `json:"listen,omitempty"` // the port on fronts; the leader chooses one if it is 0
	// Number is unique among apps. Network and the port of the tunnels follow from it. The leader chooses it. 0: not yet.
	Number  int          `json:"number,omitempty"`
	Network netip.Prefix `json:"network,omitzero"`
}

// level returns the hostapi.Level that the fronts or the backs of an app must have.
func (a *App) level(front bool) int {
	if len(a.Links) > 0 || a.Worker || !front && (len(a.Command) > 0 || a.Volume.Path != "") {
		return 1
	}
	return 0
}

// tunnelPort returns the UDP port of the app's tunnels on its fronts.
func (a *App) tunnelPort() uint16 { return uint16(firstTunnelPort + a.Number) }

// dns returns the address at which containers find a name server. No machine has this address: fronts send packets for it on to a real name
// server.
func (a *App) dns() netip.Addr { return hostIn(a.Network, 253) }

// Place is an app's front or back on a host. It has a copy of all that its host needs, so that a new version of the app does not change the
// places of the old one.
type Place struct {
	ID       string    `json:"-"`
	revision uint64    `json:"-"`
	changed  time.Time `json:"-"`
	kept     bool      `json:"-"` // it only holds a keptVolume

	App     string      `json:"app"`
	Host    string      `json:"host"`
	Front   bool        `json:"front,omitempty"`
	Made    time.Time   `json:"made"`
	Address netip.Addr  `json:"address"`        // in the tunnel
	IPv6    bool        `json:"ipv6,omitempty"` // it has an IPv6 address there as well
	Key     hostapi.Key `json:"key"`            // of the tunnel, as the host reports it; zero before
	Drain   time.Time   `json:"drain,omitzero"` // since when it gets no new requests
	Stop    time.Time   `json:"stop,omitzero"`  // when it was told to end

	// What follows is for backs alone.
	Version     int            `json:"version,omitempty"`
	Image       hostapi.Image  `json:"image,omitzero"`
	Port        uint16         `json:"port,omitempty"`
	Limits      hostapi.Limits `json:"limits,omitzero"`
	Environment []byte         `json:"environment,omitempty"` // encrypted for the host
	Health      string         `json:"health,omitempty"`
	SickAlone   bool           `json:"sick_alone,omitempty"` // see hostapi.Back
	// Trial is true while a copy of a new version gets no requests, because it has not shown yet that it works.
	Trial   bool     `json:"trial,omitempty"`
	Command []string `json:"command,omitempty"`
	Once    bool     `json:"once,omitempty"`   // it is the place of an appTask, and no copy
	Volume  int64    `json:"volume,omitempty"` // bytes
}

// placePrefix returns how the ids of an app's places begin.
func (a *App) placePrefix() string { return "p" + a.Tenure }

// newTenure returns a value for App.Tenure. The ids of places from before tenures have no "-".
func newTenure() string { return strings.ToLower(rand.Text()[:5]) + "-" }

// addresses returns the place's addresses in the tunnel, IPv4 first.
func (p *Place) addresses() []netip.Addr {
	if !p.IPv6 {
		return []netip.Addr{p.Address}
	}
	a := p.Address.As4()
	return []netip.Addr{p.Address, netip.AddrFrom16([16]byte{0xfd, 0x3a, 0x9c, 0x1e, 0x70, 0xb5, a[1], a[2], 15: a[3]})}
}

// prefixes returns the place's addresses, with the prefix lengths of the app's networks.
func (p *Place) prefixes(a *App) (all []netip.Prefix) {
	for _, address := range p.addresses() {
		bits := a.Network.Bits()
		if address.Is6() {
			bits = 64
		}
		all = append(all, netip.PrefixFrom(address, bits))
	}
	return all
}

// Limits of what people may ask for.
const (
	maxFronts      = 9
	maxBacks       = 200
	maxApps        = 5000
	maxEnvironment = 6 << 10 // bytes of names and values: an object has 16 KiB
	maxTimeout     = 3600    // seconds
	firstBackAt    = 10      // addresses below are those of fronts

	firstTunnelPort = 51820
	firstListenPort = 8000
)

var appName = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,38}[a-z0-9])?$`)

// fault returns which field of an app is wrong, and why; "" if none is.
func (a *App) fault(name string) (field, why string) {
	l := a.Limits
	switch {
	case !appName.MatchString(name):
		return "name", "is not the name of an app: up to 40 of a-z, 0-9 and -, because it becomes a part of a host name"
	case a.Fronts < 1 || a.Fronts > maxFronts:
		return "fronts", fmt.Sprintf("is %d; give 1 to %d", a.Fronts, maxFronts)
	case a.Backs < 1 || a.Backs > maxBacks:
		return "backs", fmt.Sprintf("is %d; give 1 to %d", a.Backs, maxBacks)
	case a.Worker && strings.HasPrefix(a.Health, "/"):
		return "health", "can't be a path, because a worker has no port"
	case commandFault(a.Command) != "":
		return "command", commandFault(a.Command)
	case a.Before != nil && commandFault(a.Before.Command) != "":
		return "before", commandFault(a.Before.Command)
	case a.Port == 0 && !a.Worker:
		return "port", "is missing: the image does not say at which port the app listens"
	case len(a.Account) > 255 || strings.ContainsFunc(a.Account, unicode.IsControl):
		return "account", "is not the id of an account"
	case !(l.CPU >= 0.01 && l.CPU <= 256):
		return "cpu", "is not a number of cores from 0.01 to 256"
	case l.Memory < 6<<20 || l.Memory > 1<<42:
		return "memory", "is less than 6 MiB, or more than any host has"
	case l.Disk < 1<<20 || l.Disk > 1<<46:
		return "disk", "is less than 1 MiB, or more than any host has"
	case !validHealth(a.Health):
		return "health", `is neither a path such as "/up", nor "auto" or "port"`
	case a.StopTimeout < 0 || a.StopTimeout > maxTimeout:
		return "stop_timeout", "is not from 1 second to 1 hour"
	case a.Timeout < 0 || a.Timeout > maxTimeout:
		return "timeout", "is not from 1 second to 1 hour"
	}
	if why := cmp.Or(environmentFault(a.Environment), environmentFault(a.Set)); why != "" {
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

// newID returns a random id, so that no id is used twice.
func newID(prefix string) string { return prefix + strings.ToLower(rand.Text()[:12]) }

// hostIn returns the n-th address of an IPv4 network.
func hostIn(p netip.Prefix, n int) netip.Addr {
	a := p.Masked().Addr().As4()
	v := uint32(a[0])<<24 | uint32(a[1])<<16 | uint32(a[2])<<8 | uint32(a[3])
	v += uint32(n)
	return netip.AddrFrom4([4]byte{byte(v >> 24), byte(v >> 16), byte(v >> 8), byte(v)})
}
