package test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/feature/sense"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/testutil/probe"
)

// container is a simulated container of OpenVZ 9: a namespace behind a veth of its own, which is bridged or routed.
type container struct {
	ctid   int
	routed bool
	addr   string
}

func (c container) netns() string { return fmt.Sprintf("ct%d", c.ctid) }
func (c container) end() probe.End {
	return probe.End{Netns: c.netns(), Addr: netip.MustParseAddr(c.addr)}
}
func (c container) hostIf() string  { return fmt.Sprintf("veth720000%02x", c.ctid) }
func (c container) mac() string     { return fmt.Sprintf("c4:37:72:00:00:%02x", c.ctid) }
func bridgeAddr(node string) string { return "10.90.0." + strings.TrimPrefix(node, "node-") }

// openvz has two nodes whose agents read the output of a simulated vzlist or prlctl. node-1 runs the tool, and node-2 reads it from a
// socket.
type openvz struct {
	*lab
	t    *testing.T
	tool string

	mu     sync.Mutex
	status map[string]map[int]string // by node and container; both tools use the same words
	cts    map[int]container
}

// run runs a command on this machine.
func (o *openvz) run(argv ...string) {
	o.t.Helper()
	if out, err := exec.CommandContext(context.Background(), argv[0],
		argv[1:]...).CombinedOutput(); err != nil {
		o.t.Fatalf("%v: %v\n%s", argv, err, out)
	}
}

// ip runs lines of ip commands in a namespace.
func (o *openvz) ip(ns string, lines ...string) {
	o.t.Helper()
	for _, l := range lines {
		o.run(append([]string{"ip", "-n", ns}, strings.Fields(l)...)...)
	}
}

func (o *openvz) netns(name string) {
	o.t.Helper()
	o.run("ip", "netns", "add", name)
	o.t.Cleanup(func() { _ = exec.CommandContext(context.Background(), "ip", "netns", "del", name).Run() })
	o.ip(name, "link set lo up")
}

func (o *openvz) nodeNetns(node string) string {
	return o.Prefix + "-n" + strings.TrimPrefix(node, "node-")
}

func (o *openvz) dir(node string) string {
	n, err := o.Node(node)
	if err != nil {
		o.t.Fatal(err)
	}
	return n.Dir
}

// arguments returns the arguments of the tool.
func (o *openvz) arguments() []string {
	if o.tool == "prlctl" {
		return []string{"list", "-a", "-i", "-j"}
	}
	return []string{"-a", "-j", "-o", "ctid,name,configured_ip,status"}
}

// id returns the id of a container in the fleet.
func (o *openvz) id(ctid int) string {
	if o.tool == "prlctl" {
		return fmt.Sprintf("5a2f90e1-03ab-4d59-9d3c-%012d", ctid)
	}
	return fmt.Sprintf("ct-%d", ctid)
}

// entry returns a container in the form of the tool's output.
func (o *openvz) entry(c container, status string) map[string]any {
	ips := []string{}
	if c.routed {
		ips = append(ips, c.addr, c.addr)
	}
	if o.tool == "vzlist" {
		return map[string]any{"ctid": strconv.Itoa(c.ctid), "name": "-", "configured_ip": ips, "status": status}
	}
	mac := strings.ToUpper(strings.ReplaceAll(c.mac(), ":", ""))
	device := map[string]any{"venet0": map[string]any{"dev": c.hostIf(), "enabled": true, "type": "routed", "mac": mac, "ips": c.addr + " "}}
	if !c.routed {
		device = map[string]any{"net0": map[string]any{"enabled": true, "dev": c.hostIf(), "network": "Bridged", "mac": mac}}
	}
	return map[string]any{"ID": o.id(c.ctid), "Name": strconv.Itoa(c.ctid), "Type": "CT", "State": status, "Hardware": device}
}

// say changes the status of a container in the tool's output on a node ("": there is no such container any more), and touches the file that
// action scripts touch.
func (o *openvz) say(node string, ctid int, status string) {
	o.t.Helper()
	o.mu.Lock()
	if o.status[node] == nil {
		o.status[node] = map[int]string{}
	}
	if o.status[node][ctid] = status; status == "" {
		delete(o.status[node], ctid)
	}
	list := []map[string]any{}
	for id, s := range o.status[node] {
		list = append(list, o.entry(o.cts[id], s))
	}
	o.mu.Unlock()
	text, err := json.Marshal(list)
	if err != nil {
		o.t.Fatal(err)
	}
	o.put(filepath.Join(o.dir(node), "list.json"), string(text))
	o.put(filepath.Join(o.dir(node), "look"), "")
}

func (o *openvz) put(path, text string) {
	o.t.Helper()
	if err := os.WriteFile(path+".tmp", []byte(text), 0o600); err != nil {
		o.t.Fatal(err)
	}
	if err := os.Rename(path+".tmp", path); err != nil {
		o.t.Fatal(err)
	}
}

