// Package hostapi has what a lent host and the fleet tell each other, as JSON over HTTPS. The host calls, and nothing calls the host.
//
//	POST /v1/host/join                       JoinRequest -> JoinAnswer; the secret of the join token is the bearer token
//	GET  /v1/host/assignments?after=REVISION -> Assignments, as soon as their revision is not REVISION, or after WaitFor
//	GET  /v1/host/images/DIGEST              -> the image's file; a request with Range continues it
//	POST /v1/host/report                     Report -> 204
//	PUT  /v1/host/volumes/JOB                the files of a volume, see Volume.Save -> 204
//	PUT  /v1/host/execs/ID                   the output and the result of an Exec -> 204
//	GET  /v1/host/usage                      -> HostUsage
//	POST /v1/host/leave                      -> 204; the host goes on until its assignments say that it has left
//	GET  /v1/host/departure                  -> Departure
//
// All but the first need the host's key as the bearer token. The fleet identifies a host by that key alone, never by an id in a request.
// Errors are problem documents (wire.Problem). The listener presents a certificate of the fleet's authority, followed by the authority's
// own certificate: see Token.
package hostapi

import (
	"net/netip"
	"time"
)

// WaitFor is how long the fleet may keep a request for assignments waiting. It is short, because home routers forget connections that are
// silent for some minutes.
const WaitFor = 50 * time.Second

// ReportEvery is the longest time between two reports of a host.
const ReportEvery = 10 * time.Second

// Refetch changes a revision so that the fleet answers at once, with complete assignments. Unlike an empty revision, it still keeps a node
// with an older state from answering.
func Refetch(revision string) string { return revision + "-" }

// Assignments is everything that the fleet wants of a host.
type Assignments struct {
	// Revision changes whenever anything else in here does. It is opaque to the host.
	Revision string `json:"revision"`
	// Nodes are the addresses (host:port) of the API for hosts. Pins are the hashes of the authorities that may sign the API's
	// certificates, as in Token. Both replace what the host knew, so that nodes and authorities can change.
	Nodes []string `json:"nodes"`
	Pins  []Hash   `json:"pins"`
	// Leaving is true while other hosts take over from this one.
	Leaving bool `json:"leaving,omitempty"`
	// Left is true once the host has left the fleet. The host then ends what still runs, and deletes its files and keys.
	Left   bool    `json:"left,omitempty"`
	Backs  []Back  `json:"backs,omitempty"`
	Fronts []Front `json:"fronts,omitempty"`
	Execs  []Exec  `json:"execs,omitempty"`
	// Certificates for the Domains of Fronts. Those that the fleet does not have yet are missing.
	Certificates []SiteCertificate `json:"certificates,omitempty"`
	// Thumbprint is that of the fleet's account key at its certificate authority. Fronts use it to answer http-01 challenges (RFC 8555): the
	// answer to a request for /.well-known/acme-challenge/TOKEN is TOKEN.Thumbprint. So any front can answer any challenge.
	Thumbprint string `json:"thumbprint,omitempty"`
}

// SiteCertificate is what a front needs to answer over HTTPS.
type SiteCertificate struct {
	ID    string   `json:"id"`
	Chain [][]byte `json:"chain"` // DER; that of the server first
	// Key is the private key, encrypted by Seal for this host and this ID: the variable KeyVariable has it as PKCS #8 in base64.
	Key []byte `json:"key"`
}

// KeyVariable is the name of the private key in what Seal encrypts.
const KeyVariable = "key"

