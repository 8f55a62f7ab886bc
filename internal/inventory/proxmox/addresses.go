package proxmox

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"go4.org/netipx"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/inventory"
)

// maxHostBits is the limit for prefixes in IP sets. An interface can't have prefixes, so it gets the addresses of a prefix one by one: 16
// for a prefix with 4 host bits. Larger prefixes become assignments.
const maxHostBits = 4

// The largest prefixes that count as a guest's own. A larger one is more likely the network that the guest shares with others.
const (
	largestOwnIPv4 = 25
	largestOwnIPv6 = 48
)

// assigned has the addresses that the hoster has assigned to guests outside of their config files.
type assigned struct {
	node       node
	aliases    map[string]netip.Prefix // of the cluster's firewall
	ipam       map[fsm.MAC][]netip.Addr
	sdn        sdnConfig
	odd        []string
	unreadable string // why a shared file with addresses is left out
}

// assigned reads the files that all guests of the cluster share.
func (n node) assigned() (*assigned, error) {
	a := &assigned{node: n}
	cluster, err := a.read("firewall", "cluster.fw")
	if err != nil {
		return nil, err
	}
	a.aliases = parseFirewall(string(cluster)).aliases
	ipam, err := a.read("sdn", "pve-ipam-state.json")
	if err != nil {
		return nil, err
	}
	if a.ipam, err = parseIPAM(ipam); err != nil {
		a.odd = append(a.odd, "sdn/pve-ipam-state.json: "+err.Error())
	}
	a.unreadable = strings.Join(a.odd, "; ")
	return a, a.readSDN()
}

// read returns a file below the cluster's directory, nil if it does not exist. A file that the agent may not read is reported in odd and
// left out.
func (a *assigned) read(path ...string) ([]byte, error) {
	name := filepath.Join(path...)
	data, err := inventory.ReadFile(filepath.Join(a.node.dir, name), maxShared)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case errors.Is(err, fs.ErrPermission):
		a.odd = append(a.odd, name+": the agent has no right to read it")
		return nil, nil
	}
	return data, err
}

// complete adds to a guest's interfaces the addresses that the hoster assigned to them. c.hint keeps only other addresses, which the
// customer may have invented. If the hoster has limited an interface to some addresses, others are not even hints.
func (a *assigned) complete(vmid string, c *conf) (odd []string, err error) {
	reported := len(a.odd)
	data, err := a.read("firewall", vmid+".fw")
	if err != nil {
		return nil, err
	}
	c.unreadable = cmp.Or(a.unreadable, strings.Join(a.odd[reported:], "; "))
	firewall := parseFirewall(string(data))
	var hints []inventory.Hint
	for i := range c.nics {
		nic := &c.nics[i]
		nic.ManagedBy = a.sdn.managerOf(c.bridges[i])
		add := func(address netip.Addr) {
			if !slices.Contains(nic.Addresses, address) {
				nic.Addresses = append(nic.Addresses, address)
			}
		}
		name := fmt.Sprintf("ipfilter-net%d", c.nets[i])
		set, problems := firewall.set(name, a.aliases)
		odd = append(odd, problems...)
		limited := len(set.in) > 0 && len(problems) == 0
		for _, h := range c.hint {
			switch {
			case h.NIC != i:
			case !limited:
				hints = append(hints, h)
			case set.contains(h.Address):
				add(h.Address)
			}
		}
		for _, p := range set.in {
			if p.Addr().IsLinkLocalUnicast() {
				continue // such addresses are not unique
			}
			if p.Addr().BitLen()-p.Bits() > maxHostBits {
				onLink := p.Addr().Is4() && slices.ContainsFunc(nic.Addresses, p.Contains) // probably the subnet of its neighbours, too
				c.assignments = append(c.assignments, set.assignments(p, limited && !onLink)...)
				continue
			}
			for address := p.Addr(); p.Contains(address); address = address.Next() {
				if set.contains(address) {
					add(address)
				}
			}
		}
		if nic.MAC != (fsm.MAC{}) {
			for _, address := range a.ipam[nic.MAC] {
				add(address)
			}
		}
	}
	c.hint = slices.DeleteFunc(hints, func(h inventory.Hint) bool { return slices.Contains(c.nics[h.NIC].Addresses, h.Address) })
	left := fsm.MaxVMAddresses
	for i := range c.nics {
		n := &c.nics[i]
		n.Addresses = n.Addresses[:min(left, len(n.Addresses))]
		left -= len(n.Addresses)
	}
	c.hint = c.hint[:min(left, len(c.hint))]
	return odd, nil
}

// firewall has the parts of a firewall file that are needed here.
type firewall struct {
	aliases map[string]netip.Prefix
	sets    map[string][]string // entries of [IPSET name], as written
}

