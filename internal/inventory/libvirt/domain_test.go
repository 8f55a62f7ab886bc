package libvirt

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	golibvirt "github.com/digitalocean/go-libvirt"
	"github.com/google/go-cmp/cmp"

	"github.com/palisade/palisade/fsm"
)

func fixture(t testing.TB, name string) string {
	t.Helper()
	b, err := os.ReadFile(filepath.Join("testdata", name))
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// The fixtures are XML that libvirt 9.0 returned for real guests. Only macvtap-sriov.xml was put together from libvirt's documentation,
// because such a guest needs special hardware.
func TestReadDomainXML(t *testing.T) {
	for _, c := range []struct {
		file  string
		phase fsm.Phase
		want  []string // "ID NAME", then for each NIC "MAC TAP ADDRESSES"
		odd   int
	}{
		{"migrated.xml", fsm.PhaseIncoming, []string{
			"528bd5a4-753b-4773-a2d4-6c672f1d9126 g1",
			"52:54:00:5a:00:01 vnet0 []",
		}, 0},
		{"filtered-running.xml", fsm.PhaseRunning, []string{
			"0eb1a0d0-0229-42f1-a8da-c50f43a04aa4 web-7",
			"52:54:00:5a:07:01 vnet1 [192.0.2.7 192.0.2.8 2001:db8::7]",
			"52:54:00:5a:07:02 tap107i1 []",
			"52:54:00:5a:07:03 tap107i2 []",
			"52:54:00:5a:07:04  []",
		}, 0},
		{"filtered-stopped.xml", fsm.PhaseStopped, []string{
			"799f75d3-e347-4a9f-8b6e-463b485d49a0 web-7",
			"52:54:00:5a:07:01  [192.0.2.7 192.0.2.8 2001:db8::7]",
			"52:54:00:5a:07:02  []", // its XML names tap107i1, which does not exist now
			"52:54:00:5a:07:03  []",
			"52:54:00:5a:07:04  []",
		}, 0},
		{"macvtap-sriov.xml", fsm.PhaseRunning, []string{
			"c7a5fdbd-cdaf-9455-926a-d65c16db1809 db-3",
			"fa:16:3e:00:00:01 macvtap0 []",
			"fa:16:3e:00:00:02  []",
			"fa:16:3e:00:00:03 vhu1 []",
			"fa:16:3e:00:00:04 vnet12 [192.0.2.33]",
		}, 2},
	} {
		t.Run(c.file, func(t *testing.T) {
			vm, odd, err := read(fixture(t, c.file), c.phase, t.TempDir())
			if err != nil {
				t.Fatal(err)
			}
			got := []string{vm.ID + " " + vm.Name}
			for _, n := range vm.NICs {
				got = append(got, fmt.Sprint(n.MAC, " ", n.Tap, " ", n.Addresses))
			}
			if diff := cmp.Diff(c.want, got); diff != "" {
				t.Errorf("-want +got:\n%s", diff)
			}
			if vm.Kind != "kvm" || vm.Phase != c.phase || len(odd) != c.odd {
				t.Errorf("kind %s, phase %s, odd %q", vm.Kind, vm.Phase, odd)
			}
		})
	}
}

func TestReadRefusesWhatIsNoDomain(t *testing.T) {
	for _, text := range []string{"", "<domain", "<network><name>x</name></network>"} {
		if _, _, err := read(text, fsm.PhaseRunning, "testdata"); err == nil {
			t.Errorf("%q was accepted", text)
		}
	}
}

func TestPhase(t *testing.T) {
	const (
		running   = int32(golibvirt.DomainRunning)
		paused    = int32(golibvirt.DomainPaused)
		off       = int32(golibvirt.DomainShutoff)
		migration = int32(golibvirt.DomainPausedMigration)
		starting  = int32(golibvirt.DomainPausedStartingUp)
		postcopy  = int32(golibvirt.DomainPausedPostcopy)
		byUser    = int32(golibvirt.DomainPausedUser)
	)
	for name, c := range map[string]struct {
		s       state
		phase   fsm.Phase
		leaving bool
	}{
		"running":                    {state{state: running}, fsm.PhaseRunning, false},
		"running, still receiving":   {state{state: running, receiving: true}, fsm.PhaseRunning, false},
		"paused by the user":         {state{state: paused, reason: byUser}, fsm.PhaseRunning, false},
		"starting":                   {state{state: paused, reason: starting}, fsm.PhaseRunning, false},
		"received, before the tap":   {state{state: paused, reason: starting, receiving: true}, fsm.PhaseIncoming, false},
		"received, started":          {state{state: paused, reason: migration, receiving: true}, fsm.PhaseIncoming, false},
		"sent, last moments":         {state{state: paused, reason: migration}, fsm.PhaseRunning, true},
		"sent, post-copy":            {state{state: paused, reason: postcopy}, fsm.PhaseRunning, true},
		"off":                        {state{state: off, persistent: true}, fsm.PhaseStopped, false},
		"off, transient":             {state{state: off}, fsm.PhaseGone, false},
		"crashed, kept for analysis": {state{state: int32(golibvirt.DomainCrashed)}, fsm.PhaseStopped, false},
		"shutting down":              {state{state: int32(golibvirt.DomainShutdown)}, fsm.PhaseRunning, false},
		"suspended by the guest":     {state{state: int32(golibvirt.DomainPmsuspended)}, fsm.PhaseRunning, false},
	} {
		if p, leaving := c.s.phase(); p != c.phase || leaving != c.leaving {
			t.Errorf("%s: phase %s leaving %v, want %s %v", name, p, leaving, c.phase, c.leaving)
		}
	}
}

func FuzzRead(f *testing.F) {
	for _, name := range []string{"migrated.xml", "filtered-running.xml", "macvtap-sriov.xml"} {
		f.Add(fixture(f, name))
	}
	f.Fuzz(func(t *testing.T, text string) {
		vm, _, err := read(text, fsm.PhaseRunning, "testdata")
		if err == nil && len(vm.NICs) > fsm.MaxNICs {
			t.Errorf("%d NICs", len(vm.NICs))
		}
		if err != nil && strings.TrimSpace(err.Error()) == "" {
			t.Error("an error that says nothing")
		}
	})
}

// TestNetworks: a NIC without an interface on the host has a kind of network, and other NICs have none.
func TestNetworks(t *testing.T) {
	xml := `<domain type='kvm'><name>a</name><uuid>0000aaaa-0000-0000-0000-000000000001</uuid><devices>`
	want := map[string]string{
		`<interface type='bridge'><mac address='52:54:00:00:00:01'/><source bridge='br0'/><target dev='vnet1'/></interface>`:                                      "",
		`<interface type='direct'><mac address='52:54:00:00:00:02'/><source dev='eth0' mode='passthrough'/><target dev='macvtap0'/></interface>`:                  "",
		`<interface type='user'><mac address='52:54:00:00:00:03'/></interface>`:                                                                                   fsm.NetworkUser,
		`<interface type='vhostuser'><mac address='52:54:00:00:00:04'/><source type='unix' path='/s' mode='client'/></interface>`:                                 fsm.NetworkVhostUser,
		`<interface type='hostdev'><mac address='52:54:00:00:00:05'/><source><address type='pci' domain='0' bus='0' slot='7' function='0'/></source></interface>`: fsm.NetworkHostdev,
		`<interface type='mcast'><mac address='52:54:00:00:00:06'/><source address='230.0.0.1' port='5558'/></interface>`:                                         fsm.NetworkUnknown,
		`<interface type='vdpa'><mac address='52:54:00:00:00:07'/><source dev='/dev/vhost-vdpa-0'/></interface>`:                                                  fsm.NetworkVDPA,
	}
	for nic, network := range want {
		vm, odd, err := read(xml+nic+`</devices></domain>`, fsm.PhaseRunning, t.TempDir())
		if err != nil || len(odd) > 0 || len(vm.NICs) != 1 || vm.NICs[0].Network != network {
			t.Errorf("%s: %+v, %v, %v; want network %q", nic, vm.NICs, odd, err, network)
		}
	}
}

// TestOwnerFromMetadata: the owner is read from the element that "virsh metadata" writes, beside the metadata of other programs.
func TestOwnerFromMetadata(t *testing.T) {
	const nova = `<nova:instance xmlns:nova="http://openstack.org/xmlns/libvirt/nova/1.1"><nova:owner>admin</nova:owner></nova:instance>`
	for metadata, want := range map[string]struct {
		owner string
		odd   int
	}{
		"":   {},
		nova: {},
		nova + `<palisade:owner xmlns:palisade="urn:palisade">acct-42</palisade:owner>`: {"acct-42", 0},
		`<p:owner xmlns:p="urn:palisade"> Müller &amp; Co </p:owner>`:                   {"Müller & Co", 0},
		"<p:owner xmlns:p=\"urn:palisade\">a\u202eb</p:owner>":                          {"", 1},
	} {
		xml := `<domain type='kvm'><name>a</name><uuid>0000aaaa-0000-0000-0000-000000000001</uuid><metadata>` + metadata + `</metadata></domain>`
		if vm, odd, err := read(xml, fsm.PhaseRunning, t.TempDir()); err != nil || vm.Owner != want.owner || len(odd) != want.odd {
			t.Errorf("%s: owner %q, odd %q, %v; want %+v", metadata, vm.Owner, odd, err, want)
		}
	}
}

// TestPassedNICs: the NICs among a guest's PCI devices are reported, as interfaces on which blocks can't be enforced. So is a PCI device
// that the node does not know, because it may be a NIC.
func TestPassedNICs(t *testing.T) {
	pci := t.TempDir()
	for address, class := range map[string]string{"0000:01:10.3": "0x020000", "0000:02:00.0": "0x030000"} {
		if err := errors.Join(os.Mkdir(filepath.Join(pci, address), 0o700),
			os.WriteFile(filepath.Join(pci, address, "class"), []byte(class+"\n"), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	device := func(bus, slot, function string) string {
		return `<hostdev mode='subsystem' type='pci' managed='yes'><source><address domain='0x0000' bus='` + bus + `' slot='` + slot +
			`' function='` + function + `'/></source></hostdev>`
	}
	for name, c := range map[string]struct {
		device    string
		phase     fsm.Phase
		nics, odd int
	}{
		"a virtual function":         {device("0x01", "0x10", "0x3"), fsm.PhaseRunning, 1, 0},
		"a GPU":                      {device("0x02", "0x00", "0x0"), fsm.PhaseRunning, 0, 0},
		"one that the node has not":  {device("0x03", "0x00", "0x0"), fsm.PhaseRunning, 1, 1},
		"one of a guest that is off": {device("0x01", "0x10", "0x3"), fsm.PhaseStopped, 0, 0},
		"a USB stick":                {`<hostdev mode='subsystem' type='usb'><source><vendor id='0x1234'/><product id='0x5678'/></source></hostdev>`, fsm.PhaseRunning, 0, 0},
	} {
		vm, odd, err := read(`<domain type='kvm'><name>a</name><uuid>0000aaaa-0000-0000-0000-000000000001</uuid><devices>`+c.device+
			`</devices></domain>`, c.phase, pci)
		if err != nil || len(odd) != c.odd || len(vm.NICs) != c.nics {
			t.Errorf("%s: %+v, %v, %v", name, vm.NICs, odd, err)
		}
		for _, n := range vm.NICs {
			if n.Enforceable() {
				t.Errorf("%s: %+v is said to be enforceable", name, n)
			}
		}
	}
}
