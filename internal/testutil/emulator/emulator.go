// Package emulator runs programs of this machine on Debian's cloud kernel, in a VM that QEMU emulates. It needs no privileges. The VM has
// no disk, and no network that leads out of it.
package emulator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"

	"al.essio.dev/pkg/shellescape"

	"github.com/palisade/palisade/deploy/fleet/cloudkernel"
)

// initScript is the first program of the VM. The kernel loads most modules by itself once it finds modprobe. Container runtimes call
// pivot_root, which does not work in the root file system of an initrd. So everything else runs in a second mount of it.
const initScript = `#!/bin/busybox sh
/bin/busybox mkdir -p /proc /sys /tmp /run /dev /sbin /again
/bin/busybox --install -s /bin 2>/dev/null # beside programs with the same name
/bin/busybox ln -s /bin/busybox /sbin/modprobe
export PATH=/bin HOME=/tmp PALISADE_IN_DEBIAN=1
mount --bind / /again
cd /again
mount --move . /
exec chroot . /main.sh
`

const mainScript = `#!/bin/busybox sh
mount -t proc none /proc
mount -t sysfs none /sys
mount -t devtmpfs none /dev
mount -t cgroup2 none /sys/fs/cgroup
for m in %s; do modprobe $m; done
ip link set lo up
%s
poweroff -f
`

// packScript makes the initrd, with programs, their libraries and kernel modules. Its arguments are pairs of a source and a path in the VM.
const packScript = `set -e
mkdir -p bin etc
cp /etc/protocols etc/ # for the names that nft shows
cp $(command -v busybox) bin/
for program in ip nft nsenter sysctl $PROGRAMS; do
	path=$(PATH=$PATH:/usr/sbin:/sbin command -v $program) || { echo "the program $program is missing"; exit 1; }
	cp -L $path bin/
	ldd $path | grep -o '/[^ ]*' | xargs -I{} install -D {} .{}
done
while [ $# != 0 ]; do
	if [ -d "$1" ]; then mkdir -p ".$2" && cp -r "$1/." ".$2"; else install -D "$1" ".$2"; fi
	shift 2
done
mkdir -p .$MODULES/kernel
cp "$TREE$MODULES"/modules.* .$MODULES/
cd "$TREE$MODULES/kernel"
cp -r --parents net lib crypto arch/x86/crypto "$OLDPWD/.$MODULES/kernel/"
cd "$OLDPWD"
find . | cpio -o -H newc -R 0:0 --quiet -F ../initrd`

// Machine describes a VM.
type Machine struct {
	Kernel    cloudkernel.Tree
	Options   string            // for the kernel's command line
	Modules   []string          // that the kernel does not load by itself
	Programs  []string          // names or paths, besides busybox, ip, nft, nsenter and sysctl
	Files     map[string]string // files and directories of this machine, by their paths in the VM; all paths are absolute
	Script    string            // for busybox's shell; the VM is powered off after it
	Cores     int               // default 1
	MemoryMiB int               // default 1536
}

// Command packs the VM into the empty directory dir, and returns the command that runs it. Its output is the VM's console.
func (m Machine) Command(ctx context.Context, dir string) (*exec.Cmd, error) {
	if err := m.pack(ctx, filepath.Join(dir, "root")); err != nil {
		return nil, fmt.Errorf("pack the emulated VM: %w", err)
	}
	options := "console=ttyS0 panic=-1 quiet " + m.Options
	return exec.CommandContext(ctx, "qemu-system-x86_64", "-accel", "tcg", "-cpu", "qemu64", "-nic", "none", "-nographic", "-no-reboot",
		"-smp", strconv.Itoa(cmp.Or(m.Cores, 1)), "-m", strconv.Itoa(cmp.Or(m.MemoryMiB, 1536)),
		"-kernel", m.Kernel.Image(), "-initrd", filepath.Join(dir, "initrd"), "-append", options), nil
}

func (m Machine) pack(ctx context.Context, root string) error {
	onDemand := []string{"veth", "tun", "wireguard", "loop", "macvlan", "macvtap", "vxlan", "vrf", "overlay"}
	modules, err := m.Kernel.ModuleFiles(ctx, append(onDemand, m.Modules...)...)
	if err != nil {
		return err
	}
	err = errors.Join(os.Mkdir(root, 0o755), os.WriteFile(root+"/init", []byte(initScript), 0o700),
		os.WriteFile(root+"/main.sh", fmt.Appendf(nil, mainScript, strings.Join(m.Modules, " "), m.Script), 0o700))
	if err != nil {
		return err
	}
	pack := exec.CommandContext(ctx, "sh", "-c", packScript, "pack")
	for _, path := range modules {
		pack.Args = append(pack.Args, path, strings.TrimPrefix(path, string(m.Kernel)))
	}
	for path, source := range m.Files {
		pack.Args = append(pack.Args, source, path)
	}
	pack.Dir = root
	pack.Env = append(os.Environ(), "PROGRAMS="+strings.Join(m.Programs, " "), "TREE="+string(m.Kernel),
		"MODULES=/lib/modules/"+m.Kernel.Release())
	if out, err := pack.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

// Passed is on the console of a machine from ForTests if its tests have passed.
const Passed = "the tests have passed"

// ForTests returns a machine that runs a test program, with the testdata of the current directory.
func ForTests(program string, args ...string) (Machine, error) {
	program, errProgram := filepath.Abs(program)
	testdata, errData := filepath.Abs("testdata")
	m := Machine{Files: map[string]string{"/test/test": program}, Script: "cd /test; echo; /test/test"}
	if _, err := os.Stat(testdata); err == nil {
		m.Files["/test/testdata"] = testdata
	}
	for _, arg := range args {
		m.Script += " " + shellescape.Quote(arg)
	}
	m.Script += " && echo " + Passed
	return m, errors.Join(errProgram, errData)
}
