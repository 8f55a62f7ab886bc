package libvirt

import (
	"context"
	"encoding/hex"
	"fmt"
	"strings"

	golibvirt "github.com/digitalocean/go-libvirt"

	"github.com/palisade/palisade/internal/inventory"
)

// DefaultMigrateURI is where libvirt reaches the libvirt of another node. It needs libvirt's own TLS certificates on both nodes.
const DefaultMigrateURI = "qemu+tls://{node}/system"

// migrateURI returns the address of a node's libvirt.
func migrateURI(pattern string, to inventory.Destination) string {
	host := to.Address.String()
	if to.Address.Is6() {
		host = "[" + host + "]"
	}
	return strings.NewReplacer("{node}", to.Name, "{address}", host).Replace(pattern)
}

// domain makes a new connection and finds a domain there. With write, it connects to the socket that allows changes.
func (d *Driver) domain(ctx context.Context, vm string, write bool) (*connection, golibvirt.Domain, error) {
	id, err := hex.DecodeString(strings.ReplaceAll(vm, "-", ""))
	if err != nil || len(id) != len(golibvirt.UUID{}) {
		return nil, golibvirt.Domain{}, fmt.Errorf("%q is not the UUID of a domain", vm)
	}
	o := d.opt
	if write {
		o.Socket = strings.TrimSuffix(o.Socket, "-ro")
	}
	c, err := dial(ctx, o)
	if err != nil {
		return nil, golibvirt.Domain{}, fmt.Errorf("libvirt at %s: %w", o.Socket, err)
	}
	var dom golibvirt.Domain
	err = c.call("find the domain", func() error {
		dom, err = c.rpc.DomainLookupByUUID(golibvirt.UUID(id))
		return err
	})
	if err != nil {
		c.close()
		return nil, dom, err
	}
	return c, dom, nil
}

// Migrate implements inventory.Migrator. The two libvirt daemons talk to each other directly, without a client in between.
func (d *Driver) Migrate(ctx context.Context, vm string, to inventory.Destination) error {
	c, dom, err := d.domain(ctx, vm, true)
	if err != nil {
		return err
	}
	defer c.close()
	flags := golibvirt.MigrateLive | golibvirt.MigratePeer2peer | golibvirt.MigrateAbortOnError
	persistent := int32(0)
	if err := c.call("get persistence", func() error { persistent, err = c.rpc.DomainIsPersistent(dom); return err }); err != nil {
		return err
	}
	if persistent != 0 {
		flags |= golibvirt.MigratePersistDest | golibvirt.MigrateUndefineSource
	}
	uri := migrateURI(d.opt.MigrateURI, to)
	// The migration takes as long as the VM's memory needs, so there is no limit but ctx.
	if _, err = c.rpc.DomainMigratePerform3Params(dom, golibvirt.OptString{uri}, nil, nil, flags); err != nil {
		return fmt.Errorf("libvirt can't migrate the VM to %s: %w", uri, err)
	}
	return nil
}

// Memory implements inventory.Migrator.
func (d *Driver) Memory(ctx context.Context, vm string) (uint64, error) {
	c, dom, err := d.domain(ctx, vm, false)
	if err != nil {
		return 0, err
	}
	defer c.close()
	var kib uint64
	err = c.call("get the memory", func() error { _, kib, _, _, _, err = c.rpc.DomainGetInfo(dom); return err })
	return kib << 10, err
}
