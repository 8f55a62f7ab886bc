package fleet

import (
	"bytes"
	"context"
	"debug/elf"
	_ "embed"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/deploy/fleet/cloudkernel"
)

// guestInit is the first process of a QEMU guest.
//
//go:embed guest-init.sh
var guestInit []byte

// CloudKernel returns the path of the newest kernel of the package linux-image-cloud-amd64, "" if there is none.
func CloudKernel() string { return cloudkernel.Installed.Image() }

// libvirtFiles writes the files of a node's own libvirt. It returns the commands to run in the node's mount namespace.
func libvirtFiles(n Node, o Options) ([]string, error) {
	etc := n.libvirtConfigDir()
	if err := os.CopyFS(etc, os.DirFS("/etc/libvirt")); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, fmt.Errorf("copy /etc/libvirt: %w", err)
	}
	// The node must not start the machine's own virtual networks.
	for _, sub := range []string{"qemu/networks/autostart", "qemu/autostart", "storage/autostart", "secrets", "hooks"} {
		if err := os.RemoveAll(filepath.Join(etc, sub)); err != nil {
			return nil, err
		}
	}
	i := strings.TrimPrefix(n.Name, "node-")
	files := map[string]string{
		// The port needs no authentication, because only the fleet is in its network.
		"etc-libvirt/libvirtd.conf": fmt.Sprintf(
			"listen_tls = 0\nlisten_tcp = 1\nlisten_addr = %q\ntcp_port = \"16509\"\nauth_tcp = \"none\"\nauth_unix_rw = \"none\"\nunix_sock_rw_perms = \"0700\"\nhost_uuid = \"%08s-1111-2222-3333-444444444444\"\n", n.Addresses[0], i),
		"etc-libvirt/qemu.conf": fmt.Sprintf(
			"user = \"root\"\ngroup = \"root\"\nsecurity_driver = \"none\"\ncgroup_controllers = []\nnamespaces = []\nmigration_host = %q\n",
			n.Addresses[0]),
	}
	hosts, err := os.ReadFile("/etc/hosts")
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	text := bytes.NewBuffer(append(hosts, '\n'))
	for j := 1; j <= o.Nodes; j++ {
		fmt.Fprintf(text, "%s %s\n", subnet(o.Subnet).segment(o.segment(j)).node(j)[0], nodeName(j))
	}
	files["hosts"] = text.String()
	for name, content := range files {
		if err := writeFile(filepath.Join(n.Dir, name), []byte(content)); err != nil {
			return nil, err
		}
	}
	// This hook does the same as that of the Debian package, but calls this node's agent.
	hook := fmt.Sprintf("#!/bin/sh\nexec %s hook libvirt --config %s \"$@\"\n", o.Binary, n.configFile())
	if err := os.MkdirAll(filepath.Dir(n.hookFile()), 0o755); err != nil {
		return nil, err
	}
	if err := os.WriteFile(n.hookFile(), []byte(hook), 0o755); err != nil {
		return nil, err
	}
	lines := []string{"mkdir -p /run/libvirt", "mount --bind " + etc + " /etc/libvirt", "mount --bind " +
		filepath.Join(n.Dir, "hosts") + " /etc/hosts"}
	for _, d := range []string{"lib", "log", "cache"} {
		own := filepath.Join(n.Dir, d+"-libvirt")
		if err := os.MkdirAll(own, 0o755); err != nil {
			return nil, err
		}
		lines = append(lines, fmt.Sprintf("mkdir -p /var/%s/libvirt", d), fmt.Sprintf("mount --bind %s /var/%s/libvirt", own, d))
	}
	return lines, nil
}

// libvirtConfigDir returns the directory that the node sees as /etc/libvirt.
func (n Node) libvirtConfigDir() string { return filepath.Join(n.Dir, "etc-libvirt") }

func (n Node) hookFile() string {
	return filepath.Join(n.libvirtConfigDir(), "hooks", "qemu.d", "palisade")
}

// EnableHooks enables or disables Palisade's libvirt hook on all nodes. Disable it to migrate a guest to a node whose agent is down,
// which the hook would refuse.
func (f *Fleet) EnableHooks(enabled bool) error {
	mode := fs.FileMode(0o644) // libvirt skips a hook that is not executable
	if enabled {
		mode = 0o755
	}
	for _, n := range f.Nodes() {
		if err := os.Chmod(n.hookFile(), mode); err != nil {
			return err
		}
	}
	return nil
}

// startQEMU starts a libvirtd on every node, and the guests.
func (f *Fleet) startQEMU(ctx context.Context, plan state) error {
	f.progress("making the guests' image from the cloud kernel and busybox")
	if err := f.image(ctx); err != nil {
		return fmt.Errorf("image of the VMs: %w", err)
	}
	f.progress("starting a libvirtd on every node")
	for _, n := range f.Nodes() {
		if _, err := tool(ctx, "", n.enter("virtlogd", "-d")...); err != nil {
			return err
		}
		if err := f.StartLibvirtd(ctx, n.Name); err != nil {
			return err
		}
	}
	f.progress(fmt.Sprintf("booting %d QEMU guests (without hardware acceleration: this takes a while)", len(plan.VMs)))
	for _, g := range plan.VMs {
		if g.Netns == "" {
			if err := f.addQEMU(ctx, g); err != nil {
				return fmt.Errorf("VM %s: %w", g.Name, err)
			}
		}
	}
	for _, g := range plan.VMs {
		if err := f.answers(ctx, g, 3*time.Minute); err != nil {
			return err
		}
		f.progress(g.Name + " answers")
	}
	return nil
}

