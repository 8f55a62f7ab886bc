package proxmox

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/inventory"
	"github.com/palisade/palisade/internal/inventory/poll"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

const (
	ownConfig   = "local/qemu-server/100.conf"
	otherConfig = "nodes/pve2/qemu-server/100.conf"
	webConfig   = "name: web\nnet0: virtio=BC:24:11:2E:C0:01,bridge=vmbr0,tag=100\n"
)

// watching returns a watcher of a node whose only guest is the stopped VM 100.
func watching(t *testing.T) *watcher {
	t.Helper()
	n := copied(t, "pve1")
	n.ownerTag = "owner-"
	n.only(t, webConfig)
	return &watcher{files: n}
}

func (w *watcher) next(t *testing.T) (got poll.Listing) {
	t.Helper()
	if err := w.look(t.Context(), func(l poll.Listing) error { got = l; return nil }); err != nil {
		t.Fatal(err)
	}
	return got
}

func (n node) remove(t *testing.T, path string) {
	t.Helper()
	if err := os.Remove(filepath.Join(n.dir, path)); err != nil {
		t.Fatal(err)
	}
}

func TestWhichGuestsCountAsDeleted(t *testing.T) {
	for name, test := range map[string]struct {
		path, text      string // replaces the guest's config
		listed, deleted bool
	}{
		"destroyed":               {deleted: true},
		"being destroyed":         {path: ownConfig, text: "lock: destroyed\n", deleted: true},
		"a clone has its number":  {path: ownConfig, text: "# temporary\nlock: clone\n", deleted: true},
		"a container has it":      {path: "local/lxc/100.conf", text: "lock: create\n", listed: true, deleted: true},
		"a clone on another node": {path: otherConfig, text: "lock: clone\n", deleted: true},
		"migrated":                {path: otherConfig, text: webConfig},
		"now a template":          {path: ownConfig, text: webConfig + "template: 1\n"},
		"runs without a config":   {path: "unix", text: "0: 1 /run/qemu-server/100.qmp\n"},
		"restored in place":       {path: ownConfig, text: webConfig + "lock: create\n", listed: true},
	} {
		t.Run(name, func(t *testing.T) {
			w := watching(t)
			w.next(t)
			w.files.remove(t, ownConfig)
			if test.path != "" {
				w.files.put(t, test.path, test.text)
			}
			if l := w.next(t); (len(l.VMs) > 0) != test.listed || slices.Contains(l.Deleted, "pve-100") != test.deleted {
				t.Errorf("the listing is %+v", l)
			}
			if again := w.next(t).Deleted; len(again) > 0 {
				t.Errorf("the next look has the deletions %v", again)
			}
		})
	}
}

func TestAGuestIsDestroyedWhileTheAgentIsDown(t *testing.T) {
	w, caughtUp := watching(t), make(chan struct{})
	w.registry = inventory.Registry{Node: "n1", Store: fsm.NewStore(), CaughtUp: caughtUp}
	w.next(t)
	var batch fsm.Batch
	for _, id := range []string{"pve-100", "pve-103", "pve-500", "pve-other-501", "502"} { // 103 is on the other node
		batch.Ops = append(batch.Ops, fsm.ObserveVM{ID: id, Name: id, Kind: "kvm", Node: "n1", Phase: fsm.PhaseRunning, Epoch: 1})
	}
	data, err := fsmtest.Marshal(fsm.Command{Time: time.Unix(1, 0), Actor: "node:n1", Op: batch})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := w.registry.Store.ApplyBatch([]fsm.Entry{{Index: 1, Data: data}}); err != nil {
		t.Fatal(err)
	}
	close(caughtUp)
	if got := slices.Concat(w.next(t).Deleted, w.next(t).Deleted); !slices.Equal(got, []string{"pve-500"}) {
		t.Errorf("deleted %v", got)
	}
}

