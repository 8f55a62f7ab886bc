// Package idscope keeps VM ids unique where they are made of a prefix and a number, as with Proxmox VE and OpenVZ. Such a number is unique
// only within its scope: a cluster, or a standalone node. So each scope needs its own prefix.
package idscope

import (
	"crypto/sha256"
	"encoding/hex"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/palisade/palisade/fsm"
)

// standalone begins the name of a scope that has only one node.
const standalone = "node-"

// Fingerprint turns a value of a hypervisor into an fsm.VM.Fingerprint. The empty value stays empty.
func Fingerprint(value string) string {
	if value == "" {
		return ""
	}
	return digest(value)
}

func digest(value string) string {
	sum := sha256.Sum256([]byte(value))
	return hex.EncodeToString(sum[:8])
}

// OfProxmox returns the scope of the node whose cluster file system is in dir, or "" if that can't be read. The nodes of a cluster share
// its CA. A standalone node's name counts too, because machines that were installed from one image have the same CA.
func OfProxmox(dir string) string {
	nodes, err := os.ReadDir(filepath.Join(dir, "nodes"))
	if err != nil {
		return ""
	}
	ca, err := os.ReadFile(filepath.Join(dir, "pve-root-ca.pem"))
	switch {
	case len(nodes) == 1 && (err == nil || os.IsNotExist(err)):
		return standalone + digest(nodes[0].Name()+"\n"+string(ca))
	case len(nodes) > 1 && err == nil:
		return "cluster-" + digest(string(ca))
	}
	return ""
}

// Numbered reports whether a VM's id is made of a prefix and a number that its hypervisor may give to another VM.
func Numbered(view *fsm.View, vm *fsm.VM) bool {
	_, numbered := scopeOf(view, vm)
	return numbered
}

// Foreign reports whether a VM is on a node of another Proxmox VE cluster than the given node. The same id then names two VMs at once.
func Foreign(view *fsm.View, vm *fsm.VM, node string) bool {
	there, _ := scopeOf(view, vm)
	here, _ := scopeOf(view, &fsm.VM{ID: vm.ID, Node: node})
	return there.Scope != "" && here.Scope != "" && there.Scope != here.Scope
}

// AnyForeign reports whether Foreign can be true of any VM.
func AnyForeign(view *fsm.View, node string) bool {
	own, known := view.Node(node)
	if !known || len(own.IDScopes) == 0 {
		return false
	}
	for other := range view.Nodes() {
		for _, there := range other.IDScopes {
			if slices.ContainsFunc(own.IDScopes, func(here fsm.IDScope) bool { return here.Scope != there.Scope }) {
				return true
			}
		}
	}
	return false
}

// scopeOf returns the scope of a numbered VM. The default prefixes count also on nodes that have reported no scope.
func scopeOf(view *fsm.View, vm *fsm.VM) (_ fsm.IDScope, numbered bool) {
	scopes := []fsm.IDScope{{Driver: "proxmox", Prefix: "pve-"}, {Driver: "openvz", Prefix: "ct-"}}
	if node, known := view.Node(vm.Node); known {
		scopes = slices.Concat(node.IDScopes, scopes)
	}
	for _, s := range scopes {
		if rest, ok := strings.CutPrefix(vm.ID, s.Prefix); ok && isNumber(rest[strings.LastIndexByte(rest, '-')+1:]) {
			return s, true
		}
	}
	return fsm.IDScope{}, false
}

func isNumber(s string) bool { return s != "" && strings.Trim(s, "0123456789") == "" }
