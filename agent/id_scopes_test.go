package agent

import (
	"slices"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

func TestWhichScopesANodeReports(t *testing.T) {
	state := fsmtest.New(t)
	r := registrarOf(state)
	r.cfg.Node.ID, r.cfg.Inventory.Driver, r.cfg.Inventory.Proxmox.Dir = "n1", "proxmox", t.TempDir()
	known := []fsm.IDScope{{Driver: "proxmox", Prefix: "pve-", Scope: "cluster-a"}}
	state.Apply(fsm.PutNode{Node: fsm.Node{ID: "n1", Format: fsm.Format, IDScopes: known}})
	if got := r.idScopes(state.View()); !slices.Equal(got, known) {
		t.Errorf("while the cluster file system is not mounted: %v", got)
	}
}