func TestAFrozenReplicaIsUnreadable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := watching(t)
		w.files.put(t, ".members", `{"nodename": "pve1", "version": 0}`) // standalone
		w.next(t)
		w.files.put(t, ".members", `{"cluster": {"quorate": 0}}`)
		if err := w.look(t.Context(), func(poll.Listing) error { return nil }); !errors.Is(err, errNoQuorum) {
			t.Fatalf("without quorum, the error is %v", err)
		}
		w.files.put(t, ".members", `{"cluster": {"quorate": 1}}`)
		time.AfterFunc(time.Second, func() { w.files.remove(t, ownConfig) }) // the replica catches up
		if l := w.next(t); len(l.VMs) != 0 || len(l.Deleted) != 1 {
			t.Errorf("with quorum, the listing is %+v", l)
		}
	})
}

func TestWhichOwnerTagsAreDoubted(t *testing.T) {
	expand := strings.NewReplacer("@", "\ntags: web;owner-", "+", "\n\n[daily]", "!", "\nlock: create", "?", "\n\n[PENDING]")
	for name, test := range map[string]struct {
		configs string // of successive looks: @ begins a tag, + a snapshot, ? pending changes, and ! is the lock of a restore
		want    inventory.OwnerDoubt
	}{
		"first look":                  {"@a", inventory.OwnerUnobserved},
		"first look, with a snapshot": {"@a+@a", inventory.OwnerRestored},
		"sale":                        {"@a+@a @b+@a", 0},
		"sale and a new snapshot":     {"@a @b+@b @b+@b", 0},
		"pending sale":                {"@a?@b @b", 0},
		"rollback":                    {"@b+@a @a+@a", inventory.OwnerRestored},
		"rollback, snapshot deleted":  {"@b+@a @a @a", inventory.OwnerRestored},
		"rollback, tag corrected":     {"@b+@a @a+@a @b+@a", 0},
		"created from a backup":       {"! ! @a", 0},
		"restore of a backup":         {"@b @b! @a", inventory.OwnerRestored},
	} {
		w := watching(t)
		var got inventory.OwnerDoubt
		for config := range strings.FieldsSeq(test.configs) {
			w.files.put(t, ownConfig, webConfig+expand.Replace(config)+"\n")
			got = w.next(t).VMs[0].OwnerDoubt
		}
		if got != test.want {
			t.Errorf("%s: the doubt is %d, want %d", name, got, test.want)
		}
	}
}

func TestARestoreInPlaceIsNoDeletionAndNoSale(t *testing.T) {
	for stub, path := range map[string]string{
		"memory: 128\n": ownConfig, "memory: 128\nlock: create": ownConfig, "lock: restore\n": ownConfig, "lock: create\n": "local/lxc/100.conf",
	} {
		w := watching(t)
		w.files.remove(t, ownConfig)
		w.files.put(t, path, webConfig+"tags: owner-buyer\n")
		w.next(t)
		w.files.put(t, path, stub)
		restarted := &watcher{files: w.files}
		for _, l := range []poll.Listing{w.next(t), w.next(t), restarted.next(t)} {
			if len(l.VMs) != 1 || !l.VMs[0].Restoring || len(l.Deleted) > 0 {
				t.Fatalf("%q: the listing is %+v", stub, l)
			}
		}
		w.files.put(t, path, webConfig+"tags: owner-seller\n")
		if vm := w.next(t).VMs[0]; vm.Restoring || vm.OwnerDoubt != inventory.OwnerRestored {
			t.Errorf("%q: afterwards, the VM is %+v", stub, vm)
		}
		if vm := restarted.next(t).VMs[0]; vm.OwnerDoubt != inventory.OwnerUnobserved {
			t.Errorf("%q: after a restart, the VM is %+v", stub, vm)
		}
	}
}

func TestTheVLANOfAStoppedGuestIsKnown(t *testing.T) {
	w := watching(t)
	w.next(t)
	if got := fmt.Sprint(w.VLANs()); got != "map[vmbr0:[100]]" {
		t.Errorf("VLANs %s", got)
	}
}
