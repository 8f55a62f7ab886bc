package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"time"

	"al.essio.dev/pkg/shellescape"

	"github.com/palisade/palisade/deploy/fleet/cloudkernel"
	"github.com/palisade/palisade/internal/testutil/emulator"
)

const (
	firstPort = 18441 // where the demo begins its search for free ports
	bootLimit = 10 * time.Minute
)

func nodes() []string { return []string{"node-1", "node-2", "node-3"} }

// host runs the VM and forwards connections to it, until it is stopped or the VM ends. It prints a line when the VM has booted. Its
// sockets are closed by the end of the process.
func (d demoDir) host(ctx context.Context, kernel, palisade string) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	syscall.Umask(0o077) // whoever can open the sockets is an admin of the demo
	sockets, err := d.listen(ctx)
	if err != nil {
		return err
	}
	stop, commands, agents := sockets[0], sockets[1], sockets[2:]
	go func() {
		if conn, err := stop.Accept(); err == nil {
			cancel()
			_, _ = conn.Read(make([]byte, 1)) // the caller waits for the end of this connection
		}
	}()
	pages, taken, err := listenOnLoopback(ctx, firstPort, len(nodes())+1) // one is for the customer's page
	if err != nil {
		return err
	}
	m, err := demoMachine(kernel, palisade, taken)
	if err != nil {
		return err
	}
	timeout := time.AfterFunc(bootLimit, cancel)
	qemu, port, err := boot(ctx, m, d.path(imageDir))
	if err != nil {
		return err
	}
	link, err := connect(port)
	timeout.Stop()
	if err := errors.Join(err, os.RemoveAll(d.path(imageDir))); err != nil {
		cancel()
		return errors.Join(err, qemu.Wait())
	}
	go forward(commands, link, linkChannel)
	for _, l := range append(pages, agents...) {
		go forward(l, link, l.Addr().Network())
	}
	fmt.Println("booted")
	return qemu.Wait()
}

// listen opens stopSocket, commandSocket and the nodes' sockets, in this order.
func (d demoDir) listen(ctx context.Context) (sockets []net.Listener, err error) {
	names := []string{stopSocket, commandSocket}
	for _, node := range nodes() {
		names = append(names, node+"/palisade.sock")
	}
	for _, name := range names {
		if err := os.MkdirAll(filepath.Dir(d.path(name)), 0o700); err != nil {
			return nil, err
		}
		l, err := new(net.ListenConfig).Listen(ctx, "unix", d.path(name))
		if err != nil {
			return nil, err
		}
		sockets = append(sockets, l)
	}
	return sockets, nil
}

// listenOnLoopback opens the first free ports. It also returns the addresses that other programs have taken. The VM occupies those, so
// that the demo chooses the same ports there, and prints URLs that work here.
func listenOnLoopback(ctx context.Context, port, count int) (open []net.Listener, taken []string, err error) {
	for ; len(open) < count; port++ {
		address := fmt.Sprint("127.0.0.1:", port)
		switch l, err := new(net.ListenConfig).Listen(ctx, "tcp", address); {
		case errors.Is(err, syscall.EADDRINUSE):
			taken = append(taken, address)
		case err != nil:
			return nil, nil, err
		default:
			open = append(open, l)
		}
	}
	return open, taken, nil
}

// guestScript gives the files more room than they will use, because agents report a small disk as a problem.
const guestScript = `mount -o remount,size=20g /
mkdir -p /var/tmp; ln -s /run /var/run
echo root:x:0:0::/tmp:/bin/sh > /etc/passwd; echo root:x:0: > /etc/group
ln -s %s /bin/palisade; hostname %s
until [ -e /dev/vport0p1 ]; do sleep 0.1; done
PALISADE_DEMO_EMULATED=1 /bin/emulate guest /dev/vport0p1 %s`

// demoMachine has palisade at the same path as this machine, because the demo prints that path.
func demoMachine(kernel, palisade string, taken []string) (emulator.Machine, error) {
	self, errSelf := os.Executable()
	palisade, errPath := filepath.Abs(palisade)
	hostname, errName := os.Hostname()
	return emulator.Machine{
		Kernel: cloudkernel.Tree(kernel), Cores: min(runtime.NumCPU(), 4), MemoryMiB: 2048,
		// With several cores, the kernel would read the time from a slow emulated device. And an emulated CPU does not speculate.
		// highres=off rounds short sleeps up to the next kernel tick, so QEMU has fewer timer interrupts to emulate.
		Options:  "tsc=reliable mitigations=off highres=off",
		Modules:  []string{"virtio_pci", "virtio_console"},
		Programs: []string{"bridge", "unshare", "ping", "mount", "sleep", "nice", "sh"},
		Files:    map[string]string{"/bin/emulate": self, palisade: palisade},
		Script:   fmt.Sprintf(guestScript, shellescape.Quote(palisade), shellescape.Quote(hostname), strings.Join(taken, " ")),
	}, errors.Join(errSelf, errPath, errName)
}

// boot starts QEMU, and returns this machine's end of the serial port once the VM has opened its end.
func boot(ctx context.Context, m emulator.Machine, dir string) (*exec.Cmd, *os.File, error) {
	if err := os.Mkdir(dir, 0o700); err != nil {
		return nil, nil, err
	}
	qemu, err := m.Command(ctx, dir)
	if err != nil {
		return nil, nil, err
	}
	pair, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, nil, err
	}
	port, remote := os.NewFile(uintptr(pair[0]), "serial port"), os.NewFile(uintptr(pair[1]), "serial port")
	qemu.Args = append(qemu.Args, "-chardev", "socket,id=link,fd=3", "-device", "virtio-serial-pci", "-device", "virtserialport,chardev=link")
	qemu.Stdout, qemu.Stderr, qemu.ExtraFiles = os.Stderr, os.Stderr, []*os.File{remote}
	qemu.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := errors.Join(qemu.Start(), remote.Close()); err != nil {
		return nil, nil, err
	}
	if _, err := port.Read(make([]byte, 1)); err != nil {
		return nil, nil, errors.Join(errors.New("QEMU has ended"), qemu.Wait())
	}
	return qemu, port, nil
}

// serveGuest is the VM's side of host.
func serveGuest(ctx context.Context, device string, taken []string) error {
	for _, address := range taken {
		l, err := new(net.ListenConfig).Listen(ctx, "tcp", address)
		if err != nil {
			return err
		}
		context.AfterFunc(ctx, func() { _ = l.Close() })
	}
	fd, err := syscall.Open(device, syscall.O_RDWR|syscall.O_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("open %s: %w", device, err)
	}
	port := os.NewFile(uintptr(fd), device)
	if _, err := port.WriteString("\n"); err != nil { // boot waits for it
		return err
	}
	return serve(ctx, port, "/bin/palisade")
}
