package links

import (
	"context"
	"fmt"
	"iter"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/palisade/palisade/enforce/nft"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/linux/routes"
	"github.com/palisade/palisade/internal/node/links"
)

// flowtableInterval is the shortest time between two searches for flowtables.
const flowtableInterval = 5 * time.Second

// Flowtables finds flowtables of other programs that let established flows of guests bypass our rules. It is safe for concurrent use.
type Flowtables struct {
	FlowtablesOptions
	routed func() (map[int]bool, error)

	mu     sync.Mutex // guards the fields below
	looked time.Time
	found  string
}

// FlowtablesOptions are what Flowtables needs of the node.
type FlowtablesOptions struct {
	List   func(context.Context) ([]nft.Flowtable, error) // returns all flowtables in the kernel
	Links  *links.Monitor
	Guests func() iter.Seq2[string, []fsm.NIC] // returns the interfaces of the VMs here, by id
	Logger *slog.Logger
	Routes *routes.Tracker // optional, as in Devices
}

// NewFlowtables returns a Flowtables that has not searched yet.
func NewFlowtables(o FlowtablesOptions) *Flowtables {
	return &Flowtables{FlowtablesOptions: o, routed: func() (map[int]bool, error) { return routedLinks(o.Routes) }}
}

// Refresh searches for flowtables, at most every five seconds. If the kernel has none, that takes some microseconds.
func (f *Flowtables) Refresh(ctx context.Context) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if time.Since(f.looked) < flowtableInterval {
		return
	}
	f.looked = time.Now()
	list, err := f.List(ctx)
	var routed map[int]bool
	if err == nil && len(list) > 0 {
		routed, err = f.routed()
	}
	if err != nil {
		if ctx.Err() == nil {
			f.Logger.Warn("can't look for other programs' flowtables", "err", err)
		}
		return // keep the last result
	}
	f.found = shortcut(list, f.Links.All(), routed, f.Guests())
}

// Problem names a flowtable that lets guests' packets bypass the rules, "" if there is none.
func (f *Flowtables) Problem() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.found
}

// shortcut names a flowtable with the interface of a guest, or with an uplink of a node that routes for guests; "" if there is none.
// Packets of established flows that arrive at such an interface skip all rules. routed has the indexes of the interfaces that routes lead
// to.
func shortcut(list []nft.Flowtable, all []links.Link, routed map[int]bool, guests iter.Seq2[string, []fsm.NIC]) string {
	if len(list) == 0 {
		return ""
	}
	byName, lower := make(map[string]links.Link, len(all)), make(map[int]bool)
	for _, l := range all {
		byName[l.Name] = l
		if routed[l.Index] {
			lower[l.Lower] = true // the interface below a VLAN
		}
	}
	taps, forwards := make(map[string]bool), false
	for _, nics := range guests {
		for _, n := range nics {
			tap, here := byName[n.Tap]
			switch {
			case here:
				taps[tap.Name] = true
				forwards = forwards || n.Network == fsm.NetworkRouted || routed[tap.Master]
			case n.Tap == "" && n.MAC == fsm.MAC{}: // a container on OpenVZ's venet, which has neither
				forwards = forwards || n.Enforceable()
			}
		}
	}
	for _, t := range list {
		for _, l := range all {
			in := slices.ContainsFunc(t.Devices, func(name string) bool {
				begin, some := strings.CutSuffix(name, "*")
				return name == l.Name || some && strings.HasPrefix(l.Name, begin)
			})
			if in && (taps[l.Name] || forwards && (routed[l.Index] || routed[l.Master] || lower[l.Index])) {
				return fmt.Sprintf("flowtable %s of table %s %s has the interface %s", t.Name, t.Family, t.Table, l.Name)
			}
		}
	}
	return ""
}
