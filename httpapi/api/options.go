package api

import (
	"cmp"
	"context"
	"io"
	"log/slog"
	"net/http"
	"net/netip"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/login"
	"github.com/palisade/palisade/httpapi/wire"
)

// Options configure a Server. Backend is required; a limit of 0 stands for the default in its comment.
type Options struct {
	Backend Backend
	Audit   Audit   // if nil, only the records in the replicated state
	Backups Backups // none, if nil
	// HandOver has a node that is to be retired give its durable files to other nodes. It may be nil.
	HandOver func(ctx context.Context, node string) error
	// DebugBundle writes a debug bundle: a gzipped tar without secrets. It includes a CPU profile that lasts for profiled, and an
	// execution trace that lasts for traced, unless traced is 0. If DebugBundle is nil, the API has no debug bundles.
	DebugBundle func(ctx context.Context, w io.Writer, traced, profiled time.Duration) error
	// LibvirtHook answers libvirt's hook: whether a guest may migrate to this node. It takes no longer than the node's configuration allows.
	// nil admits all guests.
	LibvirtHook func(ctx context.Context, call wire.LibvirtHook) wire.LibvirtAnswer
	// UI answers GET and HEAD of every path that is not a route and not under /v1, without authentication; nil if there is none.
	UI        http.Handler
	Proxies   []netip.Prefix       // proxies whose X-Forwarded-For header is trusted
	Routes    []Route              // of features
	Callers   []*Callers           // of features
	Customers *Customers           // the listener for customers' pages, from a feature; may be nil
	VMDetails map[string]*VMDetail // of features, by their names
	// TrafficDays breaks down invoice lines, for the customer page. It comes from a feature, and may be nil.
	TrafficDays TrafficDays
	// Services are the kinds of things that accounts have besides VMs.
	Services []*Services
	// NeededBy returns, by node, the VMs of other nodes whose packets pass that node. If the function is nil, there are no such VMs.
	NeededBy func(*fsm.View) map[string][]string
	Past     Past                 // earlier owners of VMs and addresses, from a feature; may be nil
	Upstream Upstream             // routers outside of the fleet, from a feature; may be nil
	OIDC     *login.OIDC          // logs users in by an identity provider, if not nil
	Registry *prometheus.Registry // of /metrics; a new one if nil
	Logger   *slog.Logger         // discards if nil
	Version  string               // of the build
	Now      func() time.Time     // time.Now if nil

	MaxBulkBytes       int64         // of a bulk request, 64 MiB
	MaxConns           int           // open TCP connections, 1024; the Unix socket is not counted
	MaxConnsPerSource  int           // open TCP connections from one address or IPv6 /64 network, 256
	MaxStreams         int           // event streams, 256
	ReadHeaderTimeout  time.Duration // 5 s
	ReadTimeout        time.Duration // of a whole request, 10 s
	IdleTimeout        time.Duration // 2 min
	ProposeTimeout     time.Duration // 10 s
	AskTimeout         time.Duration // for receipts and counters in reads, 300 ms; distant nodes get more
	Heartbeat          time.Duration // of event streams, 15 s
	StreamWriteTimeout time.Duration // of one write to an event stream, 10 s
	ShutdownTimeout    time.Duration // for requests in flight when Serve's context ends, 5 s
}

func (o *Options) setDefaults() {
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.NeededBy == nil {
		o.NeededBy = func(*fsm.View) map[string][]string { return nil }
	}
	o.Past = cmp.Or[Past](o.Past, noPast{})
	o.Upstream = cmp.Or[Upstream](o.Upstream, noUpstream{})
	o.Audit = cmp.Or[Audit](o.Audit, StateAudit{o.Backend})
	o.Backups = cmp.Or[Backups](o.Backups, noBackups{})
	o.Registry = cmp.Or(o.Registry, prometheus.NewRegistry())
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	o.MaxBulkBytes = cmp.Or(o.MaxBulkBytes, 64<<20)
	o.MaxConns = cmp.Or(o.MaxConns, 1024)
	o.MaxConnsPerSource = cmp.Or(o.MaxConnsPerSource, 256)
	o.MaxStreams = cmp.Or(o.MaxStreams, 256)
	o.ReadHeaderTimeout = cmp.Or(o.ReadHeaderTimeout, 5*time.Second)
	o.ReadTimeout = cmp.Or(o.ReadTimeout, 10*time.Second)
	o.IdleTimeout = cmp.Or(o.IdleTimeout, 2*time.Minute)
	o.ProposeTimeout = cmp.Or(o.ProposeTimeout, 10*time.Second)
	o.AskTimeout = cmp.Or(o.AskTimeout, 300*time.Millisecond)
	o.Heartbeat = cmp.Or(o.Heartbeat, 15*time.Second)
	o.StreamWriteTimeout = cmp.Or(o.StreamWriteTimeout, 10*time.Second)
	o.ShutdownTimeout = cmp.Or(o.ShutdownTimeout, 5*time.Second)
}

// Backend is what the API needs from its node. All methods are safe for concurrent use.
type Backend interface {
	// View returns the replicated state of this node. It does not block.
	View() *fsm.View
	// Watch returns a watcher of all changes after the log index.
	Watch(from uint64) *fsm.Watcher
	// Propose commits a command and returns its result, or fsm.ErrUnavailable or fsm.ErrUnknown. It blocks until the outcome is known or ctx
	// ends.
	Propose(ctx context.Context, c fsm.Command) (fsm.Result, error)
	// Ask asks one member, this node included. Connection errors unwrap to syscall errors.
	Ask(ctx context.Context, node string, q fsm.Query) (fsm.Report, error)
	// Members lists all peers, this node included.
	Members() []fsm.Member
	Status() fsm.Status
	// ReadIndex returns a log index such that a View at or past it holds every write that was answered before the call. The API
	// then waits for such a View, so this node must reach the index even if nobody writes anything.
	ReadIndex(ctx context.Context) (uint64, error)
	Rotations
	// Sighting returns the newest hint of where a VM is.
	Sighting(vm string) (fsm.Sighting, bool)
}

// Backups makes backups. Its methods are safe for concurrent use.
type Backups interface {
	// Backup prepares a backup of the present state, encrypted for the recipients. The returned function writes it as a stream. The error is
	// an *fsm.Error, either about the field "recipient", or with CodeConflict if this node can't make backups.
	Backup(recipients []string) (write func(io.Writer) error, err error)
}

// noBackups is for a node that makes no backups.
type noBackups struct{}

// Backup implements Backups.
func (noBackups) Backup([]string) (func(io.Writer) error, error) {
	return nil, &fsm.Error{Code: fsm.CodeConflict, Detail: "this node makes no backups"}
}

// Rotations replaces the keys of the fleet. Both methods block until the rotation has begun. They return a refusal as an *fsm.Error, and
// fsm.ErrUnavailable without a leader.
type Rotations interface {
	RotateCA(ctx context.Context, actor, from string) error
	RotateGossipKey(ctx context.Context, actor, from string) error
}
