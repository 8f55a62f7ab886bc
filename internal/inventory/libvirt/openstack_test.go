package libvirt

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/inventory"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// novaServer is what the APIs of Nova and Neutron said about a server.
type novaServer struct {
	ID, Status, Host, Project, Domain, Port string
	MAC                                     fsm.MAC
	Address                                 netip.Addr
}

// recording is the life of a server on a real OpenStack, which test/platforms/openstack has recorded.
type recording struct {
	operations []string
	servers    map[string]novaServer // by operation
	files      map[string]string
}

func readRecording(t *testing.T) recording {
	t.Helper()
	archive, err := txtar.ParseFile("testdata/openstack.txtar")
	if err != nil {
		t.Fatal(err)
	}
	r := recording{servers: map[string]novaServer{}, files: map[string]string{}}
	for _, file := range archive.Files {
		r.files[file.Name] = string(file.Data)
		if operation, found := strings.CutSuffix(file.Name, "/server.json"); found {
			var server novaServer
			if err := json.Unmarshal(file.Data, &server); err != nil {
				t.Fatal(err)
			}
			r.operations, r.servers[operation] = append(r.operations, operation), server
		}
	}
	return r
}

// domain returns what libvirt had on a node after an operation, nil if nothing.
func (r recording) domain(t *testing.T, operation, node string) *fakeDomain {
	t.Helper()
	d := &fakeDomain{name: r.servers[operation].Domain, xml: r.files[operation+"/"+node+".xml"]}
	if d.xml == "" {
		return nil
	}
	if _, err := fmt.Sscanf(r.files[operation+"/"+node+".state"], "state.state=%d state.reason=%d", &d.state, &d.reason); err != nil {
		t.Fatal(err)
	}
	return d
}

// vm returns what the driver must report about the server in a phase.
func (s novaServer) vm(phase fsm.Phase, platform string) inventory.VM {
	nic := fsm.NIC{MAC: s.MAC, Tap: "tap" + s.Port[:11], ManagedBy: "openstack"}
	vm := inventory.VM{ID: s.ID, Name: s.Domain, Kind: "kvm", Phase: phase, NICs: []fsm.NIC{nic}}
	if platform != "" {
		vm.Owner = "openstack:" + s.Project
		vm.Hints = []inventory.Hint{{Address: s.Address}}
	}
	return vm
}

// vmsOn returns what the driver of a node must report.
func (s novaServer) vmsOn(node, platform string) []inventory.VM {
	switch {
	case s.Host == node && !slices.Contains([]string{"SHUTOFF", "SUSPENDED"}, s.Status):
		return []inventory.VM{s.vm(fsm.PhaseRunning, platform)}
	case s.Host == node, s.Status == "VERIFY_RESIZE": // the old node keeps its domain until the resize is confirmed
		return []inventory.VM{s.vm(fsm.PhaseStopped, platform)}
	}
	return nil
}

func TestRecordedOpenStackLifecycle(t *testing.T) {
	r := readRecording(t)
	for _, node := range []string{"node1", "node2"} {
		for _, platform := range []string{"", "openstack"} {
			t.Run(node+",platform="+platform, func(t *testing.T) { r.replay(t, node, platform) })
		}
	}
}

func (r recording) replay(t *testing.T, node, platform string) {
	bd := start(t, newFake(t), func(o *Options) { o.Platform = platform })
	wait.Receive(t, "the first report", bd.reports)
	for _, operation := range r.operations {
		server := r.servers[operation]
		bd.set(server.ID, r.domain(t, operation, node))
		bd.event(server.ID, 0, 0)
		// Not every operation changes the report. The driver reads another domain after the server's, and that one always changes.
		marker := running()
		marker.name = operation
		bd.set(a, marker)
		bd.event(a, 0, 0)
		var got []inventory.VM
		for len(got) == 0 || got[0].Name != operation {
			got = wait.Receive(t, "a report", bd.reports).VMs
		}
		want := server.vmsOn(node, platform)
		if platform != "" && len(want) > 0 { // after a rename, the domain has the old name until Nova defines it again
			_, rest, _ := strings.Cut(r.files[operation+"/"+node+".xml"], "<nova:name>")
			want[0].Label, _, _ = strings.Cut(rest, "<")
			want[0].OwnerLabel = "shop"
		}
		if !inventory.Equal(got[1:], want) {
			t.Errorf("after %s:\ngot  %+v\nwant %+v", operation, got[1:], want)
		}
	}
}

func TestRecordedOpenStackMigrationHook(t *testing.T) {
	r := readRecording(t)
	got, err := Announced(r.files["live migration/hook.xml"])
	want := r.servers["live migration"].vm(fsm.PhaseIncoming, "")
	if err != nil || !inventory.Equal([]inventory.VM{got}, []inventory.VM{want}) {
		t.Errorf("got %+v, %v\nwant %+v", got, err, want)
	}
}
