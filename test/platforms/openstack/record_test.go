package openstack

import (
	"encoding/json"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"

	"github.com/palisade/palisade/test/internal/debroot"
	"github.com/palisade/palisade/test/platforms"
)

// recordingFile is replayed by the tests of the libvirt driver.
const recordingFile = "/internal/inventory/libvirt/testdata/openstack.txtar"

// recordedOperations leave different states in libvirt.
var recordedOperations = []string{
	"rename", "pause", "suspend", "stop", "rescue", "rebuild", "replace the port", "live migration", "resize", "shelve", "unshelve", "delete",
}

// recorded makes operations record the target's state if UPDATE_GOLDEN is set. The file is written once the test has passed.
func (s *scene) recorded(t *testing.T, operations []platforms.Operation) []platforms.Operation {
	t.Helper()
	if os.Getenv("UPDATE_GOLDEN") == "" {
		return operations
	}
	archive := &txtar.Archive{Comment: []byte("One server after each operation: what Nova and Neutron said, and its domains in libvirt.\n" +
		"Written by UPDATE_GOLDEN=1 make platforms, with\n" +
		s.nodes[0].must(t, "dpkg-query", "-W", "nova-compute", "neutron-server", "libvirt-daemon") + "\n")}
	t.Cleanup(func() {
		if !t.Failed() {
			check(t, os.WriteFile(debroot.Checkout(t)+recordingFile, txtar.Format(archive), 0o644))
		}
	})
	for i, op := range operations {
		if slices.Contains(recordedOperations, op.Name) {
			operations[i].Do = func(t *testing.T) {
				op.Do(t)
				archive.Files = append(archive.Files, s.snapshot(t, op.Name)...)
			}
		}
	}
	return operations
}

func (s *scene) snapshot(t *testing.T, operation string) (files []txtar.File) {
	t.Helper()
	add := func(name, text string) {
		files = append(files, txtar.File{Name: operation + "/" + name, Data: []byte(text + "\n")})
	}
	shown, port := s.target.show(t), s.target.port
	facts, err := json.Marshal(map[string]string{
		"id": shown.ID, "status": shown.Status, "host": shown.Host, "project": shown.TenantID, "domain": shown.InstanceName,
		"port": port.ID, "mac": port.MACAddress, "address": port.FixedIPs[0].IPAddress,
	})
	check(t, err)
	add("server.json", string(facts))
	for _, n := range s.nodes {
		if !strings.Contains(n.must(t, "virsh", "list", "--all", "--uuid"), shown.ID) {
			continue
		}
		_, state, _ := strings.Cut(n.must(t, "virsh", "domstats", "--state", shown.ID), "\n")
		add(n.name+".state", strings.Join(strings.Fields(state), " "))
		add(n.name+".xml", n.must(t, "virsh", "dumpxml", shown.ID))
		if operation == "live migration" && n.name == shown.Host {
			add("hook.xml", n.must(t, "cat", "/run/announced.xml"))
		}
	}
	return files
}
