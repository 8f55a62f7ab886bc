package platforms

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"libvirt.org/go/libvirtxml"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/internal/testutil/wait"
	"github.com/palisade/palisade/test/internal/command"
	"github.com/palisade/palisade/test/rig"
)

// TestReleaseLibvirt runs the suite on the demo's fleet, with the host's libvirt and QEMU.
func TestReleaseLibvirt(t *testing.T) {
	dir := t.TempDir()
	r := rig.Start(t, binaries(t), fleet.Options{Nodes: 2, GuestsPerNode: 1, Guests: fleet.GuestsQEMU})
	end, _ := r.Ends(t, fleet.Outside)
	outside := Outside{Netns: end.Netns, Addresses: r.OutsideAddresses()}
	target, bystander := newDomain(t, r, 0, dir), newDomain(t, r, 1, dir)
	target.redefine(t, outside.Beacon(Target))
	bystander.redefine(t, outside.Beacon(Bystander))
	t.Log(target.virsh(t, "version"))
	p := Platform{API: r.Clients["node-1"], Outside: outside, Target: &target.Guest, Bystander: &bystander.Guest,
		Operations: target.lifecycle()}
	if t.Run("guide", func(t *testing.T) { target.followGuide(t, p) }) {
		Run(t, p)
	}
}

// domain is a QEMU guest of a fleet.
type domain struct {
	Guest
	rig    *rig.Rig
	handle string // by which the rig and virsh find it
	files  string // the beginning of the paths of its files
}

func newDomain(t *testing.T, r *rig.Rig, index int, dir string) *domain {
	t.Helper()
	g := r.Guests()[index]
	d := &domain{Guest: Guest{ID: g.VM}, rig: r, handle: g.VM, files: filepath.Join(dir, g.Name)}
	for _, address := range g.Addresses {
		d.Addresses = append(d.Addresses, netip.MustParseAddr(address))
	}
	d.Run = func(line string) (string, error) {
		before := d.console()
		err := r.Type(t.Context(), d.handle, line)
		return strings.TrimPrefix(d.console(), before), err
	}
	r.Pin(t, fleet.Outside, g.VM)
	return d
}

func (d *domain) console() string {
	log, _ := os.ReadFile(d.files + ".log") // it is missing before the first boot
	return string(log)
}

// redefine makes the domain persistent, logs its console, and boots it with a beacon in place of the demo's services.
func (d *domain) redefine(t *testing.T, beacon string) {
	t.Helper()
	var config libvirtxml.Domain
	must(t, config.Unmarshal(d.virsh(t, "dumpxml $vm --migratable")))
	command.Must(t, "sh", "-ec", `mkdir "$0"; cd "$0"; zcat "$1" | cpio -id --quiet
		printf '#!/bin/sh\n%s\nsleep 1d\n' "$2" > bin/palisade
		find . | cpio -o -H newc --quiet > "$0.initrd"`, d.files, config.OS.Initrd, beacon)
	config.OS.Initrd = d.files + ".initrd"
	config.Devices.Serials[0].Log = &libvirtxml.DomainChardevLog{File: d.files + ".log", Append: "on"}
	config.Devices.Consoles = nil // libvirt derives it from the serial port
	xml, err := config.Marshal()
	must(t, err)
	must(t, os.WriteFile(d.files+".xml", []byte(xml), 0o600))
	d.boot("define $files.xml", "destroy $vm", "start $vm")(t)
}

// virsh runs a command on the domain's node.
func (d *domain) virsh(t *testing.T, line string) string {
	t.Helper()
	g, err := d.rig.Guest(d.handle)
	must(t, err)
	line = strings.NewReplacer("$vm", d.handle, "$files", d.files, "$mac", g.MAC).Replace(line)
	out, err := d.rig.Exec(t.Context(), g.Node, "virsh", "-q", "-c", "qemu:///system", line)
	must(t, err)
	return string(out)
}

// do returns a function that runs commands of virsh.
func (d *domain) do(lines ...string) func(*testing.T) {
	return func(t *testing.T) {
		for _, line := range lines {
			d.virsh(t, line)
		}
	}
}