// KillLibvirtd kills the libvirtd of a node, without time to clean up. The node's guests keep running.
func (f *Fleet) KillLibvirtd(ctx context.Context, node string) error {
	n, err := f.Node(node)
	if err != nil {
		return err
	}
	if err := n.Libvirtd.signal(syscall.SIGKILL); err != nil {
		return fmt.Errorf("libvirtd of %s: %w", node, err)
	}
	return f.await(ctx, n.Libvirtd, 30*time.Second)
}

// StartLibvirtd starts the libvirtd of a node and returns when it answers. It is an error if the daemon runs already.
func (f *Fleet) StartLibvirtd(ctx context.Context, node string) error {
	n, err := f.Node(node)
	if err != nil {
		return err
	}
	if n.Libvirtd.Alive() {
		return fmt.Errorf("the libvirtd of %s runs already (process %d)", node, n.Libvirtd.PID)
	}
	logPath := filepath.Join(n.Dir, "libvirtd.log")
	p, err := f.launch(n.enter("libvirtd", "--listen"), nil, logPath)
	if err != nil {
		return err
	}
	if err := f.update(func(s *state) { s.node(node).Libvirtd = p }); err != nil {
		return err
	}
	return Until(ctx, 30*time.Second, 50*time.Millisecond, func() error {
		_, err := f.virsh(ctx, n, "list")
		if err != nil && !p.Alive() {
			return permanent{fmt.Errorf("libvirtd of %s ended: %s", node, tail(logPath, 5))}
		}
		return err
	})
}

// virsh runs a command of libvirt's client on a node.
func (f *Fleet) virsh(ctx context.Context, n Node, args ...string) ([]byte, error) {
	return tool(ctx, "", n.enter(append([]string{"virsh", "-q", "-c", "qemu:///system"}, args...)...)...)
}

// image packs the initrd of the guests: busybox, palisade, the kernel modules and the init script. So guests need no disk and no download.
func (f *Fleet) image(ctx context.Context) error {
	root := filepath.Join(f.dir, guestsDir, "initrd.d")
	for _, d := range []string{"bin", "proc", "sys", "dev", "mod"} {
		if err := os.MkdirAll(filepath.Join(root, d), 0o755); err != nil {
			return err
		}
	}
	binary := f.snapshot().Binary
	from := map[string]string{"/bin/busybox": "bin/busybox", binary: "bin/palisade"}
	libraries, err := libraries(ctx, binary)
	if err != nil {
		return err
	}
	for _, l := range libraries {
		from[l] = l
	}
	modules, err := cloudkernel.Installed.ModuleFiles(ctx, "virtio_pci", "virtio_net")
	if err != nil {
		return err
	}
	for i, path := range modules { // the guest loads them in the order of their names
		from[path] = fmt.Sprintf("mod/%02d-%s", i, filepath.Base(path))
	}
	for path, name := range from {
		b, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		to := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(to, b, 0o755); err != nil {
			return err
		}
	}
	if err := os.WriteFile(filepath.Join(root, "init"), guestInit, 0o755); err != nil {
		return err
	}
	_, err = tool(ctx, "", "sh", "-c", fmt.Sprintf("cd %s && find . | cpio -o -H newc --quiet | gzip -1 > %s", root, f.initrd()))
	return err
}

// libraries returns the libraries with which a program is linked. The released palisade is static and has none, but the binary of a test
// may have some.
func libraries(ctx context.Context, program string) ([]string, error) {
	file, err := elf.Open(program)
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }()
	if file.Section(".interp") == nil {
		return nil, nil
	}
	out, err := tool(ctx, "", "ldd", program)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(strings.Fields(string(out)), func(w string) bool { return !strings.HasPrefix(w, "/") }), nil
}

func (f *Fleet) initrd() string { return filepath.Join(f.dir, guestsDir, "initrd.gz") }

// unalignedMemory gives a guest 8 KiB more than its 320 MiB; libvirt itself would round that to a whole MiB. Without hardware
// acceleration, QEMU before 9.0 misses writes during a live migration if the size of the memory is a multiple of 256 KiB. A migration that
// takes several rounds, as on a busy machine, then often crashes the guest.
const unalignedMemory = `<commandline xmlns='http://libvirt.org/schemas/domain/qemu/1.0'>
    <arg value='-object'/><arg value='memory-backend-ram,id=unaligned,size=327688k'/>
    <arg value='-machine'/><arg value='memory-backend=unaligned'/><arg value='-m'/><arg value='327688k'/></commandline>`