// prepare makes the simulated tool of a node, and starts the agent with it.
func (o *openvz) prepare(node string) {
	o.t.Helper()
	dir := o.dir(node)
	if err := os.Mkdir(filepath.Join(dir, "conf"), 0o700); err != nil {
		o.t.Fatal(err)
	}
	o.put(filepath.Join(dir, "list.json"), "[]")
	var source string
	if node == "node-1" {
		program := filepath.Join(dir, o.tool)
		text := "#!/bin/sh\n[ \"$*\" = '" + strings.Join(o.arguments(), " ") + "' ] || { echo \"what is $*?\" >&2; exit 1; }\nwhile [ -e " +
			filepath.Join(dir, "slow") + " ]; do sleep 0.1; done\nexec cat " + filepath.Join(dir, "list.json") + "\n"
		if err := os.WriteFile(program, []byte(text), 0o700); err != nil {
			o.t.Fatal(err)
		}
		source = fmt.Sprintf("command = [%q, \"%s\"]", program, strings.Join(o.arguments(), `", "`))
	} else {
		socket := filepath.Join(dir, "vz.sock")
		o.serve(socket, filepath.Join(dir, "list.json"))
		source = fmt.Sprintf("socket = %q", socket)
	}
	o.reconfigure(o.t, node, "driver = \"static\"\n",
		fmt.Sprintf("driver = [\"static\", \"openvz\"]\ntrigger = %q\n[inventory.openvz]\n%s\nconf_dir = %q\ninterval = \"1h\"\n",
			filepath.Join(dir, "look"), source, filepath.Join(dir, "conf")))
}

// serve writes a file to every connection, like a service behind a socket.
func (o *openvz) serve(socket, file string) {
	o.t.Helper()
	var listen net.ListenConfig
	l, err := listen.Listen(o.t.Context(), "unix", socket)
	if err != nil {
		o.t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			text, _ := os.ReadFile(file)
			_, _ = c.Write(text)
			_ = c.Close()
		}
	}()
	o.t.Cleanup(func() { _ = l.Close(); <-ended })
}

// create makes a running container on a node.
func (o *openvz) create(node string, c container) {
	o.t.Helper()
	o.cts[c.ctid] = c
	o.netns(c.netns())
	o.ip(o.nodeNetns(node), fmt.Sprintf("link add %s type veth peer name eth0 address %s netns %s", c.hostIf(), c.mac(), c.netns()))
	if c.routed {
		o.ip(c.netns(), "link set eth0 up", "addr add "+c.addr+"/32 dev eth0", "route add default dev eth0")
	} else {
		o.ip(c.netns(), "link set eth0 up", "addr add "+c.addr+"/16 dev eth0")
	}
	o.configure(node, c)
	o.attach(node, c)
	o.say(node, c.ctid, "running")
}

// configure writes a container's config file on a node.
func (o *openvz) configure(node string, c container) {
	o.t.Helper()
	veth := fmt.Sprintf("mac=%s,host_ifname=%s", strings.ToUpper(c.mac()), c.hostIf())
	text := fmt.Sprintf("IP_ADDRESS=\"0.0.0.0\"\nNETIF=\"ifname=eth0,%s\"\n", veth)
	if c.routed {
		text = fmt.Sprintf("IP_ADDRESS=\"%s \"\nNETIF=\"ifname=venet0,%s,type=routed\"\n", c.addr, veth)
	}
	o.put(filepath.Join(o.dir(node), "conf", fmt.Sprintf("%d.conf", c.ctid)), text)
}

// attach connects a container's interface on its node. For a routed container, it also sets the routes to it on all nodes.
func (o *openvz) attach(node string, c container) {
	o.t.Helper()
	if !c.routed {
		o.ip(o.nodeNetns(node), fmt.Sprintf("link set %s addrgenmode none", c.hostIf()), fmt.Sprintf("link set %s master br0 up", c.hostIf()))
		return
	}
	o.ip(o.nodeNetns(node), fmt.Sprintf("link set %s up", c.hostIf()), fmt.Sprintf("route replace %s/32 dev %s", c.addr, c.hostIf()))
	o.run("ip", "netns", "exec", o.nodeNetns(node), "sh", "-c", "echo 1 > /proc/sys/net/ipv4/conf/"+c.hostIf()+"/proxy_arp")
	for _, other := range []string{o.Prefix + "-n0", o.Prefix + "-n1", o.Prefix + "-n2"} {
		if other != o.nodeNetns(node) {
			o.ip(other, fmt.Sprintf("route replace %s/32 via %s", c.addr, bridgeAddr(node)))
		}
	}
}

