package move

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"

	"github.com/palisade/palisade/feature/move/internal/migrate"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/dnsupdate"
)

// DNSConfig is the section [move.dns] of the config file. It says how the DNS names of VMs are pointed at their second addresses, and back.
type DNSConfig struct {
	// Name is the DNS name of a VM. {id} stands for the VM's id. There is no placeholder for the VM's name, because customers may choose the
	// name, and could take over the DNS name of another VM.
	Name string `toml:"name"`
	// Server takes dynamic updates (RFC 2136) of Zone, which are signed with the key in KeyFile, see dnsupdate.ReadKey.
	Server  string `toml:"server"`
	Zone    string `toml:"zone"`
	KeyFile string `toml:"key_file"`
	// Command is a program that sets the address, instead of Server. It gets the name and the address as its last two arguments. The address
	// is empty if the name must be removed.
	Command []string `toml:"command"`
}

const dnsTimeout = 10 * time.Second

func (c *DNSConfig) on() bool { return c.Name != "" }

func (c *DNSConfig) validate() error {
	server := c.Server != "" || c.Zone != "" || c.KeyFile != ""
	switch {
	case !c.on() && (server || len(c.Command) > 0):
		return errors.New(`dns.name: is missing; want for example "{id}.vms.example.com"`)
	case !c.on():
		return nil
	case !strings.Contains(c.Name, "{id}"):
		return fmt.Errorf("dns.name: %q is the same for all VMs; put {id} into it", c.Name)
	case server == (len(c.Command) > 0):
		return errors.New("dns: give either server, zone and key_file, or command")
	case server && (c.Zone == "" || c.KeyFile == ""):
		return errors.New("dns: server needs zone and key_file as well")
	case server && !dns.IsSubDomain(dns.Fqdn(c.Zone), dns.Fqdn(c.nameOf("vm"))):
		return fmt.Errorf("dns.name: %q is not in the zone %s", c.Name, c.Zone)
	}
	if _, _, err := net.SplitHostPort(c.Server); server && err != nil {
		return fmt.Errorf("dns.server: %q has no port; want for example \"192.0.2.53:53\"", c.Server)
	}
	return nil
}

// nameOf returns the name of a VM in DNS.
func (c *DNSConfig) nameOf(vm string) string {
	return strings.ReplaceAll(c.Name, "{id}", strings.ToLower(vm))
}

// lead sets the DNS record of a VM, so that its name has this address and no other. If the address is not valid, it removes the record.
func (c *DNSConfig) lead(ctx context.Context, vm string, to netip.Addr) error {
	ctx, cancel := context.WithTimeout(ctx, dnsTimeout)
	defer cancel()
	name := c.nameOf(vm)
	if len(c.Command) > 0 {
		address := "" // removes the record
		if to.IsValid() {
			address = to.String()
		}
		args := append(slices.Clone(c.Command[1:]), name, address)
		if out, err := exec.CommandContext(ctx, c.Command[0], args...).CombinedOutput(); err != nil {
			return fmt.Errorf("%s %s: %w: %.200s", c.Command[0], strings.Join(args, " "), err, out)
		}
		return nil
	}
	if _, valid := dns.IsDomainName(name); !valid {
		return fmt.Errorf("%q is not a valid DNS name", name)
	}
	record := &dns.A{Hdr: dns.RR_Header{Name: dns.Fqdn(name), Rrtype: dns.TypeA, Class: dns.ClassINET, Ttl: state.RecordTTL}, A: to.AsSlice()}
	update := new(dns.Msg)
	update.SetUpdate(dns.Fqdn(c.Zone))
	update.RemoveRRset([]dns.RR{record})
	if to.IsValid() {
		update.Insert([]dns.RR{record})
	}
	if err := dnsupdate.Send(ctx, c.Server, c.KeyFile, update); err != nil {
		return fmt.Errorf("update %s: %w", name, err)
	}
	return nil
}

// leadPause is how long after a move the VM's old node waits for the new one to change DNS. After that, it does so itself, because the new
// node may have no section [move.dns].
const leadPause = 10 * time.Second

// update is a change that the DNS name of a VM needs.
type update struct {
	move    migrate.Move
	stored  *fsm.Object // has the move
	second  netip.Addr  // second address to which the name leads afterwards; not valid if it leads to none
	address netip.Addr  // for the name; not valid if the VM does not exist any more
}

// updates returns the changes of DNS that a node has to make after moves from it and to it. A name leads to the VM's second address if the
// VM has one, otherwise to its own.
func updates(node string, view *fsm.View, all []state.StoredLink, now time.Time) (list []update) {
	for o, move := range migrate.Moves.All(view) {
		if move.Open() || move.To != node && (move.From != node || now.Sub(move.Ended) < leadPause) {
			continue
		}
		u := update{move: move, stored: o}
		vm, known := move.Subject(view)
		if known {
			if vm.State != fsm.VMRunning {
				continue
			}
			for _, l := range all {
				if l.VM == vm.ID && l.Away.Node == vm.Node && l.Second != nil {
					u.second = l.Second.Address
				}
			}
			if u.address = u.second; !u.address.IsValid() {
				u.address = migrate.AddressOf(view, vm.ID)
			}
		}
		if u.second != move.Second && (u.address.IsValid() || !known) {
			list = append(list, u)
		}
	}
	return list
}

// leadClients updates the DNS names of VMs that were moved to this node or away from it.
func (m *mover) leadClients(ctx context.Context, all []state.StoredLink) {
	if !m.cfg.DNS.on() {
		return
	}
	for _, u := range updates(m.node.ID, m.node.View(), all, m.node.Now()) {
		vm := u.move.VM
		m.extras.Try(ctx, taskDNS+vm, func(ctx context.Context) error {
			if err := m.cfg.DNS.lead(ctx, vm, u.address); err != nil {
				return fmt.Errorf("the DNS name of VM %s is out of date: %w", vm, err)
			}
			m.node.Log.Info("changed the DNS name of a VM", "vm", vm, "address", u.address)
			u.move.Second = u.second
			_, err := m.node.Commit(ctx, m.actor(), migrate.Moves.Put(vm, u.move, u.stored))
			return err
		})
	}
}
