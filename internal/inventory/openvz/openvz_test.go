package openvz

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/inventory"
	"github.com/palisade/palisade/internal/inventory/poll"
	"github.com/palisade/palisade/internal/testutil/wait"
	"github.com/palisade/palisade/internal/util/configtype"
)

func fixture(t testing.TB, name string) []byte {
	t.Helper()
	data, err := os.ReadFile(filepath.Join("testdata", name))
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// show formats a listing, with one line for each VM, interface and oddity.
func show(l poll.Listing) (lines []string) {
	for _, v := range l.VMs {
		phase := string(v.Phase)
		if v.Moving {
			phase += " moving"
		}
		if v.Unclear {
			phase = "unclear"
		}
		lines = append(lines, fmt.Sprintf("%s (%s) %s %s", v.ID, v.Name, v.Kind, phase))
		for _, n := range v.NICs {
			var addrs []string
			for _, a := range n.Addresses {
				addrs = append(addrs, a.String())
			}
			mac := n.MAC.String()
			if n.MAC == (fsm.MAC{}) {
				mac = "-"
			}
			lines = append(lines, fmt.Sprintf("  %s %q %v", mac, n.Tap, addrs))
		}
	}
	for _, o := range l.Odd {
		lines = append(lines, "odd: "+o)
	}
	return lines
}

func TestLists(t *testing.T) {
	for name, want := range map[string][]string{
		"vzlist6.json": {
			"ct-101 (web) openvz running", "  - \"\" [192.0.2.101 2001:db8::101]",
			"ct-102 (mail.example.com) openvz running", "  00:18:51:01:02:03 \"veth102.0\" []", "  00:18:51:01:02:04 \"veth102.1\" []",
			"ct-103 (ct-103) openvz stopped", "  - \"\" [192.0.2.103]", "  00:18:51:01:03:03 \"veth103.0\" []",
			"ct-104 (old.example.com) openvz stopped",
			"ct-105 (off) openvz stopped", "  - \"\" [192.0.2.105]",
		},
		"vzlist6-fields.json": {
			"ct-101 (web) openvz running", "  - \"\" [192.0.2.101 2001:db8::101]",
			"ct-102 (ct-102) openvz running", "  00:18:51:01:02:03 \"veth102.0\" []", "  00:18:51:01:02:04 \"veth102.1\" []",
		},
		"vzlist7.json": {
			"3d1a5a4b-2c57-4f51-8a3e-6f0c54e3a001 (shop) openvz running", "  - \"\" [198.51.100.7 2001:db8:7::7]",
			"ct-207 (legacy) openvz stopped",
		},
		"vzlist9.json": {
			"ct-901 (web) openvz running", `  c4:37:72:00:09:01 "veth72000901" [203.0.113.11 2001:db8::11]`,
			"ct-902 (ct-902) openvz running", `  c4:37:72:00:09:02 "veth72000902" [203.0.113.12]`,
			"ct-903 (ct-903) openvz running",
			`  c4:37:72:0a:09:03 "veth720a0903" [192.0.2.13]`, `  c4:37:72:00:09:03 "veth72000903" [203.0.113.13]`,
			"ct-904 (ct-904) openvz stopped", `  - "" [203.0.113.14]`,
		},
		"prlctl7.json": {
			"ccefa40c-5c72-4e17-94c7-d68034a1c1a5 (132694) openvz running", "  - \"\" [198.51.100.189]",
			"5a2f90e1-03ab-4d59-9d3c-0c2d6a1b7e02 (front) openvz running", "  - \"\" [198.51.100.190 2001:db8::190]",
			"  00:1c:42:c3:fb:33 \"veth42c3fb33\" [203.0.113.9]",
			"56850624-9fd8-441a-b24f-00131f7f79ca (build) kvm running", "  00:1c:42:e1:a8:19 \"vme001c42e1a819\" [203.0.113.143 203.0.113.144]",
			"  00:1c:42:e1:a8:21 \"vme001c42e1a821\" []", "  00:1c:42:e1:a8:20 \"vme001c42e1a820\" []",
			"0d0c6e5b-27b5-4a1d-8f43-3b0de37f9c04 (moves) openvz running moving", "  - \"\" [198.51.100.191]",
			"8b1f4c3e-9a39-4a07-b8d2-51d9cbe1aa05 (off) kvm stopped", "  00:1c:42:aa:00:05 \"vme001c42aa0005\" []",
		},
	} {
		t.Run(name, func(t *testing.T) {
			l, err := parse(fixture(t, name), DefaultPrefix, confDir("testdata/conf").read)
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(want, show(l)); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

// TestWhatPrlctlPrintsIsNotAlwaysJSON has two routed devices under one key, and a raw control character.
func TestWhatPrlctlPrintsIsNotAlwaysJSON(t *testing.T) {
	l, err := parse([]byte(`[{"ID": "5a2f90e1-03ab-4d59-9d3c-0c2d6a1b7e02", "Name": "web", "Description": "`+"\x1b"+`[1m", "Type": "CT",
		"State": "running", "Hardware": {
		"venet0": {"dev": "veth72000901", "enabled": true, "ifname": "venet0", "type": "routed", "mac": "C43772000901", "ips": "203.0.113.11 "},
		"net1": {"dev": "", "enabled": true, "type": "direct", "device": "eth3"},
		"venet0": {"dev": "veth72000902", "enabled": true, "ifname": "eth0", "type": "routed", "mac": "C43772000902"}}}]`), "", noConf)
	if err != nil {
		t.Fatal(err)
	}
	want := []string{`  c4:37:72:00:09:01 "veth72000901" [203.0.113.11]`, `  c4:37:72:00:09:02 "veth72000902" []`, `  - "" []`}
	if got := show(l)[1:]; !slices.Equal(got, want) || l.VMs[0].NICs[2].Network != fsm.NetworkHostdev || len(l.VMs[0].Devices) > 0 {
		t.Errorf("got %+v", l)
	}
}

// TestRootOfAContainerAddsNoAddress: vzlist of OpenVZ 7 reads "ip" inside the container, where its root can add any address.
func TestRootOfAContainerAddsNoAddress(t *testing.T) {
	const inside = `"ip":["198.51.100.7","172.17.0.1","203.0.113.66"]`
	conf := func(string) ([]byte, error) {
		return []byte("IP_ADDRESS=\"192.0.2.1\"\nIP_ADDRESS=\"198.51.100.7/255.255.255.255 2001:db8:7::7/128\"\n"), nil
	}
	for name, c := range map[string]struct{ ct, want string }{
		"both fields": {`"ctid":"207",` + inside + `,"configured_ip":["198.51.100.7/255.255.255.255"]`,
			"[198.51.100.7]"},
		"both fields, and none is configured":   {`"ctid":"207",` + inside + `,"configured_ip":[]`, "[]"},
		"without the field: the config file":    {`"ctid":"207",` + inside, "[198.51.100.7 2001:db8:7::7]"},
		"OpenVZ 6, which has the kernel's list": {`"ctid":207,"ip":["192.0.2.101"]`, "[192.0.2.101]"},
	} {
		l, err := parse([]byte(`[{"status":"running",`+c.ct+`}]`), "", conf)
		if err != nil {
			t.Fatal(err)
		}
		got := "[]"
		if nics := l.VMs[0].NICs; len(nics) > 0 {
			got = fmt.Sprint(nics[0].Addresses)
		}
		if got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}

func noConf(string) ([]byte, error) { return nil, nil }

// TestIncompleteListsAreErrors: a VM that can't be read must not be taken for gone.
func TestIncompleteListsAreErrors(t *testing.T) {
	whole := fixture(t, "vzlist6.json")
	for name, data := range map[string]string{
		"empty":            "",
		"cut":              string(whole[:len(whole)/2]),
		"cut at the end":   strings.TrimSpace(string(whole))[:len(strings.TrimSpace(string(whole)))-1],
		"a message":        "Unable to open /dev/vzctl: Permission denied\n",
		"an object":        `{"ctid":101,"status":"running"}`,
		"text behind":      string(whole) + "x",
		"no id":            `[{"status":"running"}]`,
		"no number":        `[{"ctid":"../x","status":"running"}]`,
		"too large":        `[{"ctid":99999999999,"status":"running"}]`,
		"no UUID":          `[{"ID":"x","Type":"CT"}]`,
		"a broken element": `[{"ctid":101,"ip":"192.0.2.1"}]`,
		"raw quotes":       `[{"ctid":101,"description":"the "good" one","status":"running"}]`,
	} {
		if l, err := parse([]byte(data), "", noConf); err == nil {
			t.Errorf("%s: the list was accepted as %v", name, show(l))
		}
	}
	if l, err := parse([]byte("[\n\n]\n"), "", noConf); err != nil || len(l.VMs) != 0 {
		t.Errorf("a node without VMs: %v, %v", show(l), err)
	}
	broken := func(string) ([]byte, error) { return nil, os.ErrPermission }
	if _, err := parse(whole, "", broken); err == nil {
		t.Error("config files that can't be read were taken for containers without interfaces")
	}
}

func TestOddPartsLeaveTheRest(t *testing.T) {
	conf := func(string) ([]byte, error) {
		return []byte(`NETIF="ifname=eth3,mac=nonsense;ifname=eth1,mac=00:18:51:00:00:01,host_ifname=a_name_that_is_too_long;ifname=venet9,host_ifname=venet0"`), nil
	}
	l, err := parse([]byte(`[{"ctid":7,"status":"thawing","ip":["192.0.2.7","host"]},{"ID":"{CCEFA40C-5C72-4E17-94C7-D68034A1C1A5}","Type":"X","State":"odd","Hardware":{"net0":{"dev":"venet0","mac":"xx","ips":"1.2.3 192.0.2.9/24"},"net1":7}}]`), "vz-", conf)
	if err != nil {
		t.Fatal(err)
	}
	want := []string{
		"vz-7 (vz-7) openvz unclear", "  - \"\" [192.0.2.7]", "  - \"veth7.3\" []", "  00:18:51:00:00:01 \"\" []", "  - \"\" []",
		"ccefa40c-5c72-4e17-94c7-d68034a1c1a5 (ccefa40c-5c72-4e17-94c7-d68034a1c1a5)  unclear", "  - \"\" [192.0.2.9]", "  - \"\" []",
	}
	got := show(l)
	if diff := cmp.Diff(want, got[:len(got)-len(l.Odd)]); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	for _, word := range []string{"thawing", "host", "NETIF: mac", "host_ifname", `Type "X"`, `State "odd"`,
		"net0: mac", "net0: ips", "net1"} {
		if !slices.ContainsFunc(l.Odd, func(o string) bool { return strings.Contains(o, word) }) {
			t.Errorf("nothing is said of %s: %q", word, l.Odd)
		}
	}
}

func TestWhatIsTooMuchIsCut(t *testing.T) {
	var ips, netif []string
	for i := range fsm.MaxVMAddresses + 10 {
		ips = append(ips, fmt.Sprintf(`"%s"`, netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)})))
	}
	for i := range fsm.MaxNICs + 10 {
		netif = append(netif, fmt.Sprintf("ifname=eth%d", i))
	}
	conf := func(string) ([]byte, error) { return []byte("NETIF=\"" + strings.Join(netif, ";") + "\""), nil }
	l, err := parse([]byte(`[{"ctid":7,"status":"running","ip":[`+strings.Join(ips, ",")+`]}]`), "", conf)
	if err != nil || len(l.VMs[0].NICs) != fsm.MaxNICs || len(l.VMs[0].NICs[0].Addresses) != fsm.MaxVMAddresses || len(l.Odd) != 2 {
		t.Errorf("%v, %q", err, l.Odd)
	}
}

// TestASharedNameIsNoStoppedContainers: a block of a stopped container must not hit a running one with the same interface name.
func TestASharedNameIsNoStoppedContainers(t *testing.T) {
	conf := func(string) ([]byte, error) { return []byte(`NETIF="ifname=eth0,host_ifname=lan"`), nil }
	l, err := parse([]byte(`[{"ctid":7,"status":"stopped"},{"ctid":8,"status":"running"},{"ctid":9,"status":"mounted"}]`), "", conf)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff([]string{"7 (7) openvz stopped", `  - "" []`, "8 (8) openvz running", `  - "lan" []`, "9 (9) openvz stopped",
		`  - "" []`}, show(l)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestConfFiles(t *testing.T) {
	dir := t.TempDir()
	if data, err := confDir(dir).read("1"); data != nil || err != nil {
		t.Errorf("no file: %q, %v", data, err)
	}
	if err := os.Mkdir(filepath.Join(dir, "2.conf"), 0o700); err != nil {
		t.Fatal(err)
	}
	if _, err := confDir(dir).read("2"); err == nil {
		t.Error("a directory was read")
	}
	if err := os.WriteFile(filepath.Join(dir, "3.conf"), make([]byte, maxConf+1), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := confDir(dir).read("3"); err == nil {
		t.Error("a large file was read")
	}
	for conf, want := range map[string]string{
		"NETIF=\"ifname=eth0\"\nNETIF='ifname=eth007'\n": "veth9.7", // the last line counts, as in the shell
		"NETIF=ifname=net\n":                             "veth9.0",
		"XNETIF=\"ifname=eth0\"\n":                       "",
	} {
		nics, _, _ := interfaces([]byte(conf), "9", true)
		if got := fmt.Sprint(nics); want != "" && (len(nics) != 1 || nics[0].Tap != want) || want == "" && len(nics) > 0 {
			t.Errorf("%q: %s", conf, got)
		}
	}
}

// TestAddressesOfInterfaces: OpenVZ 7 separates the IPv4 addresses in NETIF by colons, and the IPv6 addresses by commas.
func TestAddressesOfInterfaces(t *testing.T) {
	nics, _, odd := interfaces([]byte(
		`NETIF="ifname=eth0,host_ifname=veth1,dhcp6=no,ip=192.0.2.1/255.255.255.0:192.0.2.2/255.255.255.0,ip6=2001:db8::1/64,2001:db8::2/64;`+
			`ifname=eth1,host_ifname=veth2,ip=,ip6=2001:db8::3/64"`), "9", false)
	if got, want := fmt.Sprint(nics[0].Addresses, nics[1].Addresses, odd),
		"[192.0.2.1 192.0.2.2 2001:db8::1 2001:db8::2] [2001:db8::3] []"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}

// TestEvents: when prlctl monitor reports a change, the list is read again long before its interval has passed. Texts of customers and the
// progress of tasks do not count as changes.
func TestEvents(t *testing.T) {
	const output = `{
	"event_type": 100123,
	"vm_info": {
		"Description": "\"event_type\": \"VM_"
	}
}
{
	"event_type": "VM_STATE_CHANGED",
	"vm_info": {
		"ID": "ccefa40c-5c72-4e17-94c7-d68034a1c1a5",
		"State": "running"
	}
}
`
	hints := 0
	if err := events(strings.NewReader(output), func() { hints++ }); !errors.Is(err, io.EOF) || hints != 2 {
		t.Errorf("%d hints, %v", hints, err)
	}
	if err := events(strings.NewReader("{\n\t\"event_type\": 100403\n}\n"), func() {}); err == nil || errors.Is(err, io.EOF) {
		t.Errorf("without a connection: %v", err)
	}
}

// TestDriver reads a list, and reads it again when a config file changes.
func TestDriver(t *testing.T) {
	dir := t.TempDir()
	list := filepath.Join(dir, "list")
	put := func(path, text string) {
		t.Helper()
		if err := os.WriteFile(path+".tmp", []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Rename(path+".tmp", path); err != nil {
			t.Fatal(err)
		}
	}
	conf := filepath.Join(dir, "conf")
	if err := os.Mkdir(conf, 0o700); err != nil {
		t.Fatal(err)
	}
	put(list, string(fixture(t, "vzlist6-fields.json")))
	d, err := (&Config{Command: []string{"/bin/cat", list}, ConfDir: conf, Interval: configtype.Duration{Duration: time.Hour}}).Open(
		inventory.Node{})
	if err != nil {
		t.Fatal(err)
	}
	reports, ended := make(chan inventory.Report, 10), make(chan error)
	ctx, cancel := context.WithCancel(t.Context())
	go func() { ended <- d.Run(ctx, func(r inventory.Report) { reports <- r }) }()
	defer func() {
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	}()
	next := func(arrived ...string) inventory.Report {
		t.Helper()
		r := wait.Receive(t, "a report", reports)
		if !slices.Equal(r.Arrived, arrived) {
			t.Fatalf("arrived %v, want %v", r.Arrived, arrived)
		}
		return r
	}
	if r := next("ct-101", "ct-102"); len(r.VMs[1].NICs) != 0 {
		t.Errorf("%+v", r.VMs[1])
	}
	put(filepath.Join(conf, "102.conf"), string(fixture(t, "conf/102.conf")))
	if r := next(); len(r.VMs[1].NICs) != 2 || r.VMs[1].NICs[0].Tap != "veth102.0" {
		t.Errorf("%+v", r.VMs[1])
	}
	put(list, "[]")
	put(filepath.Join(conf, "102.conf"), "")
	if r := next(); len(r.VMs) != 0 {
		t.Errorf("%+v", r.VMs)
	}
}

func TestConfig(t *testing.T) {
	wrong := configtype.Duration{Duration: -1}
	for name, c := range map[string]Config{
		"two sources": {Command: []string{"/usr/sbin/vzlist", "-a", "-j"}, Socket: "/run/x"}, "relative": {ConfDir: "x"},
		"prefix":          {Prefix: "a b"},
		"relative events": {Socket: "/run/x", Events: "x"}, "timeout": {Timeout: wrong}, "interval": {Interval: wrong},
	} {
		if _, err := c.Open(inventory.Node{}); err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, name := range []string{"vzlist6.json", "vzlist6-fields.json", "vzlist7.json", "prlctl7.json"} {
		f.Add(fixture(f, name), []byte(`NETIF="ifname=eth0,mac=00:18:51:01:02:03;ifname=eth1,ip=192.0.2.1"`))
	}
	f.Fuzz(func(t *testing.T, data, conf []byte) {
		l, err := parse(data, "ct-", func(string) ([]byte, error) { return conf, nil })
		if err != nil {
			return
		}
		for _, v := range l.VMs {
			addresses := 0
			for _, n := range v.NICs {
				addresses += len(n.Addresses)
				if strings.HasPrefix(n.Tap, "venet") || inventory.CheckTap(n.Tap) != nil {
					t.Errorf("tap %q of %s", n.Tap, v.ID)
				}
			}
			if v.ID == "" || v.Name == "" || len(v.NICs) > fsm.MaxNICs || addresses > fsm.MaxVMAddresses {
				t.Errorf("accepted %+v", v)
			}
		}
	})
}

// TestNamesInACodePageStayDifferent reads two VMs whose names are not in UTF-8, from the lists of both tools.
func TestNamesInACodePageStayDifferent(t *testing.T) {
	const id = "11111111-1111-1111-1111-11111111111"
	for tool, list := range map[string]string{
		"vzlist": "[{\"ctid\":101,\"name\":\"\xc8\xe2\",\"status\":\"stopped\"},{\"ctid\":102,\"name\":\"\xcf\xe5\",\"status\":\"stopped\"}]",
		"prlctl": "[{\"ID\":\"" + id + "1\",\"Name\":\"\xc8\xe2\",\"Type\":\"CT\",\"State\":\"stopped\"}," +
			"{\"ID\":\"" + id + "2\",\"Name\":\"\xcf\xe5\",\"Type\":\"CT\",\"State\":\"stopped\"}]",
	} {
		l, err := parse([]byte(list), DefaultPrefix, func(string) ([]byte, error) { return nil, nil })
		if err != nil || len(l.VMs) != 2 || l.VMs[0].Name != `\xC8\xE2` || l.VMs[1].Name != `\xCF\xE5` {
			t.Errorf("%s: %+v, %v", tool, l.VMs, err)
		}
	}
}
