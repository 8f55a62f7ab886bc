package proxmox

import (
	"context"
	"encoding/json"
	"encoding/pem"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/inventory"
)

// standIn answers a migration of VM 100 as the API of Proxmox VE does.
type standIn struct {
	node      node
	ha        bool   // the VM is a resource of the HA manager
	localDisk bool   // the VM has one
	failure   string // why the migration fails, "" if it does not

	asked int
}

func (s *standIn) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	answer := func(data any) { _ = json.NewEncoder(w).Encode(map[string]any{"data": data}) }
	task := "UPID:pve1:1:2:3:" + map[bool]string{false: "qmigrate", true: "hamigrate"}[s.ha] + ":100:palisade@pve!move:"
	switch path := r.Method + " " + strings.TrimPrefix(r.URL.Path, "/api2/json/nodes/pve1"); {
	case r.Header.Get("Authorization") != "PVEAPIToken=palisade@pve!move=secret":
		http.Error(w, "no permission", http.StatusUnauthorized)
	case path == "POST /qemu/100/migrate" && r.FormValue("target") == "pve2" && r.FormValue("online") == "1":
		if s.localDisk && r.FormValue("with-local-disks") != "1" {
			s.failure = "can't live migrate attached local disks without with-local-disks option"
		}
		answer(task)
	case path == "GET /tasks/"+task+"/log":
		answer([]map[string]any{
			{"n": 1, "t": "2026-12-01 10:00:00 starting migration of VM 100 to node 'pve2' (10.0.0.2)"},
			{"n": 2, "t": "2026-12-01 10:00:01 ERROR: " + s.failure},
			{"n": 3, "t": "2026-12-01 10:00:01 aborting phase 1 - cleanup resources"},
			{"n": 4, "t": "TASK ERROR: migration aborted"},
		})
	case path != "GET /tasks/"+task+"/status":
		http.NotFound(w, r)
	default:
		switch s.asked++; {
		case s.asked == 1:
			http.Error(w, "restarting", http.StatusServiceUnavailable) // the migration goes on
		case s.failure != "":
			answer(map[string]string{"status": "stopped", "exitstatus": "migration aborted"})
		default:
			if !s.ha { // the task of the HA manager only queues the migration
				_ = moveConf(s.node)
			}
			answer(map[string]string{"status": "stopped", "exitstatus": "OK"})
		}
	}
}

func moveConf(n node) error {
	return os.Rename(filepath.Join(n.dir, "local/qemu-server/100.conf"), filepath.Join(n.dir, "nodes/pve2/qemu-server/100.conf"))
}

// serve starts the stand-in on a node with VM 100. Its self-signed certificate is in the given file of the node.
func (s *standIn) serve(t *testing.T, certificateFile string) *api {
	t.Helper()
	s.node = copied(t, "pve1")
	s.node.only(t, "name: web\n")
	s.node.put(t, "token", "palisade@pve!move=secret\n")
	server := httptest.NewTLSServer(s)
	t.Cleanup(server.Close)
	s.node.put(t, certificateFile, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})))
	return &api{node: s.node, url: server.URL, tokenFile: filepath.Join(s.node.dir, "token")}
}

func TestMigrationsAreAskedOfTheAPI(t *testing.T) {
	const own = "local/pveproxy-ssl.pem"
	for name, c := range map[string]struct {
		server            standIn
		certificate, want string
	}{
		"the cluster's authority":       {standIn{}, "pve-root-ca.pem", ""},
		"a local disk":                  {standIn{localDisk: true}, own, ""},
		"it fails":                      {standIn{failure: "storage 'ssd' is full"}, own, "migration aborted: storage 'ssd' is full"},
		"a foreign certificate":         {standIn{}, "elsewhere.pem", "inventory.proxmox.api"},
		"the HA manager only queues it": {standIn{ha: true}, own, context.DeadlineExceeded.Error()},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := c.server.serve(t, c.certificate)
			ctx := t.Context()
			if c.server.ha {
				var stop func()
				ctx, stop = context.WithTimeout(ctx, 5*taskInterval)
				defer stop()
			}
			err := a.Migrate(ctx, "pve-100", inventory.Destination{Name: "pve2.example"})
			if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
				t.Errorf("%v, want %q", err, c.want)
			}
		})
	}
}

// TestTheHAManagerMigratesLater: the VM's config file shows what becomes of a migration that was only queued.
func TestTheHAManagerMigratesLater(t *testing.T) {
	for end, want := range map[string]string{"moves": "", "fails": "has failed", "never begins": "has not migrated VM 100 within"} {
		n := copied(t, "pve1")
		n.only(t, "name: web\n")
		synctest.Test(t, func(t *testing.T) {
			ended := make(chan error, 1)
			go func() { ended <- (&api{node: n}).awaitHA(t.Context(), "100") }()
			time.Sleep(20*time.Second + time.Millisecond)
			if end != "never begins" {
				n.put(t, "local/qemu-server/100.conf", "lock: migrate\nname: web\n")
				time.Sleep(10 * haTime)
				n.put(t, "local/qemu-server/100.conf", "name: web\n")
			}
			if end == "moves" {
				if err := moveConf(n); err != nil {
					t.Fatal(err)
				}
			}
			if err := <-ended; (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
				t.Errorf("%s: %v", end, err)
			}
		})
	}
}

func TestOnlyOwnVMsAreMigrated(t *testing.T) {
	n := copied(t, "pve1")
	n.only(t, "name: web\nmemory: 2048\n[before]\nmemory: 4096\n")
	a := &api{node: n}
	if size, err := a.Memory(t.Context(), "pve-100"); err != nil || size != 2048<<20 {
		t.Errorf("its memory is %d, %v", size, err)
	}
	for _, vm := range []string{"pve-101", "other-100", "pve-1/../2"} {
		if err := a.Migrate(t.Context(), vm, inventory.Destination{Name: "pve2"}); err == nil {
			t.Errorf("VM %s was migrated", vm)
		}
	}
}

// TestABackupStartsNoGuest: to back up a stopped VM, Proxmox VE starts its QEMU with the processors halted.
func TestABackupStartsNoGuest(t *testing.T) {
	for sent, want := range map[string]fsm.Phase{"0\n": fsm.PhaseStopped, "17\n": fsm.PhaseRunning} {
		n := copied(t, "pve1")
		n.interfaces = filepath.Join(n.dir, "net")
		n.only(t, "lock: backup\nnet0: virtio=BC:24:11:00:00:01,bridge=vmbr0\n")
		n.put(t, "unix", "0000000000000000: 00000002 00000000 00010000 0001 01 4711 /var/run/qemu-server/100.qmp\n")
		made := os.MkdirAll(filepath.Join(n.interfaces, "tap100i0/statistics"), 0o700)
		n.put(t, "net/tap100i0/statistics/rx_packets", sent)
		l, err := n.list()
		if err = errors.Join(made, err); err != nil || len(l.VMs) != 1 || l.VMs[0].Phase != want {
			t.Errorf("after %q packets: %+v, %v; want %s", sent, l.VMs, err, want)
		}
	}
}
