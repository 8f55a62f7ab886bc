package hostapi

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/palisade/palisade/internal/util/text"
)

// Limits of a report. Report.Clean enforces them.
const (
	MaxReportBytes = 1 << 20
	maxReason      = 300 // bytes
	maxLine        = 4096
	maxLines       = 500 // log lines of a place in one report
)

// Level is the capability level of this build. It grows with each kind of assignment that a host of the level below would ignore or get
// wrong. Hosts report it for their service, and for the process of each placement.
const Level = 6

// MinLevel is the lowest Level of a host's service that the fleet works with, and MinRelease is the first release that has it.
const (
	MinLevel   = 5
	MinRelease = "0.11.0"
)

// Report is what a host says about its places. It comes from a machine that somebody else owns: the fleet must call Clean, and must not
// trust what the report says.
type Report struct {
	// Revision of the assignments that this host acts by.
	Revision string  `json:"revision"`
	Places   []Place `json:"places"`
	Level    int     `json:"level,omitempty"` // of the host's service, and so of the places that it starts from now on
	Terms    Terms   `json:"terms,omitzero"`
}

// State of a place.
type State string

// The states. Only a back fetches an image.
const (
	Starting State = "starting"
	Fetching State = "fetching" // the image is on its way
	Running  State = "running"  // a back: its container runs and has passed a health check. A front: it takes requests
	Failed   State = "failed"   // Reason says why; the host tries again after a pause
	Paused   State = "paused"   // the host's owner does not let it run now: see Reason
	Ended    State = "ended"    // a task has ended: Exit has its exit code, or Reason says why it was cut short
)

// Place is a back or a front of this host.
type Place struct {
	ID    string `json:"id"`
	Key   Key    `json:"key"` // the public key of its tunnel. The private one never leaves the host
	State State  `json:"state"`
	// Reason is one line for people: why the place failed, or what it waits for.
	Reason string `json:"reason,omitempty"`
	// Log has the lines that the app has written since the last report that was accepted.
	Log  []Line `json:"log,omitempty"`
	Used Used   `json:"used"`
	// Backs is what a front sees of its backs.
	Backs []BackState `json:"backs,omitempty"`
	// Workers are the routes that a front has in its kernel.
	Workers []WorkerRoute `json:"workers,omitempty"`
	// Domains are the host names that a front answers now.
	Domains []DomainState `json:"domains,omitempty"`
	// Sick is true for a running back that fails its health check now; Reason says how.
	Sick bool `json:"sick,omitempty"`
	// Suspended is true for a back that is paused because the fleet says so, and not the host's owner.
	Suspended bool `json:"suspended,omitempty"`
	// Evicted is true if the host's owner wants the place off the machine: its app is refused, or exceeds the offer.
	Evicted bool `json:"evicted,omitempty"`
	// Crashes is how often the app has ended or was restarted in the last 10 minutes, and Crash is the last reason.
	Crashes int    `json:"crashes,omitempty"`
	Crash   string `json:"crash,omitempty"`

	Exit *int `json:"exit,omitempty"` // the exit code of a task

	// Version is the Back.Version that State is about.
	Version int         `json:"version,omitempty"`
	Volume  VolumeState `json:"volume,omitzero"`
	// VolumeUse is from the last time that the volume was mounted.
	VolumeUse VolumeUse `json:"volume_use,omitzero"`

	// Level is that of the process that runs the place, which goes on when the host's service is upgraded.
	Level int `json:"level,omitempty"`
}

// DomainState is a host name that a front answers.
type DomainState struct {
	Name   string `json:"name"`
	Secure bool   `json:"secure"` // over HTTPS, too: it has the certificate
}

// Line of an app's output.
type Line struct {
	Number uint64    `json:"number"` // grows from line to line of a place, so that the fleet can skip lines that it has
	Time   time.Time `json:"time"`
	Text   string    `json:"text"`
}