var sectionForm = regexp.MustCompile(`^\[(\S+)(?:\s+(\S+))?\]`)

// parseFirewall reads a guest's or the cluster's file. Names are compared in lower case, as the firewall does.
func parseFirewall(text string) firewall {
	f := firewall{aliases: map[string]netip.Prefix{}, sets: map[string][]string{}}
	section, name := "", ""
	for line := range strings.Lines(text) {
		line, _, _ = strings.Cut(line, "#")
		if line = strings.TrimSpace(line); line == "" {
			continue
		}
		if m := sectionForm.FindStringSubmatch(line); m != nil {
			section, name = strings.ToLower(m[1]), strings.ToLower(m[2])
			continue
		}
		switch section {
		case "aliases":
			alias, value, _ := strings.Cut(line, " ")
			if p, err := prefix(strings.TrimSpace(value)); err == nil {
				f.aliases[strings.ToLower(alias)] = p
			}
		case "ipset":
			f.sets[name] = append(f.sets[name], line)
		}
	}
	return f
}

// ipset has the addresses of an IP set: those in the prefixes of in that are not in the prefixes of out.
type ipset struct{ in, out []netip.Prefix }

func (s ipset) contains(a netip.Addr) bool {
	has := func(p netip.Prefix) bool { return p.Contains(a) }
	return slices.ContainsFunc(s.in, has) && !slices.ContainsFunc(s.out, has)
}

// assignments returns the parts of a prefix that the set does not exclude. Without mayHold, they are only allowed.
func (s ipset) assignments(p netip.Prefix, mayHold bool) (list []fsm.Assignment) {
	use := fsm.UseOnNIC
	if !mayHold || p.Bits() < largestOwnIPv4 || p.Addr().Is6() && p.Bits() < largestOwnIPv6 {
		use = fsm.UseAllowed
	}
	var builder netipx.IPSetBuilder
	builder.AddPrefix(p)
	for _, excluded := range s.out {
		builder.RemovePrefix(excluded)
	}
	rest, _ := builder.IPSet() // it only fails for invalid prefixes
	for _, part := range rest.Prefixes() {
		list = append(list, fsm.Assignment{Prefix: part, Use: use})
	}
	return list
}

// set reads an IP set. Its entries are addresses, prefixes, or aliases: "guest/NAME", "dc/NAME", or NAME, for which an alias of the guest
// comes before one of the cluster. An entry with "!" excludes its addresses from the set.
func (f firewall) set(name string, cluster map[string]netip.Prefix) (s ipset, odd []string) {
	for _, entry := range f.sets[name] {
		text, not := strings.CutPrefix(entry, "!")
		text = strings.ToLower(strings.TrimSpace(text))
		p, err := prefix(text)
		if err != nil {
			alias, ofCluster := strings.CutPrefix(text, "dc/")
			alias, ofGuest := strings.CutPrefix(alias, "guest/")
			p = f.aliases[alias]
			if ofCluster || !p.IsValid() && !ofGuest {
				p = cluster[alias]
			}
			if !p.IsValid() {
				odd = append(odd, fmt.Sprintf("[IPSET %s]: %q is neither an address nor an alias", name, entry))
				continue
			}
		}
		if not {
			s.out = append(s.out, p)
		} else {
			s.in = append(s.in, p)
		}
	}
	return s, odd
}

// prefix reads an address, or a prefix.
func prefix(text string) (netip.Prefix, error) {
	if !strings.Contains(text, "/") {
		a, err := inventory.Address(text)
		return netip.PrefixFrom(a, a.BitLen()), err
	}
	p, err := netip.ParsePrefix(text)
	return p.Masked(), err
}

// parseIPAM returns which addresses the IP address management of Proxmox VE's SDN has assigned to each hardware address.
func parseIPAM(data []byte) (map[fsm.MAC][]netip.Addr, error) {
	if len(data) == 0 {
		return nil, nil
	}
	var all struct {
		Zones map[string]struct {
			Subnets map[string]struct {
				IPs map[string]struct {
					MAC string `json:"mac"`
				} `json:"ips"`
			} `json:"subnets"`
		} `json:"zones"`
	}
	if err := json.Unmarshal(data, &all); err != nil {
		return nil, err
	}
	given := make(map[fsm.MAC][]netip.Addr)
	for _, zone := range all.Zones {
		for _, subnet := range zone.Subnets {
			for ip, to := range subnet.IPs {
				mac, err := fsm.ParseMAC(to.MAC)
				if err != nil {
					continue // the address of a gateway, or one that is only assigned to a name
				}
				if a, err := inventory.Address(ip); err == nil {
					given[mac] = append(given[mac], a)
				}
			}
		}
	}
	for _, addresses := range given {
		slices.SortFunc(addresses, netip.Addr.Compare)
	}
	return given, nil
}
