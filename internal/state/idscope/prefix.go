package idscope

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/palisade/palisade/fsm"
)

// maxIDs keeps a Usage within the size of an answer to a joining node.
const maxIDs = 80_000

// Usage is what a joining node needs to know to pick its prefixes.
type Usage struct {
	Scopes []fsm.IDScope `json:"scopes"` // of members, then of retired nodes
	IDs    []string      `json:"ids"`    // of the numbered VMs that members have now, sorted
	// Lost has a digest of id and MAC address for the VMs of retired nodes whose prefix no member has, sorted.
	Lost []string `json:"lost,omitempty"`
	// Complete is true if every Proxmox VE cluster in the fleet is among the Scopes.
	Complete bool `json:"complete"`
}

// UsageOf returns the scopes and ids that a fleet uses.
func UsageOf(view *fsm.View) *Usage {
	u := &Usage{Complete: true}
	var retired []fsm.IDScope
	for n := range view.Nodes() {
		if !n.Member() {
			retired = append(retired, n.IDScopes...)
			continue
		}
		u.Scopes = append(u.Scopes, n.IDScopes...)
		// Only the first node's report is awaited. Others that have not started yet have picked their prefixes by the same rule.
		if n.Serial == fsm.FirstSerial && n.Generation == 0 || slices.ContainsFunc(n.IDScopes, unidentified) {
			u.Complete = false
		}
	}
	u.Lost = lostVMs(view, u.Scopes)
	u.Scopes = append(u.Scopes, retired...)
	for vm := range view.VMs("") {
		if vm.State == fsm.VMDeclared || vm.State == fsm.VMLost || vm.State == fsm.VMGone {
			continue
		}
		if s, numbered := scopeOf(view, vm); numbered && len(u.IDs)+len(u.Lost) < maxIDs {
			u.IDs, u.Complete = append(u.IDs, vm.ID), u.Complete && !unidentified(s)
		}
	}
	return u
}

func unidentified(s fsm.IDScope) bool { return s.Driver == "proxmox" && s.Scope == "" }

func sameScope(a, b fsm.IDScope) bool {
	return a.Scope != "" && a.Scope == b.Scope && a.Driver == b.Driver
}

// Pick returns the prefix for a joining node. own has the driver's default prefix, and ids are those that the node's VMs would have with
// it. If nothing shows whether the scope is new, the default stays and certain is false.
//
// A new prefix is derived from the scope, so nodes that join at the same time agree without a lock.
func (u *Usage) Pick(node string, own fsm.IDScope, ids []string) (prefix string, certain bool) {
	for _, s := range u.Scopes {
		if sameScope(s, own) {
			return s.Prefix, true
		}
	}
	const digits = 8
	derived := own.Prefix + digest(cmp.Or(own.Scope, node))[:digits] + "-"
	isNew := strings.HasPrefix(own.Scope, standalone) || own.Scope != "" && u.Complete
	pickedBefore := slices.ContainsFunc(u.IDs, func(id string) bool { return strings.HasPrefix(id, derived) })
	if isNew || pickedBefore || u.Taken(own, ids) != "" {
		return derived, true
	}
	return own.Prefix, false
}

// Taken returns one of a joining node's ids that a VM of another scope has, or "".
func (u *Usage) Taken(own fsm.IDScope, ids []string) string {
	if own.Scope != "" && slices.Contains(u.Scopes, own) { // such a VM is migrating within its cluster
		return ""
	}
	for _, id := range ids {
		if _, taken := slices.BinarySearch(u.IDs, id); taken {
			return id
		}
	}
	return ""
}

// Conflict describes a member whose prefix contradicts that of a node, or returns "". configured reports whether the node's config sets the
// prefix. Such a prefix may be shared, because some panels keep the numbers unique across clusters.
func Conflict(view *fsm.View, node string, configured bool) string {
	self, known := view.Node(node)
	if !known {
		return ""
	}
	for _, own := range self.IDScopes {
		for other := range view.Members() {
			for _, s := range other.IDScopes {
				switch {
				case own.Scope == "" || s.Scope == "":
				case sameScope(s, own) && s.Prefix != own.Prefix:
					return fmt.Sprintf("%s is in the same cluster, but has the prefix %q instead of %q, so a VM that migrates changes its id",
						other.ID, s.Prefix, own.Prefix)
				case !sameScope(s, own) && s.Prefix == own.Prefix && !configured:
					return fmt.Sprintf("%s numbers its VMs independently, but also has the prefix %q, so a block can hit two VMs", other.ID, s.Prefix)
				}
			}
		}
	}
	return ""
}