// Back is a container that this host runs. The host starts a new container if anything changes but Fronts, Names, the timeouts and the
// fields about health. Environment only counts as changed if its decrypted content differs.
type Back struct {
	ID    string `json:"id"` // of this place; letters, digits and "-", at most 40; never used again
	App   string `json:"app"`
	Image Image  `json:"image"`
	Port  uint16 `json:"port"` // where the app listens, TCP
	// Environment is the app's environment, encrypted by Seal for this host and this ID. Empty: the app has only the image's variables.
	Environment []byte `json:"environment,omitempty"`
	Limits      Limits `json:"limits"`
	// ConfigFiles are mounted into the container. Environment then has their keys, and is sealed for EnvironmentID.
	ConfigFiles []ConfigFile `json:"config_files,omitempty"`
	// Addresses of the container in its tunnel, with the prefix length of the network that it shares with its fronts: one for IPv4, and
	// maybe one for IPv6.
	Addresses []netip.Prefix `json:"addresses"`
	DNS       netip.Addr     `json:"dns"` // the name server in the container's resolv.conf; fronts forward the questions, see Egress
	// Fronts whose keys are known. The first one is the container's way to the internet.
	Fronts []FrontPeer `json:"fronts"`
	// Command replaces the ENTRYPOINT and CMD of the image, unless it is empty.
	Command []string `json:"command,omitempty"`
	Worker  bool     `json:"worker,omitempty"` // the app has no Port
	// Once is true for a task: the host starts it only once, whatever happens, and then reports the state Ended.
	Once bool `json:"once,omitempty"`

	// Volume is set for an app whose data stays. Its place takes each new version itself; Version tells them apart, see Place.Version.
	Volume  *Volume `json:"volume,omitempty"`
	Version int     `json:"version,omitempty"`
	// Folders is set if the volume has several folders.
	Folders *VolumeFolders `json:"folders,omitempty"`

	// Names are host names that the container resolves besides those of DNS: the VMs and workers to which the app is linked.
	Names map[string]netip.Addr `json:"names,omitempty"`

	// Health says how the host finds out whether the app works: HealthAuto, HealthPort, or a path to request. Empty: HealthPort.
	Health string `json:"health,omitempty"`
	// HealthOrigins are where visitors reach the app, such as "https://shop.example.org". The health check asks with the first one that
	// the app accepts, and otherwise with localhost.
	HealthOrigins []string `json:"health_origins,omitempty"`
	// SickAlone is true while this copy fails its health check and another one passes it. Then a restart may help.
	SickAlone bool `json:"sick_alone,omitempty"`
	// Timeout is how many seconds the app may take to begin an answer. 0: DefaultTimeout.
	Timeout int `json:"timeout,omitempty"`
	// Suspended is true while the app must not run because its account is blocked. Its disk stays.
	Suspended bool `json:"suspended,omitempty"`
	// Blocked is true while the app's account is blocked. Unlike Suspended, it is not set just because the replica is Ending.
	Blocked bool `json:"blocked,omitempty"`
	// Ending is true if the app is to end for good. Suspended is set with it, and is what stops the app.
	Ending bool `json:"ending,omitempty"`
	// StopTimeout is how many seconds the app has between its stop signal and being killed. 0: 30 seconds.
	StopTimeout int `json:"stop_timeout,omitempty"`
}

// The kinds of health checks, besides a path.
const (
	HealthAuto = "auto" // the image's HEALTHCHECK, or else any status below 500 for /
	HealthPort = "port" // the port is open
)

// NotReadyPort is a TCP port at the address of a back. The host accepts connections there only while the app should get no requests.
const NotReadyPort = 65079

// DefaultTimeout is how long an app may take to begin an answer, unless it has a setting.
const DefaultTimeout = time.Minute

// TimeoutOf converts the field Timeout of a Back or Front.
func TimeoutOf(seconds int) time.Duration {
	if seconds <= 0 {
		return DefaultTimeout
	}
	return time.Duration(seconds) * time.Second
}

// Image is the file in which the fleet stores a container image.
type Image struct {
	Digest string `json:"digest"` // "sha256:…" of the file
	Size   int64  `json:"size"`   // bytes of the file
	// Unpacked is how many bytes its files take on a host; 0 if an earlier version has stored the image.
	Unpacked int64 `json:"unpacked,omitempty"`
}

// Space returns how much of a host's disk the image needs. While it is unpacked, the file is there, too.
func (i Image) Space() int64 { return i.Size + i.Unpacked }

// Limits of a container. All of them must be set.
type Limits struct {
	CPU       float64 `json:"cpu"`       // cores
	Memory    int64   `json:"memory"`    // bytes, without swap
	Disk      int64   `json:"disk"`      // bytes that the app can write; the image is not counted
	Processes int64   `json:"processes"` // and threads
	Files     uint64  `json:"files"`     // open files of each process
}