func (f *Fleet) addQEMU(ctx context.Context, g Guest) error {
	n, err := f.Node(g.Node)
	if err != nil {
		return err
	}
	gateway := f.snapshot().Subnet.segment(g.Segment).gateway()
	xml := fmt.Sprintf(`<domain type='qemu'>
  <name>%s</name><uuid>%s</uuid>
  <memory unit='MiB'>320</memory><vcpu>1</vcpu>
  <os><type arch='x86_64' machine='pc'>hvm</type><kernel>%s</kernel><initrd>%s</initrd>
    <cmdline>console=ttyS0 quiet vmname=%s vmip4=%s/16 vmip6=%s/64 vmgw4=%s vmgw6=%s</cmdline></os>
  <cpu mode='custom'><model>qemu64</model></cpu><features><acpi/></features>
  <devices><emulator>/usr/bin/qemu-system-x86_64</emulator>
    <interface type='bridge'><mac address='%s'/><source bridge='br0'/><model type='virtio'/></interface>
    <serial type='pty'/><memballoon model='none'/></devices>
  %s
</domain>
`, g.Name, g.VM, CloudKernel(), f.initrd(), g.Name, g.Addresses[0], g.Addresses[1], gateway[0], gateway[1], g.MAC, unalignedMemory)
	path := filepath.Join(n.Dir, g.Name+".xml")
	if err := writeFile(path, []byte(xml)); err != nil {
		return err
	}
	if _, err := f.virsh(ctx, n, "create", path); err != nil {
		return err
	}
	return f.update(func(s *state) { s.VMs = append(s.VMs, g) })
}

// answers waits until a guest answers at all of its addresses.
func (f *Fleet) answers(ctx context.Context, g Guest, limit time.Duration) error {
	for _, a := range g.Addresses {
		err := Until(ctx, limit, 100*time.Millisecond, func() error {
			return accepts(ctx, f.snapshot().outside(), net.JoinHostPort(a, "7"))
		})
		if err != nil {
			return fmt.Errorf("%s does not answer: %w", g.Name, err)
		}
	}
	return nil
}

// declare declares the addresses of a QEMU guest to the fleet, because libvirt does not know them.
func (f *Fleet) declare(ctx context.Context, g Guest) error {
	body := map[string]any{"name": g.Name, "addresses": g.Addresses}
	return f.Call(ctx, g.Node, http.MethodPut, "/v1/vms/"+g.VM, body, nil)
}

// migrateQEMU migrates a guest with libvirt.
func (f *Fleet) migrateQEMU(ctx context.Context, g Guest, from, to Node, m *Migration, flags []string) error {
	m.Incoming = time.Now()
	m.Detached = m.Incoming
	if len(flags) == 0 {
		flags = []string{"--live"}
	}
	_, err := f.virsh(ctx, from, append([]string{"migrate", g.VM, "qemu+tcp://" + to.Addresses[0] + "/system", "tcp://" + to.Addresses[0]},
		flags...)...)
	m.Attached = time.Now()
	m.Gone = m.Attached
	if err != nil {
		return err
	}
	return f.update(func(s *state) { s.guest(g.VM).Node = to.Name })
}

// locateGuests records where the QEMU guests run, because agents may have moved them. During a migration, a guest keeps its old node.
func (s *state) locateGuests() {
	for i, g := range s.VMs {
		runsOn := func(n Node) bool {
			_, err := os.Stat(fmt.Sprintf("/proc/%d/root/run/libvirt/qemu/%s.pid", n.Holder.PID, g.Name))
			return err == nil
		}
		if found := slices.IndexFunc(s.Nodes, runsOn); found >= 0 && !runsOn(*s.node(g.Node)) {
			s.VMs[i].Node = s.Nodes[found].Name
		}
	}
}

// Type types a line at the serial console of a QEMU guest, where a shell runs. It returns when the shell has run the line.
func (f *Fleet) Type(ctx context.Context, guest, line string) error {
	g, err := f.Guest(guest)
	if err != nil {
		return err
	}
	n, err := f.Node(g.Node)
	if err != nil {
		return err
	}
	out, err := f.virsh(ctx, n, "ttyconsole", g.VM)
	if err != nil {
		return err
	}
	path := strings.TrimSpace(string(out))
	fd, err := unix.Open(path, unix.O_RDWR|unix.O_NOCTTY|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		return fmt.Errorf("console of %s, %s: %w", guest, path, err)
	}
	tty := os.NewFile(uintptr(fd), path)
	defer func() { _ = tty.Close() }()
	if _, err := tty.WriteString(line + "; echo it is do''ne\n"); err != nil { // the echo of the typed line does not contain "done"
		return err
	}
	var output []byte
	return Until(ctx, time.Minute, 20*time.Millisecond, func() error {
		b := make([]byte, 4096)
		if n, err := unix.Read(fd, b); err == nil {
			output = append(output, b[:n]...)
		} else if !errors.Is(err, unix.EAGAIN) {
			return permanent{err}
		}
		if !bytes.Contains(output, []byte("it is done")) {
			return fmt.Errorf("the console of %s said %q to %q", guest, output, line)
		}
		return nil
	})
}
