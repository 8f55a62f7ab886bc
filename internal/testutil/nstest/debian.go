package nstest

import (
	"os"
	"strings"
	"testing"

	"github.com/palisade/palisade/deploy/fleet/cloudkernel"
	"github.com/palisade/palisade/internal/testutil/emulator"
	"github.com/palisade/palisade/internal/testutil/testenv"
)

// Debian is a virtual machine with the cloud kernel of this machine's Debian release, and cgroup version 2.
type Debian struct {
	Modules  []string // that the kernel does not load by itself
	Programs []string // names or paths, besides busybox, ip, nft, nsenter and sysctl
	Files    []string // absolute paths of files that the programs need
	// OwnClock advances the VM's clock by a nanosecond for each instruction that it runs, and skips the time in which it is idle. So
	// programs with time limits do not notice that emulation is slow, or that this machine is busy.
	OwnClock bool
	// NICs gives the VM the virtio NICs eth0 and eth1, which are connected only to each other. Like physical NICs, and unlike veths, they
	// have no link kind.
	NICs bool
}

// InDebian reports whether this program runs in the virtual machine.
func InDebian() bool { return os.Getenv("PALISADE_IN_DEBIAN") != "" }

// Run runs tests of the calling package in the virtual machine, and returns their output. Emulation is slow: a start takes half a minute.
func (d Debian) Run(t *testing.T, tests string) string {
	t.Helper()
	testenv.Take(t, testenv.Kernel)
	testenv.NeedPrograms(t, append([]string{"qemu-system-x86_64", "busybox", "cpio", "modprobe", "nft"}, d.Programs...)...)
	if cloudkernel.Installed.Image() == "" {
		testenv.Skip(t, "needs the Debian package linux-image-cloud-amd64")
	}
	m, err := emulator.ForTests(os.Args[0], "-test.v", "-test.failfast", "-test.run="+tests)
	if err != nil {
		t.Fatal(err)
	}
	m.Modules, m.Programs = d.Modules, d.Programs
	for _, file := range d.Files {
		m.Files[file] = file
	}
	var args []string
	if d.NICs {
		m.Modules = append([]string{"virtio_pci", "virtio_net"}, d.Modules...)
		for _, id := range []string{"card0", "card1"} {
			args = append(args, "-netdev", "hubport,hubid=0,id="+id, "-device", "virtio-net-pci,romfile=,netdev="+id)
		}
	}
	if d.OwnClock {
		args = append(args, "-icount", "shift=0,sleep=off", "-rtc", "clock=vm")
	}
	qemu, err := m.Command(t.Context(), t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	qemu.Args = append(qemu.Args, args...)
	out, err := qemu.CombinedOutput()
	if err != nil || !strings.Contains(string(out), emulator.Passed) {
		t.Errorf("%v\n%s", err, out)
	}
	return string(out)
}