// Used is what a place has used. The totals begin at zero again when its process on the host is started again.
type Used struct {
	CPU      float64 `json:"cpu"`      // core-seconds
	Memory   int64   `json:"memory"`   // bytes, now
	Disk     int64   `json:"disk"`     // bytes written and kept, now
	Sent     uint64  `json:"sent"`     // bytes through the tunnel, by the container or the front
	Received uint64  `json:"received"` // bytes through the tunnel, to the container or the front
	Requests uint64  `json:"requests"` // answered by a front
}

// BackState is a back as its front sees it.
type BackState struct {
	ID string `json:"id"`
	Up bool   `json:"up"` // it is ready, and its last request did not fail
	// Drain is true once the front gives it no new requests because the assignments say so.
	Drain bool `json:"drain,omitempty"`
	Open  int  `json:"open"` // requests that it works on
	// Sent is how many bytes of this back the front has passed on since its process started. Bills are based on it.
	Sent uint64 `json:"sent"`
}

// Clean shortens what is too long, removes what could harm a terminal or a page, and returns an error if the report is malformed.
func (r *Report) Clean() error {
	r.Terms.clean()
	for i := range r.Places {
		p := &r.Places[i]
		if !slices.Contains([]State{Starting, Fetching, Running, Failed, Paused, Ended}, p.State) {
			return fmt.Errorf("places[%d].state: %q is not a state", i, CleanLine(p.State.short()))
		}
		p.Reason, p.Crash = CleanLine(p.Reason), CleanLine(p.Crash)
		p.Volume.Job, p.Volume.Fault = CleanLine(p.Volume.Job), CleanLine(p.Volume.Fault)
		p.VolumeUse.Used, p.VolumeUse.Percent = max(p.VolumeUse.Used, 0), min(max(p.VolumeUse.Percent, 0), 100)
		p.Log = p.Log[max(0, len(p.Log)-maxLines):]
		for j := range p.Log {
			p.Log[j].Text = cleanText(p.Log[j].Text, maxLine)
		}
	}
	return nil
}

func (s State) short() string { return string(s[:min(len(s), 20)]) }

// CleanLine makes one short line of a text, in the form of Place.Reason.
func CleanLine(s string) string { return cleanText(s, maxReason) }

// cleanText returns at most limit bytes of valid UTF-8 without control characters and invisible ones that change the direction of writing.
func cleanText(s string, limit int) string {
	s = strings.TrimSpace(text.OneLine(s[:min(len(s), 4*limit)], -1))
	if len(s) <= limit {
		return s
	}
	cut := limit - len("…")
	for !utf8.RuneStart(s[cut]) {
		cut--
	}
	return s[:cut] + "…"
}

// JoinRequest is what a host says about itself when it joins.
type JoinRequest struct {
	Name string `json:"name"` // the machine's host name; for people
	// Token is the hash of a secret that the host has made: the bearer token of all later requests. The fleet takes the same request
	// again, with the same hash, because the answer may have been lost.
	Token Hash `json:"token"`
	Key   Key  `json:"key"` // public key with which Seal encrypts secrets for this host
	// Offer is what the owner lends.
	Offer Offer `json:"offer"`
	// Arch decides which images can run here. Kernel and Runtime are for people.
	Arch    string `json:"arch"` // as Go names it: amd64, arm64
	Kernel  string `json:"kernel"`
	Runtime string `json:"runtime,omitempty"` // "runc 1.1.5"; a front needs none
	// IPv6 is where a front is reached over IPv6, if it is.
	IPv6 netip.Addr `json:"ipv6,omitzero"`
}

// Offer is the part of a machine that its owner lends.
type Offer struct {
	CPU    float64 `json:"cpu"`    // cores
	Memory int64   `json:"memory"` // bytes
	Disk   int64   `json:"disk"`   // bytes
}

// JoinAnswer is what the fleet tells a new host.
type JoinAnswer struct {
	Host string `json:"host"` // its id, for people
	Role string `json:"role"` // as in the token
	// Fronts are addresses of fronts to which a new back can measure its connection.
	Fronts []netip.Addr `json:"fronts,omitempty"`
}
