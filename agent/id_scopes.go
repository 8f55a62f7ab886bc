package agent

import (
	"cmp"
	"slices"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/inventory/openvz"
	"github.com/palisade/palisade/internal/inventory/proxmox"
	"github.com/palisade/palisade/internal/state/idscope"
)

// IDScopes returns the scopes of the configured drivers that make ids from numbers. It reads files of the hypervisor.
func (i *InventoryConfig) IDScopes() (scopes []fsm.IDScope) {
	names, _ := i.drivers() // they were validated
	for _, name := range names {
		switch name {
		case "proxmox":
			scope := idscope.OfProxmox(cmp.Or(i.Proxmox.Dir, proxmox.DefaultDir))
			scopes = append(scopes, fsm.IDScope{Driver: name, Prefix: i.proxmoxPrefix(), Scope: scope})
		case "openvz": // nothing on the node says with which other nodes it shares its numbers
			scopes = append(scopes, fsm.IDScope{Driver: name, Prefix: cmp.Or(i.OpenVZ.Prefix, openvz.DefaultPrefix)})
		}
	}
	return scopes
}

// proxmoxPrefix returns the prefix of the Proxmox VE driver, or "" if this node does not use that driver.
func (i *InventoryConfig) proxmoxPrefix() string {
	if names, _ := i.drivers(); !slices.Contains(names, "proxmox") { // they were validated
		return ""
	}
	return cmp.Or(i.Proxmox.Prefix, proxmox.DefaultPrefix)
}

// idScopes returns the scopes that this node reports. One that can't be read at present stays as it was.
func (r *registrar) idScopes(view *fsm.View) []fsm.IDScope {
	self, known := view.Node(r.cfg.Node.ID)
	if !known {
		return nil
	}
	scopes := r.cfg.Inventory.IDScopes()
	for i, s := range scopes {
		if at := slices.IndexFunc(self.IDScopes, func(old fsm.IDScope) bool { return old.Driver == s.Driver }); at >= 0 {
			scopes[i].Scope = cmp.Or(s.Scope, self.IDScopes[at].Scope)
		}
	}
	return scopes
}

func (w *wiring) prefixProblem(takenIDs func() string) feature.Problem {
	return feature.Problem{
		Code: "vm_prefix_conflict", Severity: fsm.Warning,
		After: 2 * registrarInterval, // the nodes of a cluster report its new CA one after the other
		Advice: "If the other node is lost, retire it. Otherwise set inventory.proxmox.prefix to the same value on all nodes " +
			"of a cluster, and to another one in each cluster (docs/reference/hypervisors.md).",
		Look: func(time.Time) string {
			return cmp.Or(idscope.Conflict(w.member.store.View(), w.cfg.Node.ID, w.cfg.Inventory.Proxmox.Prefix != ""), takenIDs())
		},
	}
}
