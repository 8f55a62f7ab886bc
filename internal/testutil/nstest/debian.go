package nstest

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/palisade/palisade/internal/cloudkernel"
	"github.com/palisade/palisade/internal/testutil/testenv"
)

// debianInit is the first program of the virtual machine. The kernel loads most modules by itself once it finds modprobe. Container
// runtimes call pivot_root, which does not work in the root file system of an initrd. So the tests run in a second mount of it.
const debianInit = `#!/bin/busybox sh
/bin/busybox mkdir -p /proc /sys /tmp /run /dev /sbin /again
/bin/busybox --install -s /bin 2>/dev/null # beside programs with the same name
/bin/busybox ln -s /bin/busybox /sbin/modprobe
export PATH=/bin HOME=/tmp PALISADE_IN_DEBIAN=1
mount --bind / /again
cd /again
mount --move . /
exec chroot . /tests
`

const debianTests = `#!/bin/busybox sh
mount -t proc none /proc
mount -t sysfs none /sys
mount -t devtmpfs none /dev
mount -t cgroup2 none /sys/fs/cgroup
for m in %s; do modprobe $m; done
ip link set lo up
cd /test
/test/test -test.v -test.failfast -test.run '%s' && echo the tests have passed
poweroff -f
`

// debianPack makes the initrd of the virtual machine. It contains the test binary, programs with their libraries, and kernel modules.
const debianPack = `set -e
mkdir -p bin etc test
cp /etc/protocols etc/ # for the names that nft shows
cp $(command -v busybox) bin/
cp -L "$BINARY" test/test
if [ -d "$PACKAGE/testdata" ]; then cp -r "$PACKAGE/testdata" test/; fi
for program in ip nft nsenter sysctl $PROGRAMS; do
	path=$(PATH=$PATH:/usr/sbin:/sbin command -v $program)
	cp -L $path bin/
	ldd $path | grep -o '/[^ ]*' | xargs -I{} install -D {} .{}
done
for file in $FILES; do install -D $file .$file; done
mkdir -p .$MODULES/kernel
cp $MODULES/modules.* .$MODULES/
cd $MODULES/kernel
cp -r --parents net lib crypto arch/x86/crypto "$OLDPWD/.$MODULES/kernel/"
cd "$OLDPWD"
find . | cpio -o -H newc --quiet -F "$IMAGE"`

// Debian is a virtual machine with the cloud kernel of this machine's Debian release, and cgroup version 2.
type Debian struct {
	Modules  []string // that the kernel does not load by itself
	Programs []string // names or paths, besides busybox, ip, nft, nsenter and sysctl
	Files    []string // absolute paths of files that the programs need
	// OwnClock advances the VM's clock by a nanosecond for each instruction that it runs, and skips the time in which it is idle. So
	// programs with time limits do not notice that emulation is slow, or that this machine is busy.
	OwnClock bool
	// Cards gives the VM the virtio cards eth0 and eth1, which are connected only to each other. Like physical cards, and unlike veths, they
	// have no link kind.
	Cards bool
}

// InDebian reports whether this program runs in the virtual machine.
func InDebian() bool { return os.Getenv("PALISADE_IN_DEBIAN") != "" }

// Run runs tests of the calling package in the virtual machine, and returns their output. Emulation is slow: a start takes half a minute.
func (d Debian) Run(t *testing.T, tests string) string {
	t.Helper()
	testenv.Take(t, testenv.Kernel)
	testenv.NeedPrograms(t, append([]string{"qemu-system-x86_64", "busybox", "cpio", "modprobe", "nft"}, d.Programs...)...)
	if cloudkernel.Image() == "" {
		testenv.Skip(t, "needs the Debian package linux-image-cloud-amd64")
	}
	here, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	if d.Cards {
		d.Modules = append([]string{"virtio_pci", "virtio_net"}, d.Modules...)
	}
	onDemand := []string{"veth", "tun", "wireguard", "loop", "macvlan", "macvtap", "vxlan", "vrf", "overlay"}
	moduleFiles, err := cloudkernel.ModuleFiles(t.Context(), append(onDemand, d.Modules...)...)
	if err != nil {
		t.Fatal(err)
	}
	root, image := t.TempDir(), filepath.Join(t.TempDir(), "initrd")
	for name, script := range map[string]string{"init": debianInit, "tests": fmt.Sprintf(debianTests, strings.Join(d.Modules, " "), tests)} {
		if err := os.WriteFile(filepath.Join(root, name), []byte(script), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	pack := exec.CommandContext(t.Context(), "sh", "-c", debianPack)
	pack.Dir = root
	pack.Env = append(os.Environ(), "BINARY="+os.Args[0], "PACKAGE="+here, "IMAGE="+image, "PROGRAMS="+strings.Join(d.Programs, " "),
		"FILES="+strings.Join(append(moduleFiles, d.Files...), " "), "MODULES=/lib/modules/"+cloudkernel.Release())
	if out, err := pack.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	args := []string{
		"-accel", "tcg", "-cpu", "qemu64", "-smp", "1", "-m", "1536",
		"-kernel", cloudkernel.Image(), "-initrd", image, "-append", "console=ttyS0 panic=-1 quiet", "-nographic", "-no-reboot",
	}
	if d.Cards {
		for _, id := range []string{"card0", "card1"} {
			args = append(args, "-netdev", "hubport,hubid=0,id="+id, "-device", "virtio-net-pci,romfile=,netdev="+id)
		}
	}
	if d.OwnClock {
		args = append(args, "-icount", "shift=0,sleep=off", "-rtc", "clock=vm")
	}
	out, err := exec.CommandContext(t.Context(), "qemu-system-x86_64", args...).CombinedOutput()
	if err != nil || !strings.Contains(string(out), "the tests have passed") {
		t.Errorf("%v\n%s", err, out)
	}
	return string(out)
}
