package setup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/palisade/palisade/internal/inventory"
	"github.com/palisade/palisade/internal/util/loop"
)

// hypervisor reads the VMs through each configured driver. root has the machine's files.
func (c *checker) hypervisor(ctx context.Context, root fs.FS) {
	config := &c.Config.Inventory
	drivers := driverNames(config)
	switch installed := Hypervisor(root); {
	case !slices.Contains(drivers, "none"):
	case installed == "none":
		c.add("hypervisor", Warning, "none was found, so addresses can be blocked here, but no VMs; see docs/reference/hypervisors.md")
	default:
		c.add("hypervisor", Warning, "%s is installed, but inventory.driver is \"none\", so no VM is seen here", installed)
	}
	for field, value := range reflect.ValueOf(config).Elem().Fields() {
		name := field.Tag.Get("toml")
		if section, ok := value.Addr().Interface().(inventory.Section); ok && slices.Contains(drivers, any(name)) {
			c.driver(ctx, name, section)
		}
	}
}

func (c *checker) driver(ctx context.Context, name string, section inventory.Section) {
	advice := "see docs/reference/hypervisors.md"
	relay := relayUnit(&c.Config.Inventory, name)
	if c.GrantsAccess && relay != "" {
		return
	}
	vms, err := readVMs(ctx, section)
	if c.calledBack && len(vms) > 0 {
		defer c.blocks(ctx, vms)
	}
	if c.GrantsAccess && name == "proxmox" { // this command can read the VMs, but the agent can't yet
		return
	}
	if relay != "" {
		advice = "the agent needs the package's relay, which init and join enable: systemctl enable --now " + relay
	}
	switch {
	case err != nil:
		c.add("hypervisor", Warning, "%s can't be read, so no VM is seen here: %v; %s", name, err, advice)
	case len(vms) == 0:
		c.add("hypervisor", Warning, "%s answers, but lists no VM; check again when this node has one", name)
	case name == "proxmox" && IsService(ctx, ConfigOfService) && !agentInGroup(ctx, proxmoxGroup):
		c.add("hypervisor", Warning, "proxmox lists VMs, but the agent can't read them until init or join has run: usermod -a -G %s %s",
			proxmoxGroup, agentUser)
	default:
		c.add("hypervisor", OK, "%s: read %q, %d in all", name, vms[0].Name, len(vms))
		if driver, err := section.Open(inventory.Node{}); err == nil {
			c.platform(ctx, driver)
		}
	}
}

// platform only proposes inventory.platform, because that key changes which VMs a block of an account covers.
func (c *checker) platform(ctx context.Context, driver inventory.Driver) {
	detector, ok := driver.(interface {
		DetectPlatform(context.Context) (string, error)
	})
	if !ok {
		return
	}
	switch found, err := detector.DetectPlatform(ctx); {
	case err != nil:
		c.add("platform", Warning, "the metadata of the VMs can't be read: %v", err)
	case found == "":
	case found == c.Config.Inventory.Platform:
		c.add("platform", OK, "%s names the owners of the VMs", found)
	default:
		c.add("platform", Warning, "%s names the owners of the VMs; to use them, set platform = %[1]q in [inventory]. "+
			"A billing module can't suspend VMs with such owners, so with one, leave it out; see docs/reference/hypervisors.md", found)
	}
}

// readVMs runs a driver until its first report or failure.
func readVMs(ctx context.Context, section inventory.Section) ([]inventory.VM, error) {
	driver, err := section.Open(inventory.Node{Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return nil, err
	}
	var group sync.WaitGroup
	defer group.Wait()
	const timeout = 30 * time.Second
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var first sync.Once
	reports, ended := make(chan inventory.Report, 1), make(chan error, 1)
	group.Go(func() {
		if err := driver.Run(ctx, func(r inventory.Report) { first.Do(func() { reports <- r }) }); err != nil {
			ended <- err
		}
	})
	pending := new(inventory.Health).Failing() // what a driver says before its first answer
	for loop.Sleep(ctx, 10*time.Millisecond) {
		reported := len(reports) > 0
		if health, ok := driver.(interface{ Failing() string }); ok {
			if why := health.Failing(); why != "" && why != pending {
				return nil, errors.New(why)
			}
		}
		if reported {
			return (<-reports).VMs, nil
		}
		if len(ended) > 0 {
			return nil, <-ended
		}
	}
	return nil, fmt.Errorf("no answer within %v", timeout)
}
