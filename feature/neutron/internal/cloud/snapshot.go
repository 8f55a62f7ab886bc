package cloud

import "net/netip"

// Snapshot is the result of one complete round of requests. Its types have only the fields that we ask for, because Neutron checks its
// policy for each field of each item that it returns.
type Snapshot struct {
	Policies    []Policy
	SubnetPools []SubnetPool
	Subnets     []Subnet
	Routers     []Router
	Ports       []Port
	FloatingIPs []FloatingIP
}

// Policy shares an object with a project, or with all of them ("*").
type Policy struct {
	ID     string `json:"id"`
	Object string `json:"object_id"`
	Target string `json:"target_tenant"`
}

// SubnetPool hands out subnets that never overlap.
type SubnetPool struct {
	ID       string         `json:"id"`
	Prefixes []netip.Prefix `json:"prefixes"`
}

// Subnet is a range of addresses in a network.
type Subnet struct {
	ID         string       `json:"id"`
	Network    string       `json:"network_id"`
	SubnetPool string       `json:"subnetpool_id"`
	Prefix     netip.Prefix `json:"cidr"`
	Pools      []Range      `json:"allocation_pools"`
}

// Range includes both of its ends.
type Range struct {
	Start netip.Addr `json:"start"`
	End   netip.Addr `json:"end"`
}

// Router is read for its project, which its gateway port does not name.
type Router struct {
	ID      string `json:"id"`
	Project string `json:"project_id"`
}

// Port connects a server or a router to a network. Its tenant can write Device and DeviceOwner.
type Port struct {
	ID          string        `json:"id"`
	Project     string        `json:"project_id"`
	Network     string        `json:"network_id"`
	MAC         string        `json:"mac_address"`
	Device      string        `json:"device_id"`
	DeviceOwner string        `json:"device_owner"`
	FixedIPs    []FixedIP     `json:"fixed_ips"`
	Pairs       []AddressPair `json:"allowed_address_pairs"`
}

// Values of Port.DeviceOwner.
const (
	OwnerFloatingIP = "network:floatingip"
	OwnerGateway    = "network:router_gateway"
)

// FixedIP is an address of a port.
type FixedIP struct {
	Subnet  string     `json:"subnet_id"`
	Address netip.Addr `json:"ip_address"`
}

// AddressPair lets a port send from another address or prefix. It stays text here, so that a tenant's odd value can't fail a round.
type AddressPair struct {
	Address string `json:"ip_address"`
}

// Prefix returns the pair's addresses. The result is not valid if they can't be read.
func (p AddressPair) Prefix() netip.Prefix {
	if a, err := netip.ParseAddr(p.Address); err == nil {
		return netip.PrefixFrom(a, a.BitLen())
	}
	prefix, _ := netip.ParsePrefix(p.Address)
	return prefix.Masked()
}

// FloatingIP is translated to a fixed address of a port, unless Port is empty.
type FloatingIP struct {
	ID      string     `json:"id"`
	Project string     `json:"project_id"`
	Address netip.Addr `json:"floating_ip_address"`
	Port    string     `json:"port_id"`
}
