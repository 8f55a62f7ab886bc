package matrix_test

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/nstest"
	"github.com/palisade/palisade/internal/testutil/openvswitch"
)

// kernelSwitchFile has the table's column for the kernel datapath, so that TestEveryCell can write the table without a virtual machine.
const kernelSwitchFile = "testdata/kernel-datapath.txt"

// TestReleaseDebiansKernel measures Open vSwitch's kernel datapath, which the kernels of many test machines lack.
//
//test:norace it runs under emulation
func TestReleaseDebiansKernel(t *testing.T) {
	if nstest.InDebian() {
		// Open vSwitch 3.1 counts no CPUs in the first 10 s after a boot, and then passes no packet. The VM's clock skips this pause.
		time.Sleep(10 * time.Second)
		t.Run("restrictions", func(t *testing.T) { restrictDevices(t, fsm.NetworkMacvtap, fsm.NetworkOpenVSwitch) })
		t.Run("blocks", walkKernelSwitch)
		return
	}
	out := nstest.Debian{
		Modules:  []string{"veth", "tun", "macvtap", "br_netfilter", "nf_tables", "openvswitch"},
		Programs: []string{"ovsdb-tool", "ovsdb-server", "ovs-vswitchd", "ovs-vsctl", "unshare"},
		Files:    []string{openvswitch.Schema},
		OwnClock: true,
	}.Run(t, "^"+t.Name()+"$")
	if t.Failed() {
		return
	}
	var column strings.Builder
	for _, line := range regexp.MustCompile(`measured: ([^\r\n]+)`).FindAllStringSubmatch(out, -1) {
		column.WriteString(line[1] + "\n")
	}
	if os.Getenv("UPDATE_GOLDEN") != "" {
		if err := os.WriteFile(kernelSwitchFile, []byte(column.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if saved, err := os.ReadFile(kernelSwitchFile); err != nil || string(saved) != column.String() {
		t.Errorf("%s differs from what was measured (%v); UPDATE_GOLDEN=1 writes it:\n%s", kernelSwitchFile, err, &column)
	}
}

// walkKernelSwitch is TestEveryCell for the kernel datapath. It logs the column of the table.
func walkKernelSwitch(t *testing.T) {
	b := newEmptyBed(t)
	b.switches(kernelSwitchName, "system")
	b.last = cell{topology: b.topologies[0], role: far, out: true, kind: kinds()[0]}
	b.open()
	f, table := newFleet(t, b), newTable()
	e := environment{tracked: true} // the switch turns connection tracking on by itself
	b.set(e)
	list, _ := cells(b.topologies, e, kinds())
	tell(t, e.String(), block{}, b.walk(block{}, list))
	for _, by := range []by{byVM, byAddress, byPrefix, byList, byListPrefix} {
		h := block{by: by, kind: fsm.Drop, direction: fsm.Both}
		blocks := f.block(h, b.topologies, f.nodes)
		results := b.walk(h, list)
		tell(t, fmt.Sprint(e, ", ", h), h, results)
		table.add(h, results)
		f.lift(blocks)
	}
	walkNewOnly(t, b, f, e)
	for _, k := range kinds() {
		t.Logf("measured: %s: %s", k.name, table.cell(kernelSwitchName, k.name))
	}
}

// kernelSwitchCells returns the saved cell for each kind of packet.
func kernelSwitchCells(t *testing.T) (cells []string) {
	t.Helper()
	saved, err := os.ReadFile(kernelSwitchFile)
	if err != nil {
		t.Fatal(err)
	}
	for _, k := range kinds() {
		_, rest, found := strings.Cut("\n"+string(saved), "\n"+k.name+": ")
		if !found {
			t.Fatalf("%s lacks %q; run TestReleaseDebiansKernel with UPDATE_GOLDEN=1", kernelSwitchFile, k.name)
		}
		cell, _, _ := strings.Cut(rest, "\n")
		cells = append(cells, cell)
	}
	return cells
}

// awaitUpcalls waits until both switches have passed on the frames for which their kernels had no flow yet. A frame from a new MAC address
// has no flow either, so it queues behind them.
func (b *bed) awaitUpcalls(p *topology) {
	b.t.Helper()
	for _, way := range [][2]*end{{p.free, p.others[far]}, {p.others[far], p.free}} {
		from, to := way[0], way[1]
		b.deliver(to.packets, func() uint32 {
			b.turns++
			marker, source := 3<<30|b.turns, mac{2, 0, 0, byte(b.turns >> 16), byte(b.turns >> 8), byte(b.turns)}
			if _, err := unix.Write(from.send, b.last.kind.build(letter{from, to, token(marker)})[0].frame(source, to.mac)); err != nil {
				b.t.Fatal(err)
			}
			return marker
		})
	}
}
