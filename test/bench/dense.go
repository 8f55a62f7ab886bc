package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
)

// denseNode is a fleet of one node with a hoster's data, whose VMs run on taps like those of QEMU. Urgent blocks go to one more guest.
type denseNode struct {
	sweepFleet
	taps []int // descriptors of the running VMs' taps
}

// newDenseNode returns a node that is not up yet. It has as many VMs as the flag says, or else vms.
func (b *bench) newDenseNode(vms int) *denseNode {
	d := new(denseNode)
	d.options, d.vmCount = b.options, vms
	if b.runningVMs > 0 {
		d.vmCount = max(b.runningVMs, 10)
	}
	return d
}

// setUp starts the node with all VMs stopped. Like the package's units, it gives the agent a BPF file system.
func (d *denseNode) setUp(ctx context.Context, prefix string) error {
	const pins = "/run/palisade-pins"
	o := fleet.Options{Nodes: 1, Prefix: prefix, GuestsPerNode: 1, AgentEnv: []string{"PALISADE_PIN_DIR=" + pins}}
	if err := d.upOf(ctx, o); err != nil {
		return err
	}
	node := d.fleet.Nodes()[0]
	if _, err := d.fleet.Exec(ctx, node.Name, "sh", "-ec", `mkdir "$0"; mount -t bpf pins "$0"`, pins); err != nil {
		return err
	}
	if err := d.fleet.KillAgent(ctx, node.Name, syscall.SIGTERM); err != nil {
		return err
	}
	if err := errors.Join(d.writeHistory(filepath.Join(node.Dir, "data", "public-traffic")), d.fleet.StartAgent(ctx, node.Name)); err != nil {
		return err
	}
	for _, step := range []func(context.Context) error{d.fleet.AwaitReady, d.addVMs, d.awaitVMs, d.addQuotas, d.addBlocks} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	if err := d.clients[0].Put(ctx, "/v1/traffic-counting", map[string]bool{"always": true}, client.Write{}, nil); err != nil {
		return err
	}
	_, err := d.fleet.Palisade(ctx, "network", "set", "198.18.0.0/15", "ours")
	return err
}

func (d *denseNode) tearDown(ctx context.Context) error {
	return errors.Join(d.closeTaps(), d.down(ctx))
}

// startVMs starts all VMs as fast as it can, and waits until the agent counts their packets.
func (d *denseNode) startVMs(ctx context.Context) error {
	const together = 25
	node := d.fleet.Nodes()[0]
	for first := 0; first < d.vmCount; first += together {
		last := min(first+together, d.vmCount)
		var script strings.Builder
		for vm := first; vm < last; vm++ {
			fd, err := openTap(node.Netns, denseTap(vm))
			if err != nil {
				return err
			}
			d.taps = append(d.taps, fd)
			fmt.Fprintf(&script, "link set %[1]s addrgenmode none\nlink set %[1]s address fe:%s master br0 up\n", denseTap(vm), macTail(vm))
		}
		if _, err := d.fleet.Exec(ctx, node.Name, "sh", "-c", `printf %s "$0" | ip -batch -`, script.String()); err != nil {
			return err
		}
		for vm := first; vm < last; vm++ {
			if err := d.reportVM(vm, "running", denseTap(vm)); err != nil {
				return err
			}
		}
	}
	return d.awaitCounting(ctx)
}

// stopVMs stops all VMs at once.
func (d *denseNode) stopVMs(context.Context) (err error) {
	for vm := range d.vmCount {
		err = errors.Join(err, d.reportVM(vm, "stopped", ""))
	}
	return errors.Join(err, d.closeTaps())
}

// closeTaps deletes many taps at a time, as the ends of QEMU's processes do. A thread for each would delay this program's own requests.
func (d *denseNode) closeTaps() error {
	taps := d.taps
	d.taps = nil
	return inParallel(len(taps), func(i int) error { return unix.Close(taps[i]) })
}

func denseTap(vm int) string { return fmt.Sprint("dense", vm) }

// macTail returns the last five bytes of the MAC address that addVMs gives a VM.
func macTail(vm int) string { return fmt.Sprintf("77:00:00:%02x:%02x", vm>>8, vm&255) }

func (d *denseNode) reportVM(vm int, phase, tap string) error {
	entry := fmt.Appendf(nil, `{"id":%q,"name":"web%d","owner":%q,"phase":%q,"nics":[{"mac":"02:%s","tap":%q,"addresses":[%q]}]}`,
		vmID(vm), vm, d.ownerOf(vm), phase, macTail(vm), tap, hosterAddress(vm))
	draft := filepath.Join(d.dir, vmID(vm))
	if err := os.WriteFile(draft, entry, 0o644); err != nil {
		return err
	}
	return os.Rename(draft, filepath.Join(d.fleet.Nodes()[0].Dir, "vms.d", vmID(vm)+".json"))
}

// awaitCounting waits until the agent has stopped opening descriptors, and has one for each tap: a socket, or two links.
func (d *denseNode) awaitCounting(ctx context.Context) error {
	before := 0
	return fleet.Until(ctx, 2*time.Minute, 1500*time.Millisecond, func() error {
		open, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", d.fleet.Nodes()[0].Agent.PID))
		growing := len(open) > before
		if before = len(open); err == nil && (growing || len(open) < len(d.taps)) {
			err = fmt.Errorf("the agent has %d descriptors for %d taps", len(open), len(d.taps))
		}
		return err
	})
}

// urgentChange blocks the extra guest, or lifts its block if there is one. It returns the block's id, "" after a lift, and the time from
// the request until the kernel had the change.
func (d *denseNode) urgentChange(ctx context.Context, block string) (next string, took time.Duration, err error) {
	begin, api, options := time.Now(), d.clients[0], client.Write{Wait: true, Timeout: time.Minute}
	var w client.Written
	if block == "" {
		w, err = api.AddBlock(ctx, client.BlockRequest{Target: client.Target{VM: d.fleet.Guests()[0].VM}, Reason: "abuse"}, options)
		next = w.Block.ID
	} else {
		w, err = api.LiftBlock(ctx, block, options)
	}
	if err != nil {
		return "", 0, err
	}
	if len(w.Block.Receipts) == 0 {
		return "", 0, fmt.Errorf("after %s, block %s is not confirmed by %+v", time.Since(begin), w.Block.ID, w.Block.Unconfirmed)
	}
	return next, w.Block.Receipts[0].At.Sub(begin.Round(0)), nil
}
