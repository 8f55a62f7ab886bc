package sense

import (
	"cmp"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
)

// Rates are averages per second, in one direction.
type Rates struct {
	Bytes   float64 `json:"bytes"`
	Packets float64 `json:"packets"`
	// Connections are new TCP connections. It is 0 if the node can only count packets and bytes.
	Connections float64 `json:"connections" doc:"New TCP connections"`
}

// Guest is the traffic of one VM, as its node reports it.
type Guest struct {
	VM      string
	In, Out Rates // to and from the VM, in the last step
	Curve   Curve
	// Mail is the number of connections to mail servers that the VM opened in the last minute; nil if the node can't tell.
	Mail *uint64
}

// Curve has the bytes per second of each of the latest steps, the oldest first.
type Curve struct {
	In  []float32 `json:"in" nullable:"false"`
	Out []float32 `json:"out" nullable:"false"`
}

// topQuery asks a node for its busiest VMs.
type topQuery struct {
	Order string
	Most  int
	VM    string // only this one, if it is not empty
}

// topAnswer is a node's answer to a topQuery.
type topAnswer struct {
	End    time.Time // of the last step
	Guests []Guest
	All    int // number of VMs that the node counts
	// Blind maps VMs that the node can't count, or only in part, to the reason.
	Blind   map[string]string
	Partly  map[string]bool // those in Blind of which another interface is counted
	Uplinks []Uplink        // nil if the question is about one VM
}

// askTop asks a node which VMs have the most traffic.
const askTop fsm.Question[topQuery, topAnswer] = "traffic"

// weight returns the value of a VM by which it is sorted, the highest first.
func weight(g *Guest, order string) float64 {
	in, out := g.In, g.Out
	switch order {
	case "packets":
		return in.Packets + out.Packets
	case "bytes_in":
		return in.Bytes
	case "bytes_out":
		return out.Bytes
	case "packets_in":
		return in.Packets
	case "packets_out":
		return out.Packets
	case "connections":
		return in.Connections + out.Connections
	case "mail":
		if g.Mail != nil {
			return float64(*g.Mail)
		}
		return 0
	}
	return in.Bytes + out.Bytes
}

// busiest sorts VMs and returns at most limit of them.
func busiest(guests []Guest, order string, limit int) []Guest {
	slices.SortFunc(guests, func(a, b Guest) int {
		return cmp.Or(cmp.Compare(weight(&b, order), weight(&a, order)), cmp.Compare(a.VM, b.VM))
	})
	return guests[:min(len(guests), limit)]
}