// FrontPeer is a front as its backs see it.
type FrontPeer struct {
	ID        string         `json:"id"`        // of the front's place
	Key       Key            `json:"key"`       // made on the front, see Place.Key
	Endpoint  netip.AddrPort `json:"endpoint"`  // public address and WireGuard port
	Addresses []netip.Addr   `json:"addresses"` // in the tunnel
}

// Front is an app whose visitors this host serves, by balancing their requests over the app's backs.
type Front struct {
	ID  string `json:"id"` // as in Back
	App string `json:"app"`
	// Listen is where visitors come in, for example ":8080". Several fronts can share it if all of them have Names.
	Listen string   `json:"listen"`
	Names  []string `json:"names,omitempty"` // host names, in lower case; empty: every request on Listen
	// Domains are host names, in lower case, at which visitors also reach the app over HTTPS at port 443. Port 80 redirects there.
	Domains []string `json:"domains,omitempty"`
	// Tunnel is the UDP port of this front's WireGuard device.
	Tunnel    uint16         `json:"tunnel"`
	Addresses []netip.Prefix `json:"addresses"` // of this front in the tunnel, as in Back
	Egress    Egress         `json:"egress"`
	Backs     []BackPeer     `json:"backs"`             // those whose keys are known
	Timeout   int            `json:"timeout,omitempty"` // as in Back
	Worker    bool           `json:"worker,omitempty"`  // the app has no visitors and its backs no port; the front is only their way out
	Links     []LinkPeer     `json:"links,omitempty"`
	Workers   []WorkerRoute  `json:"workers,omitempty"`
	// Cookie is the name of the cookie that keeps a visitor with one back. Empty: requests go to all backs in turn.
	Cookie string `json:"cookie,omitempty"`
	// Suspended is set while the app's account is blocked.
	Suspended *Suspension `json:"suspended,omitempty"`
}

// Suspension is the page that visitors of a blocked app get. Without a title, they get no answer.
type Suspension struct {
	Title    string `json:"title,omitempty"`
	Text     string `json:"text,omitempty"`
	Link     string `json:"link,omitempty"`
	Language string `json:"language,omitempty"`
}

// Egress limits what the containers of an app can reach through the front.
type Egress struct {
	DNS       netip.Addr     `json:"dns"`               // the name server that containers ask; the front forwards their questions to Resolver
	Resolver  netip.Addr     `json:"resolver"`          // the zero value: the first one in the front's own resolv.conf
	Rate      int64          `json:"rate"`              // bytes a second that all backs together may send to the internet
	Open      uint32         `json:"open"`              // connections that they may have open at a time
	Forbidden []netip.Prefix `json:"forbidden"`         // public addresses that they must not reach, such as the fleet's management
	Blocked   bool           `json:"blocked,omitempty"` // they reach nothing, but go on answering requests
}

// BackPeer is a back as its fronts see it.
type BackPeer struct {
	ID        string       `json:"id"`
	Key       Key          `json:"key"`
	Addresses []netip.Addr `json:"addresses"`
	Port      uint16       `json:"port"`
	// Drain: the back finishes the requests that it has and gets no new ones. Place.Backs says how many are left.
	Drain bool `json:"drain,omitempty"`
}

// LinkPeer is a VM to which an app is linked, as the app's fronts see it. The VM's node calls the front as a back does.
type LinkPeer struct {
	Key     Key        `json:"key"`
	Address netip.Addr `json:"address"` // in the tunnel, IPv4
	Ports   []uint16   `json:"ports"`   // TCP ports at Address that the backs may reach
}

// WorkerRoute passes TCP connections from an app's tunnel into that of a linked worker, which ends on the same host.
type WorkerRoute struct {
	Alias   netip.Addr `json:"alias"` // at which the app reaches the worker, IPv4
	Ports   []uint16   `json:"ports"`
	Front   string     `json:"front"`   // id of the worker's front on this host
	Address netip.Addr `json:"address"` // of the worker's replica in its own tunnel, IPv4
	In      RouteLimit `json:"in"`      // to the worker
	Out     RouteLimit `json:"out"`
}

// RouteLimit is how much may pass in a second. Both figures must be set.
type RouteLimit struct {
	Bits    uint64 `json:"bits"`
	Packets uint64 `json:"packets"`
}
