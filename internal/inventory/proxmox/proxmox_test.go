package proxmox

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	gocmp "github.com/google/go-cmp/cmp"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/inventory"
	"github.com/palisade/palisade/internal/inventory/poll"
	"github.com/palisade/palisade/internal/testutil/testenv"
	"github.com/palisade/palisade/internal/util/configtype"
)

// copied returns a copy of the cluster in testdata, as seen by one of its nodes.
func copied(t *testing.T, name string) node {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "pve")
	if err := os.CopyFS(dir, os.DirFS("testdata")); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(os.Symlink("nodes/"+name, filepath.Join(dir, "local")),
		os.MkdirAll(filepath.Join(dir, "nodes/pve2/lxc"), 0o700)); err != nil {
		t.Fatal(err)
	}
	return node{dir: dir, sockets: filepath.Join(dir, "unix"), prefix: DefaultPrefix}
}

func (n node) put(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(n.dir, path), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// only removes all guests of this node, and adds the guest 100 with this text as its config file.
func (n node) only(t *testing.T, text string) {
	t.Helper()
	for _, kind := range []string{qemu, lxc} {
		dir := filepath.Join(n.dir, "local", kind)
		if err := errors.Join(os.RemoveAll(dir), os.Mkdir(dir, 0o700)); err != nil {
			t.Fatal(err)
		}
	}
	n.put(t, "local/qemu-server/100.conf", text)
	n.put(t, "unix", "")
}

func show(l listing) (lines []string) {
	slices.SortFunc(l.VMs, func(a, b inventory.Seen) int { return cmp.Compare(a.ID, b.ID) })
	for _, v := range l.VMs {
		phase := string(v.Phase)
		if v.Moving {
			phase += " moving"
		}
		lines = append(lines, fmt.Sprintf("%s (%s) %s %s", v.ID, v.Name, v.Kind, phase))
		for _, n := range v.NICs {
			lines = append(lines, fmt.Sprintf("  %s %q %v", n.MAC, n.Tap, n.Addresses))
		}
		for _, h := range v.Hints {
			lines = append(lines, fmt.Sprintf("  hint: %s %v", v.NICs[h.NIC].MAC, h.Address))
		}
	}
	for _, o := range l.Odd {
		lines = append(lines, "odd: "+o)
	}
	return lines
}

func TestNode(t *testing.T) {
	l, err := copied(t, "pve1").list()
	if err != nil {
		t.Fatal(err)
	}
	want := []string{
		"pve-100 (web) kvm running",
		`  bc:24:11:2e:c0:01 "tap100i0" []`,
		`  12:34:56:78:90:12 "tap100i1" []`,
		`  bc:24:11:2e:c0:02 "tap100i10" []`,
		`  hint: bc:24:11:2e:c0:01 192.0.2.100`,
		`  hint: bc:24:11:2e:c0:01 2001:db8::100`,
		"pve-101 (leaves) kvm running moving",
		`  bc:24:11:2e:c1:01 "tap101i0" []`,
		"pve-102 (comes) kvm incoming",
		`  bc:24:11:2e:c2:01 "tap102i0" []`,
		"pve-104 (104) kvm stopped",
		`  bc:24:11:2e:c4:01 "tap104i0" []`,
		"pve-200 (mail) lxc running",
		`  bc:24:11:aa:00:01 "veth200i0" [192.0.2.200]`,
		`  bc:24:11:aa:00:02 "veth200i1" [2001:db8:1::200]`,
		"pve-201 (off) lxc stopped",
		`  bc:24:11:aa:00:03 "veth201i0" []`,
	}
	if diff := gocmp.Diff(want, show(l)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// TestOwnerFromTags: the tag that begins with owner_tag names the owner.
func TestOwnerFromTags(t *testing.T) {
	for tags, want := range map[string]struct{ owner, odd string }{
		"":                                {},
		"tags: web;debian12\n":            {},
		"tags: debian12;owner-acct-42\n":  {owner: "acct-42"},
		"tags: owner-acct-42, owner-\n":   {owner: "acct-42"},
		"tags: owner-a;owner-b\n":         {odd: "100: tags: they name the owners a and b"},
		"[before]\ntags: owner-acct-41\n": {}, // a snapshot
	} {
		n := copied(t, "pve1")
		n.only(t, "name: web\n"+tags)
		n.ownerTag = "owner-"
		l, err := n.list()
		if err != nil || len(l.VMs) != 1 || l.VMs[0].Owner != want.owner || strings.Join(l.Odd, "; ") != want.odd {
			t.Errorf("%q: %+v, %v; want %+v", tags, l, err, want)
		}
		n.ownerTag = ""
		if l, err := n.list(); err != nil || l.VMs[0].Owner != "" {
			t.Errorf("%q: without owner_tag the owner is %q, %v", tags, l.VMs[0].Owner, err)
		}
	}
}

// TestWhoseAddress: what the hoster has assigned is the guest's address. What the customer may write into ipconfigN is a hint, and
// nothing at all where it contradicts the hoster.
func TestWhoseAddress(t *testing.T) {
	const guest = "net0: virtio=BC:24:11:2E:C0:01,bridge=vmbr0\nipconfig0: ip=192.0.2.7/24,ip6=2001:db8::7/64\n"
	for name, c := range map[string]struct {
		firewall, cluster, ipam string
		addresses, hints        string
		odd                     string
	}{
		"nothing is assigned":          {"", "", "", "[]", "192.0.2.7 2001:db8::7", ""},
		"an empty set":                 {"[IPSET ipfilter-net0]\n", "", "", "[]", "192.0.2.7 2001:db8::7", ""},
		"the set of another interface": {"[IPSET ipfilter-net1]\n\n192.0.2.9\n", "", "", "[]", "192.0.2.7 2001:db8::7", ""},
		"the same and another address": {"[OPTIONS]\nenable: 1\n\n[IPSET ipfilter-net0] # of a customer\n\n192.0.2.7 # his\n192.0.2.9/32\n\n[RULES]\nIN ACCEPT\n", "", "", "[192.0.2.7 192.0.2.9]", "", ""},
		"a contradiction":              {"[ipset IPFILTER-NET0]\n198.51.100.1\n", "", "", "[198.51.100.1]", "", ""},
		"a prefix around it": {"[IPSET ipfilter-net0]\n192.0.2.7\n2001:db8::/64\nfe80::/10\n", "", "",
			"[192.0.2.7 2001:db8::7]", "", ""},
		"a prefix without a hint": {"[IPSET ipfilter-net0]\n192.0.2.7\n2001:db8:1::/64\n", "", "", "[192.0.2.7]", "", ""},
		"a small prefix, but one": {"[IPSET ipfilter-net0]\n198.51.100.4/30\n!198.51.100.5\n", "", "",
			"[198.51.100.4 198.51.100.6 198.51.100.7]", "", ""},
		"aliases": {
			"[ALIASES]\nHis 198.51.100.1 # x\nboth 198.51.100.2\n[IPSET ipfilter-net0]\nguest/his\nboth\ndc/both\nonly\n",
			"[ALIASES]\nboth 198.51.100.3\nonly 198.51.100.4\n", "", "[198.51.100.1 198.51.100.2 198.51.100.3 198.51.100.4]", "", "",
		},
		"an alias that is not there": {"[IPSET ipfilter-net0]\n198.51.100.1\nguest/gone\n", "[ALIASES]\ngone 198.51.100.3\n", "",
			"[198.51.100.1]", "192.0.2.7 2001:db8::7", "neither an address nor an alias"},
		"SDN's IPAM": {"", "", `{"zones":{"z":{"subnets":{"198.51.100.0/24":{"ips":{"198.51.100.1":{"gateway":1},
			"198.51.100.9":{"vmid":"100","hostname":"web","mac":"BC:24:11:2E:C0:01"},"198.51.100.8":{"vmid":"101","mac":"BC:24:11:2E:C0:02"}}}}}}}`, "[198.51.100.9]", "192.0.2.7 2001:db8::7", ""},
		"IPAM that can't be read": {"", "", `{"zones":7}`, "[]", "192.0.2.7 2001:db8::7", "pve-ipam-state.json"},
	} {
		t.Run(name, func(t *testing.T) {
			n := copied(t, "pve1")
			if err := errors.Join(os.MkdirAll(filepath.Join(n.dir, "firewall"), 0o700),
				os.MkdirAll(filepath.Join(n.dir, "sdn"), 0o700)); err != nil {
				t.Fatal(err)
			}
			n.only(t, guest)
			for path, text := range map[string]string{"firewall/100.fw": c.firewall, "firewall/cluster.fw": c.cluster,
				"sdn/pve-ipam-state.json": c.ipam} {
				if text != "" {
					n.put(t, path, text)
				}
			}
			l, err := n.list()
			if err != nil {
				t.Fatal(err)
			}
			var hints []string
			for _, h := range l.VMs[0].Hints {
				hints = append(hints, h.Address.String())
			}
			if got := fmt.Sprint(l.VMs[0].NICs[0].Addresses); got != c.addresses || strings.Join(hints, " ") != c.hints {
				t.Errorf("addresses %s, hints %v; want %s, %s", got, hints, c.addresses, c.hints)
			}
			if odd := strings.Join(l.Odd, "\n"); (odd == "") != (c.odd == "") || !strings.Contains(odd, c.odd) {
				t.Errorf("odd: %q, want %q", odd, c.odd)
			}
		})
	}
}

// TestOutOfReach: if a VM's NIC does not use an interface of the node, its kind of network is reported. PCI devices that are not
// NICs are not reported.
func TestOutOfReach(t *testing.T) {
	n := copied(t, "pve1")
	n.devices = t.TempDir()
	for address, class := range map[string]string{"0000:01:00.0": "0x020000", "0000:02:00.0": "0x030000", "0000:02:00.1": "0x040300",
		"0001:03:10.2": "0x020000", "10000:01:00.0": "0x010802"} {
		if err := errors.Join(os.Mkdir(filepath.Join(n.devices, address), 0o700),
			os.WriteFile(filepath.Join(n.devices, address, "class"), []byte(class+"\n"), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Mkdir(filepath.Join(n.dir, "mapping"), 0o700); err != nil {
		t.Fatal(err)
	}
	n.put(t, "mapping/pci.cfg", "gpu\n\tmap id=10de:2204,iommugroup=3,node=pve1,path=0000:02:00\n\nfast\n\tdescription two ports\n"+
		"\tmap id=8086:1521,iommugroup=4,node=pve2,path=0000:02:00.0\n\tmap id=8086:1521,iommugroup=4,node=pve1,path=0000:02:00.0;0001:03:10.2\n")
	n.only(t, "")
	n.put(t, "unix", "0: 2 0 10000 1 1 1 /run/qemu-server/100.qmp\n")
	for given, want := range map[string][]string{
		"net0: virtio=BC:24:11:2E:C0:01":                {"user"},
		"net0: virtio=BC:24:11:2E:C0:01,bridge=vmbr0":   {""},
		"hostpci0: 01:00.0":                             {"hostdev"},
		"hostpci0: 0000:02:00,pcie=1,x-vga=1":           {},
		"hostpci0: host=02:00.0;01:00,rombar=0":         {"hostdev"},
		"hostpci0: 10000:01:00.0,pcie=1":                {}, // a disk behind Intel's VMD
		"hostpci0: mapping=gpu":                         {},
		"hostpci0: mapping=gpu\nhostpci1: mapping=fast": {"hostdev"},
		"hostpci0: mapping=gone":                        {"hostdev"},
		"hostpci0: ../../x":                             {"hostdev"},
	} {
		n.put(t, "nodes/pve1/qemu-server/100.conf", given+"\n")
		n.put(t, "nodes/pve1/qemu-server/104.conf", "hostpci0: 01:00.0\n")
		l, err := n.list()
		if err != nil {
			t.Fatal(err)
		}
		for _, v := range l.VMs {
			got := []string{}
			for _, nic := range v.NICs {
				got = append(got, nic.Network)
				if onHost := nic.Tap != ""; onHost != nic.Enforceable() {
					t.Errorf("%q: %+v", given, nic)
				}
			}
			if v.ID == "pve-100" && !slices.Equal(got, want) || v.ID == "pve-104" && len(got) > 0 {
				t.Errorf("%q: %s is on %q, want %q; odd: %q", given, v.ID, got, want, l.Odd)
			}
		}
	}
}

// TestIncomplete: if something can't be read, the whole look fails. Otherwise guests would count as gone.
func TestIncomplete(t *testing.T) {
	for name, spoil := range map[string]func(n node) error{
		"not mounted":        func(n node) error { return os.RemoveAll(n.dir) },
		"no node":            func(n node) error { return os.Remove(filepath.Join(n.dir, "local")) },
		"no directory":       func(n node) error { return os.RemoveAll(filepath.Join(n.dir, "nodes/pve1/lxc")) },
		"no list of sockets": func(n node) error { return os.Remove(n.sockets) },
		"a large file":       func(n node) error { return os.Truncate(filepath.Join(n.dir, "nodes/pve1/lxc/201.conf"), maxConf+1) },
		"a file that always goes": func(n node) error {
			return os.Symlink("gone", filepath.Join(n.dir, "nodes/pve1/lxc/299.conf"))
		},
	} {
		n := copied(t, "pve1")
		if err := spoil(n); err != nil {
			t.Fatal(err)
		}
		if l, err := n.list(); err == nil {
			t.Errorf("%s: the look did not fail, and found %v", name, show(l))
		}
	}
}

// TestOtherFiles: files that are not the config file of a guest are ignored.
func TestOtherFiles(t *testing.T) {
	n := copied(t, "pve1")
	n.only(t, "name: web\n")
	for _, name := range []string{"12.conf", "0100.conf", "101.conf.tmp.4711", "101.conf~", "backup.conf"} {
		n.put(t, "local/qemu-server/"+name, "name: other\n")
	}
	n.put(t, "unix", "0: 2 0 10000 1 1 1 /run/qemu-server/12.qmp\n0: 2 0 10000 1 1 1 /run/qemu-server/555.qmp\n")
	l, err := n.list()
	if diff := gocmp.Diff([]string{"pve-100 (web) kvm stopped"}, show(l)); err != nil || diff != "" {
		t.Errorf("%v (-want +got):\n%s", err, diff)
	}
}

// TestWithoutTheGroup reads as a user who is not in the group www-data, with the modes that pmxcfs gives its files.
func TestWithoutTheGroup(t *testing.T) {
	testenv.NeedRoot(t)
	n := copied(t, "pve1")
	for dir := n.dir; dir != os.TempDir() && dir != "/"; dir = filepath.Dir(dir) {
		if err := os.Chmod(dir, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	const wwwData = 33
	if list := filepath.Join(n.dir, ".vmlist"); errors.Join(os.Chmod(list, 0o440), os.Chown(list, 0, wwwData)) != nil {
		t.Fatal("can't set the mode and the group of .vmlist")
	}
	failed := make(chan error)
	go func() {
		runtime.LockOSThread() // never unlocked: the thread ends with the goroutine
		if _, _, errno := unix.RawSyscall(unix.SYS_SETFSUID, 65534, 0, 0); errno != 0 {
			failed <- errno
			return
		}
		_, err := n.list()
		failed <- err
	}()
	if err := <-failed; !errors.Is(err, fs.ErrPermission) || !strings.Contains(err.Error(), "usermod -a -G www-data palisade") {
		t.Errorf("error %v", err)
	}
}

// TestAMigration shows both ends of a migration, as the drivers of both nodes report them. The list of all guests (.vmlist) is a step
// behind, because pmxcfs can be late with it by a second.
func TestAMigration(t *testing.T) {
	source, target := copied(t, "pve1"), copied(t, "pve2")
	source.only(t, "")
	target.only(t, "")
	place := func(there, text string) {
		t.Helper()
		for _, n := range []node{source, target} {
			for _, at := range []string{"pve1", "pve2"} {
				file := "nodes/" + at + "/qemu-server/100.conf"
				if at == there {
					n.put(t, file, text)
				} else if err := os.RemoveAll(filepath.Join(n.dir, file)); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
	late := func(there string) {
		for _, n := range []node{source, target} {
			n.put(t, ".vmlist", "{\n\"version\": 1,\n\"ids\": {\n\"100\": { \"node\": \""+there+"\", \"type\": \"qemu\", \"version\": 1 }}\n\n}\n")
		}
	}
	socket := "0: 2 0 10000 1 1 1 /run/qemu-server/100.qmp\n"
	conf := "name: web\nnet0: virtio=BC:24:11:2E:C0:01,bridge=vmbr0\n"
	var from, to inventory.Tracker
	step := func(what, wantFrom, wantTo string) {
		t.Helper()
		for _, end := range []struct {
			n    node
			t    *inventory.Tracker
			want string
		}{{source, &from, wantFrom}, {target, &to, wantTo}} {
			l, err := end.n.list()
			if err != nil {
				t.Fatalf("%s: %v", what, err)
			}
			r, _, err := end.t.List(l.VMs, false)
			if err != nil {
				t.Fatal(err)
			}
			got := ""
			for _, v := range r.VMs { // at most one
				got = string(v.Phase)
				if len(v.NICs) != 1 || v.NICs[0].Tap != "tap100i0" {
					t.Errorf("%s: %+v", what, v)
				}
			}
			if got += strings.Repeat(" +", len(r.Arrived)); got != end.want {
				t.Errorf("%s: %q, want %q", what, got, end.want)
			}
		}
	}
	late("pve1")
	place("pve1", conf)
	source.put(t, "unix", socket)
	step("it runs", "running +", "")
	place("pve1", "lock: migrate\n"+conf)
	target.put(t, "unix", socket)
	step("it is in flight", "running", "incoming +")
	place("pve2", "lock: migrate\n"+conf)
	step("it runs there, and has not ended here", "running", "incoming")
	source.put(t, "unix", "")
	step("it has arrived", "", "incoming")
	late("pve2")
	place("pve2", conf)
	step("it is unlocked", "", "running +")
}

func TestDriver(t *testing.T) {
	n := copied(t, "pve1")
	d, err := poll.New(poll.Options{Look: (&watcher{files: n}).look, Interval: 10 * time.Millisecond})
	if err != nil {
		t.Fatal(err)
	}
	reports, ended := make(chan inventory.Report, 10), make(chan error)
	ctx, cancel := context.WithCancel(t.Context())
	go func() { ended <- d.Run(ctx, func(r inventory.Report) { reports <- r }) }()
	first := <-reports
	if len(first.VMs) != 6 || !slices.Equal(first.Arrived, []string{"pve-100", "pve-102", "pve-200"}) {
		t.Errorf("%+v", first)
	}
	n.put(t, "unix", "")
	if second := <-reports; slices.ContainsFunc(second.VMs, inventory.VM.Here) || len(second.VMs) != 5 {
		t.Errorf("%+v", second)
	}
	cancel()
	if err := <-ended; err != nil {
		t.Error(err)
	}
}

// TestTheKernelsOwnList reads the list of this machine.
func TestTheKernelsOwnList(t *testing.T) {
	if _, err := (node{sockets: "/proc/self/net/unix"}).active(); err != nil {
		t.Error(err)
	}
}

func TestConfig(t *testing.T) {
	for name, c := range map[string]Config{
		"relative": {Dir: "pve"}, "prefix": {Prefix: "a b"}, "interval": {Interval: configtype.Duration{Duration: -1}},
	} {
		if _, err := c.Open(inventory.Node{}); err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
	if _, err := (&Config{}).Open(inventory.Node{}); err != nil {
		t.Error(err)
	}
}

func FuzzConf(f *testing.F) {
	for _, name := range []string{"pve1/qemu-server/100.conf", "pve1/lxc/200.conf"} {
		data, err := os.ReadFile(filepath.Join("testdata/nodes", name))
		if err != nil {
			f.Fatal(err)
		}
		f.Add(data, strings.Contains(name, "lxc"))
	}
	f.Fuzz(func(t *testing.T, data []byte, container bool) {
		kind := map[bool]string{false: qemu, true: lxc}[container]
		c, _ := parse(data, kind, "999999999")
		if _, err := (&assigned{node: node{dir: "testdata"}}).complete("999999999", &c); err != nil {
			t.Fatal(err)
		}
		addresses := 0
		for _, n := range c.nics {
			addresses += len(n.Addresses)
			if inventory.CheckTap(n.Tap) != nil {
				t.Errorf("tap %q", n.Tap)
			}
		}
		if c.name == "" || len(c.nics) > fsm.MaxNICs || addresses > fsm.MaxVMAddresses {
			t.Errorf("accepted %+v", c)
		}
	})
}

// TestNamesInACodePageStayDifferent has a guest whose name and owner are not in UTF-8.
func TestNamesInACodePageStayDifferent(t *testing.T) {
	c, _ := parse([]byte("name: \xc8\xe2\ntags: owner-\xcf\xe5\n"), qemu, "100")
	if owner, err := c.owner("owner-"); c.name != `\xC8\xE2` || owner != `\xCF\xE5` || err != nil {
		t.Errorf("the guest %q belongs to %q: %v", c.name, owner, err)
	}
}
