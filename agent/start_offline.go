package agent

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/palisade/palisade/agent/links"
	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/boot"
	"github.com/palisade/palisade/enforce/nft"
	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/inventory"
	"github.com/palisade/palisade/internal/inventory/libvirt"
	"github.com/palisade/palisade/internal/linux/datadir"
	netlinks "github.com/palisade/palisade/internal/node/links"
)

// StartOffline gives the taps of a libvirt domain that is about to run the blocks that were saved for its VM, and no others. It fails
// if an agent runs, and changes nothing if the kernel has no rules of Palisade.
func StartOffline(ctx context.Context, cfg Config, domain string, log *slog.Logger) error {
	vm, err := libvirt.Starting(domain)
	if err != nil {
		return err
	}
	unlock, err := datadir.LockRules(ctx, cfg.DataDir)
	if err != nil {
		return err
	}
	defer unlock()
	// An agent opens its socket, and then waits for the lock. So one that has no socket yet can't touch the kernel before we are done.
	if conn, err := new(net.Dialer).DialContext(ctx, "unix", cfg.API.Socket); err == nil {
		return errors.Join(errors.New("an agent has started meanwhile"), conn.Close())
	}
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	monitor := netlinks.New(log)
	wg.Go(func() { _ = monitor.Run(ctx) }) // it fails only by logging
	select {
	case <-monitor.Listed():
	case <-ctx.Done():
		return ctx.Err()
	}

	saved, unreadable := boot.ReadVMs(cfg.bootDir()) // without them, reused taps are still freed
	id := savedID(saved, vm)
	o := nft.Options{Changes: nft.NewChanges(), Dormancy: cfg.passiveFiles(), Logger: log}
	err = errors.Join(unreadable, startBlocks(ctx, o, monitor, saved[id], vm.NICs))
	tables := nft.NewTables(o)
	for _, r := range savedRestrictions(cfg) {
		options := restrict.Options{Kernel: tables.Open(r.Names().Table), Dir: cfg.bootDir(), Links: monitor, Now: time.Now, Log: log}
		_, failure := supervised(ctx, r, log, func(ctx context.Context) (int, error) { return 0, r.Start(ctx, options, id, vm.NICs) })
		if failure != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", r.Names().Title, failure))
		}
	}
	return errors.Join(err, tables.Close())
}

// savedID returns the id under which a VM was saved. A VM of OpenNebula can have another UUID at each start.
func savedID(saved map[string]enforce.BlockedVM, vm inventory.VM) string {
	for id, blocked := range saved {
		if vm.Fingerprint != "" && blocked.Fingerprint == vm.Fingerprint {
			return id
		}
	}
	return vm.ID
}

// startBlocks changes the tables of blocks for a VM that starts.
func startBlocks(ctx context.Context, o nft.Options, monitor *netlinks.Monitor, blocked enforce.BlockedVM, nics []fsm.NIC) (err error) {
	kernel, err := nft.Open(o)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, kernel.Close()) }()
	if exists, err := kernel.Exists(ctx); err != nil || !exists { // new tables would keep the saved rules from being loaded
		return err
	}
	adopted, err := kernel.Adopt(ctx)
	if err != nil {
		return err
	}
	if d := blocked.Starts(nics, adopted.Elements); len(d.Add)+len(d.Remove) > 0 {
		d.Index = adopted.Index
		if err := kernel.Apply(ctx, d); err != nil {
			return err
		}
	}
	if len(blocked.Treatments) == 0 {
		return nil
	}
	devices, err := links.ListDevices(monitor)
	onDevice := slices.ContainsFunc(devices, func(d nft.Device) bool {
		return slices.ContainsFunc(nics, func(n fsm.NIC) bool { return n.Tap == d.Name })
	})
	needsXDP := slices.ContainsFunc(devices, func(d nft.Device) bool { return d.Path == nft.Read }) // only the agent may load programs
	if err != nil || !onDevice || needsXDP {
		return err
	}
	return kernel.SetDevices(ctx, devices)
}