// boot is like do, but the function also waits until the guest has booted.
func (d *domain) boot(lines ...string) func(*testing.T) {
	return func(t *testing.T) {
		before := d.console()
		d.do(lines...)(t)
		wait.Poll{Pause: 100 * time.Millisecond, Limit: 3 * time.Minute}.Succeeds(t, "the guest boots", func() error {
			if log := strings.TrimPrefix(d.console(), before); !strings.Contains(log, "GUEST READY") {
				return fmt.Errorf("its console says %q", log)
			}
			return nil
		})
	}
}

func (d *domain) migrate(t *testing.T, node, mode string) {
	t.Helper()
	_, err := d.rig.Migrate(t.Context(), d.ID, node, mode, "--persistent", "--undefinesource")
	must(t, err)
}

func (d *domain) lifecycle() []Operation {
	return []Operation{
		{Name: "reset", Do: d.boot("reset $vm")},
		{Name: "suspend", Stops: true, Do: d.do("suspend $vm")},
		{Name: "resume", Do: d.do("resume $vm")},
		{Name: "save", Stops: true, Do: d.do("save $vm $files.saved")},
		{Name: "restore", Do: d.do("restore $files.saved")},
		{Name: "stop", Stops: true, Do: d.do("destroy $vm")},
		{Name: "rename and start", Do: d.boot("domrename $vm renamed", "start $vm")},
		{Name: "undefine and define", Do: d.boot("destroy $vm", "undefine $vm", "define $files.xml", "start $vm")},
		{Name: "replug the NIC", Do: func(t *testing.T) {
			d.virsh(t, "detach-interface $vm bridge")
			wait.Until(t, "the guest releases its NIC", func() bool { return strings.TrimSpace(d.virsh(t, "domiflist $vm")) == "" })
			d.boot("attach-interface $vm bridge br0 --model virtio --mac $mac", "reset $vm")(t)
		}},
		{Name: "restart libvirtd", Do: func(t *testing.T) {
			must(t, d.rig.KillLibvirtd(t.Context(), "node-1"))
			must(t, d.rig.StartLibvirtd(t.Context(), "node-1"))
		}},
		{Name: "live migration", Node: "node-2", Do: func(t *testing.T) { d.migrate(t, "node-2", "--live") }},
		{Name: "restart while the agent is down", Do: func(t *testing.T) {
			must(t, d.rig.KillAgent(t.Context(), "node-2", syscall.SIGKILL))
			d.boot("destroy $vm", "start $vm")(t)
			must(t, d.rig.StartAgent(t.Context(), "node-2"))
		}},
		{Name: "offline migration", Node: "node-1", Do: func(t *testing.T) {
			d.virsh(t, "destroy $vm")
			d.migrate(t, "node-1", "--offline")
			d.boot("start $vm")(t)
		}},
		{Name: "delete", Stops: true, Do: d.do("destroy $vm", "undefine $vm")},
		NextCustomer(d.redefineForNextCustomer),
	}
}

// redefineForNextCustomer defines a domain with another UUID, MAC address and owner. Its name is the old UUID, so that the rig finds it.
func (d *domain) redefineForNextCustomer(t *testing.T) string {
	const owner, mac = "acct-77", "52:54:00:77:00:01"
	text, err := os.ReadFile(d.files + ".xml")
	must(t, err)
	var config libvirtxml.Domain
	must(t, config.Unmarshal(string(text)))
	d.ID = "3f6c1d0a-52be-4c77-9a41-000000000077"
	config.UUID, config.Name = d.ID, d.handle
	config.Devices.Interfaces[0].MAC.Address = mac
	config.Metadata = &libvirtxml.DomainMetadata{XML: `<palisade:owner xmlns:palisade="urn:palisade">` + owner + `</palisade:owner>`}
	xml, err := config.Marshal()
	must(t, err)
	must(t, os.WriteFile(d.files+".xml", []byte(xml), 0o600))
	outside, _ := d.rig.Ends(t, fleet.Outside)
	for _, address := range d.Addresses {
		ip(t, outside.Netns, "neigh replace %s lladdr %s dev br0 nud permanent", address, mac)
	}
	d.boot("define $files.xml", "start $vm")(t)
	return owner
}
