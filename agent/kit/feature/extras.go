package feature

import (
	"context"
	"io"
	"iter"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/internal/node/backup"
	"github.com/palisade/palisade/internal/node/filestore"
)

// An Extra passes between the agent and a single feature. Node and Parts have fields only for what several features use, so they don't
// grow with every feature.
type Extra interface{ extra() }

// Extras is a list of extras, each of which is found by its type.
type Extras []Extra

// Find returns the first Extra of a type, or its zero value if there is none.
func Find[T Extra](in Extras) (found T) {
	for _, e := range in {
		if found, ok := e.(T); ok {
			return found
		}
	}
	return found
}

// These are the Extras of a Node.

// Clock is for quotas.
type Clock struct {
	// ConfirmedNow is like Node.Now, but never falls back to this node's clock. It returns false from the agent's start until a majority of
	// the voters first agrees on the time. Use it for records that a wrong date would spoil for good.
	ConfirmedNow func() (time.Time, bool)
}

// Flowtables is for quotas.
type Flowtables struct {
	// Bypassing reports whether another program's flowtable lets packets of this node's VMs skip all rules.
	Bypassing func() bool
}

// Evidence is for the detection of incidents.
type Evidence struct {
	// Logged iterates over the newest lines of the agent's log from a time on, oldest first, without secrets.
	Logged func(since time.Time) iter.Seq2[time.Time, string]
	// Discarded returns what blocks and features have discarded of a VM's packets on this node. The numbers grow until a block ends.
	Discarded func(ctx context.Context, vm string) ([]Discarded, error)
	// Explainer returns what explains the packets of a VM on this node by the present state.
	Explainer func(ctx context.Context, vm *fsm.VM) Explainer
}

// Explainer says what blocks do with the packets of one VM. It is not safe for concurrent use.
type Explainer struct {
	// Explain explains a packet that the VM sends (fsm.Out) or that is sent to it (fsm.In). It reads no counters, and ignores Passive.
	Explain func(d fsm.Direction, p fsm.Packet) fsm.Explanation
	Passive bool // the node only watches or is bypassed, so all packets pass
}

// Responding is for policies.
type Responding struct {
	// Proxied has the conntrack entries of the connections that this node's SYN proxy has accepted for a VM.
	Proxied Connections
	// Steps returns the kinds of steps that the features of this build add to policies. It must not be called before the agent has started.
	Steps func() []Step
}

// Migration is for moving VMs between subnets.
type Migration struct {
	Connections Connections // this node's connection tracking (conntrack)
	Hypervisor  Hypervisor
}

// Backups is for scheduled backups. It returns errors on a node that does not vote.
type Backups struct {
	api.Backups
	Home  backup.Home
	Blobs SeparateBlobs
}

// SeparateBlobs lets several backups share blobs, which their writer stores beside them.
type SeparateBlobs interface {
	// ExportBlob writes the blob with a path in a data directory.
	ExportBlob(ctx context.Context, path string, w io.Writer) error
	// BackupWithout is Backup for a file that only names some blobs.
	BackupWithout(recipients []string, separate filestore.Separate) (func(io.Writer) error, error)
}

// These are the Extras of Parts.

// Reconcilers keep tables that restrict no VM.
type Reconcilers []Reconciler

// History knows who had VMs and addresses before.
type History struct{ Past api.Past }

// Routers has routers outside the fleet discard blocked packets.
type Routers struct{ Upstream api.Upstream }

// Invoices breaks down the traffic that accounts are billed for.
type Invoices struct{ TrafficDays api.TrafficDays }

// CustomerSite is the listener for the hoster's customers.
type CustomerSite struct{ Customers *api.Customers }

// Hosting has the parts that serve apps and their hosts.
type Hosting struct {
	Blobs    []filestore.Blobs // the agent keeps them on three nodes and in backups
	Services *api.Services     // things that accounts have besides VMs
	// Callers are machines or people who have keys of the feature's own. They may use the routes that it gives them, and nothing else of
	// the API.
	Callers *api.Callers
	// Listen is the address of a listener that serves only the routes of Callers, with a certificate of the fleet's authority. It comes from
	// the key listen of the feature's section in the config file. "": only the API's own listeners serve them.
	Listen string
}

// Tunnels has the parts that connect moved VMs to their home segments.
type Tunnels struct {
	// NeededBy returns, for each node, the VMs on other nodes whose packets pass through it. Admins see them before they stop the node.
	NeededBy func(v *fsm.View) map[string][]string
	// Arriving prepares this node for a guest that migrates here. It is called when libvirt's hook announces the guest or, without that hook,
	// when the hypervisor has the guest. It returns nil once everything that the guest needs from the feature is ready. If libvirt's hook
	// receives an error, it refuses the migration, whatever hook_strict says. Without the hook, the guest arrives anyway: the error is a
	// problem in "palisade status", and Arriving is called again until it returns nil or the guest has left. It is also called again when
	// interfaces of the guest appear. Calls for different guests run at the same time. ctx ends after some seconds.
	Arriving func(ctx context.Context, g Guest) error
}

func (Clock) extra()        {}
func (Flowtables) extra()   {}
func (Evidence) extra()     {}
func (Responding) extra()   {}
func (Migration) extra()    {}
func (Backups) extra()      {}
func (Reconcilers) extra()  {}
func (History) extra()      {}
func (Routers) extra()      {}
func (Invoices) extra()     {}
func (CustomerSite) extra() {}
func (Hosting) extra()      {}
func (Tunnels) extra()      {}
