package incus

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/palisade/palisade/internal/inventory"
)

// proxyState is the state of the process behind a proxy device, which the daemon's API does not show. It is empty if it is not known.
type proxyState string

const (
	proxyListening proxyState = "listening"
	proxyStarting  proxyState = "starting" // a process has the device's address, and no instance's pid file names that process
	proxyDown      proxyState = "down"
)

var pidLine = regexp.MustCompile(`(?m)^pid: (\d+)$`)

// dataDir returns the directory of the daemon that has a socket.
func dataDir(socket string) string {
	if socket == "/run/incus/unix.socket" {
		return "/var/lib/incus"
	}
	return filepath.Dir(socket)
}

// inspect adds what only the relay, or an agent that runs as root, can find out. dir is the daemon's directory, and proc is /proc.
//
// The daemon writes a proxy's pid file once the process has bound all its ports. A configuration proves nothing: a changed profile is saved
// even if its proxy can't start.
func inspect(all []instance, dir, proc string) {
	type deviceOf struct {
		in   *instance
		name string
	}
	var unconfirmed []deviceOf
	confirmed := map[string]bool{} // by listen address
	for i := range all {
		in := &all[i]
		if in.Inspected {
			continue
		}
		in.Inspected, in.RawKeys = true, riskyRawKeys(in.Config)
		for name, d := range in.Devices {
			if !d.listensOnNode() {
				continue
			}
			d.Proxy = in.readPidFile(name, dir, proc)
			if d.Proxy == "" && in.Status == statusStopped {
				d.Proxy = proxyDown
			}
			in.Devices[name] = d
			switch d.Proxy {
			case proxyStarting:
			case proxyListening:
				confirmed[d.Listen] = true
			case proxyDown:
				unconfirmed = append(unconfirmed, deviceOf{in, name})
			}
		}
	}
	if len(unconfirmed) == 0 {
		return
	}
	running := map[string]bool{}
	processes, err := os.ReadDir(proc)
	for _, p := range processes {
		running[listenAddressOf(proc, p.Name())] = true
	}
	for _, u := range unconfirmed {
		d := u.in.Devices[u.name]
		if err != nil {
			d.Proxy = ""
		} else if running[d.Listen] && !confirmed[d.Listen] {
			d.Proxy = proxyStarting
		}
		u.in.Devices[u.name] = d
	}
}

// readPidFile returns the state of a proxy according to its pid file. The process of a stopped instance can still run for a moment.
func (in *instance) readPidFile(device, dir, proc string) proxyState {
	folder := in.Name
	if in.Project != "default" {
		folder = in.Project + "_" + in.Name
	}
	if _, err := os.Stat(filepath.Join(dir, "devices", folder)); err != nil || strings.Contains(folder+device, "/") {
		return ""
	}
	data, err := inventory.ReadFile(filepath.Join(dir, "devices", folder, "proxy."+device), 1<<20)
	switch pid := pidLine.FindSubmatch(data); {
	case errors.Is(err, fs.ErrNotExist), err == nil && len(data) == 0:
		return proxyDown
	case pid == nil:
		return ""
	case listenAddressOf(proc, string(pid[1])) == in.Devices[device].Listen:
		return proxyListening
	}
	return "" // the process has died, is hidden from this one, or still has an earlier configuration
}

// listenAddressOf returns the listen address of a proxy's process, "" for any other process. Its arguments are
// "DAEMON forkproxy -- PID PIDFD ADDRESS ...".
func listenAddressOf(proc, pid string) string {
	const addressIndex = 5
	line, err := os.ReadFile(filepath.Join(proc, pid, "cmdline"))
	if args := strings.Split(string(line), "\x00"); err == nil && len(args) > addressIndex && args[1] == "forkproxy" {
		return args[addressIndex]
	}
	return ""
}