// migrate moves a blocked container as vzmigrate does. First its config file and its disk move. Then the container is frozen at the source,
// runs at the destination, and is gone at the source. migrate returns how long it took until the registry had the new node.
func (o *openvz) migrate(c container, from, to string) time.Duration {
	o.t.Helper()
	o.configure(to, c)
	o.say(to, c.ctid, "mounted")
	o.Eventually(o.t, "the destination knows the container before it arrives", func() error {
		if !strings.Contains(o.Ruleset(o.t, to), c.hostIf()) {
			return errors.New("its interface is not in the rules")
		}
		return nil
	})
	o.say(from, c.ctid, "suspended")
	o.ip(o.nodeNetns(from), fmt.Sprintf("link set %s netns %s", c.hostIf(), o.nodeNetns(to)))
	o.attach(to, c)
	start := time.Now()
	o.say(to, c.ctid, "running")
	o.AwaitOn(o.t, o.id(c.ctid), to) // the trigger file causes this, because the agent runs the tool only once an hour by itself
	took := time.Since(start)
	o.say(from, c.ctid, "")
	return took
}

// counted returns an error unless the traffic of a container is known in both directions.
func (o *openvz) counted(ctx context.Context, c container) error {
	var out sense.Traffic
	err := o.Call(ctx, "node-2", "GET", "/v1/traffic?vm="+o.id(c.ctid), nil, &out)
	if err == nil && (len(out.VMs) != 1 || out.VMs[0].In.Packets == 0 || out.VMs[0].Out.Packets == 0 || len(out.Uncounted) > 0) {
		err = fmt.Errorf("%+v", out)
	}
	return err
}

// restartSlowly restarts a node's agent while the tool takes long. No block may end before the tool has answered.
func (o *openvz) restartSlowly(node string) {
	o.t.Helper()
	slow := filepath.Join(o.dir(node), "slow")
	o.put(slow, "")
	o.kill(o.t, node)
	o.start(o.t, node)
	rest(1500 * time.Millisecond) // time for packets to pass if a block ended too early
	if err := os.Remove(slow); err != nil {
		o.t.Fatal(err)
	}
}

// TestSlowContainersOfOpenVZ blocks a bridged and a routed container, which then change their addresses. It migrates both. Another routed
// container loses no packet.
func TestSlowContainersOfOpenVZ(t *testing.T) {
	t.Parallel()
	for _, tool := range []string{"vzlist", "prlctl"} {
		t.Run(tool, func(t *testing.T) { testContainers(t, tool) })
	}
}

func testContainers(t *testing.T, tool string) {
	o := &openvz{
		lab: newLab(t, fleet.Options{Nodes: 2, GuestsPerNode: -1}), t: t, tool: tool,
		status: map[string]map[int]string{}, cts: map[int]container{},
	}
	for _, n := range []string{"node-1", "node-2"} {
		o.prepare(n)
	}
	bridged := container{101, false, "10.90.200.101"}
	routed, other := container{102, true, "10.91.9.102"}, container{103, true, "10.91.9.103"}
	for _, c := range []container{bridged, routed, other} {
		o.create("node-1", c)
	}
	for _, c := range []container{bridged, routed, other} {
		o.AwaitOn(t, o.id(c.ctid), "node-1")
	}
	for _, c := range []container{bridged, routed} {
		vm, err := o.Clients["node-2"].VM(t.Context(), o.id(c.ctid))
		if err != nil || vm.Kind != "openvz" || vm.Name == "-" || len(vm.NICs) != 1 || vm.NICs[0].Tap != c.hostIf() {
			t.Errorf("%+v, %v", vm, err)
		}
	}

	outside, _ := o.Ends(t, fleet.Outside)
	f := o.Flows(t)
	var victims, unblocked []*probe.Flow
	for _, c := range []container{bridged, routed} {
		victims = append(victims, f.One(c.netns(), "outside", c.end(), outside), f.One("outside", c.netns(), outside, c.end()))
	}
	unblocked = append(unblocked, f.One("ct103", "outside", other.end(), outside), f.One("outside", "ct103", outside, other.end()))
	victims = append(victims, f.One("ct102", "ct103", routed.end(), other.end()))
	f.Passing(slices.Concat(victims, unblocked))

	for _, c := range []container{bridged, routed, other} {
		o.Eventually(t, "the container is counted", func() error { return o.counted(t.Context(), c) })
	}

	b1, _ := o.Block(t, "node-2", client.Target{VM: o.id(101)})
	b2, since := o.Block(t, "node-2", client.Target{VM: o.id(102)})
	o.ip(bridged.netns(), "link set eth0 address 02:00:00:00:00:99", "addr add 10.90.200.199/16 dev eth0")
	o.ip(routed.netns(), "addr add 10.90.200.198/32 dev eth0")
	for c, addr := range map[container]string{bridged: "10.90.200.199", routed: "10.90.200.198"} {
		c.addr = addr
		victims = append(victims, f.One(c.netns()+" as another", "outside", c.end(), outside))
	}
	f.Try(victims)
	o.restartSlowly("node-1")
	for _, c := range []container{bridged, routed} {
		t.Logf("container %d has migrated; the registry had its new node after %v", c.ctid, o.migrate(c, "node-1", "node-2"))
	}
	f.Silent(victims, since)
	o.Lift(t, "node-1", b1.ID)
	o.Lift(t, "node-1", b2.ID)
	f.Passing(victims)
	f.Lossless(unblocked)
}
