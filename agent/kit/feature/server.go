package feature

import (
	"context"
	"net/netip"
	"strings"

	"github.com/palisade/palisade/fsm"
)

// KindServer is the kind of the objects that remember whether the server in a URL is in the fleet's own networks. Their ids are the Sort
// and the ID of the NamedURL, with a colon between them.
const KindServer = "named-server"

// namedServer says where the server in a URL was when an administrator set the URL.
type namedServer struct {
	Set   string `json:"set"`   // changes when the URL is set
	Inner bool   `json:"inner"` // it was in the fleet's own networks
}

// NamedURL is a URL that an administrator has set.
type NamedURL struct {
	Sort, ID string // what the URL belongs to, for example "list" and the name of the list
	Set      string // a text that changes when the URL is set
	Host     string
	// Exists reports whether the thing with this ID still has a URL.
	Exists func(id string) bool
}

// Inner reports whether the host of a URL was in the fleet's own networks when the URL was set. If it was not, the host must not lead there
// later. The first call after the URL was set asks look, and stores the answer in the replicated state.
func (n *Node) Inner(ctx context.Context, u NamedURL, look func(ctx context.Context, host string) (bool, error)) (bool, error) {
	if _, err := netip.ParseAddr(u.Host); err == nil || u.Host == "localhost" {
		// Only a name can lead elsewhere later. For an address in the URL itself, outbound.Network.Check does not need this answer.
		return false, nil
	}
	id := u.Sort + ":" + u.ID
	view := n.View()
	if stored, known := namedServers.Get(view, id); known && stored.Set == u.Set {
		return stored.Inner, nil
	}
	inner, err := look(ctx, u.Host)
	if err != nil {
		return false, err
	}
	ops := []fsm.Op{namedServers.Put(id, namedServer{Set: u.Set, Inner: inner}, nil)}
	for o := range view.Objects(KindServer) {
		if old, ok := strings.CutPrefix(o.ID, u.Sort+":"); ok && old != u.ID && !u.Exists(old) {
			ops = append(ops, fsm.DeleteObject{Kind: KindServer, ID: o.ID})
		}
	}
	if _, err := n.Commit(ctx, "node:"+n.ID, ops...); err != nil {
		n.Log.Warn("the fleet can't remember where a server is; the next attempt asks again", "server", id, "err", err)
	}
	return inner, nil
}

// FleetAddresses returns the addresses of all nodes.
func (n *Node) FleetAddresses() (all []netip.Addr) {
	for m := range n.View().Members() {
		all = append(all, m.Addresses...)
	}
	return all
}
