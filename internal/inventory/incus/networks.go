package incus

import (
	"context"
	"net/netip"
	"net/url"
	"slices"
	"strings"
)

const defaultProject = "default"

// network is what the driver needs of a managed network.
type network struct {
	Bridge   bool         `json:"bridge,omitempty"` // a dnsmasq on this node serves it
	SLAAC    netip.Prefix `json:"slaac,omitzero"`
	Forwards []forward    `json:"forwards,omitempty"`
}

// forward says that all or some ports of an address lead to another one.
type forward struct {
	Listen netip.Addr `json:"listen"`
	Target netip.Addr `json:"target"`
}

// networks has the managed networks by "project/name".
type networks map[string]network

// keyOf returns the key of a NIC's network, "" if that is not managed. Projects share the networks of the default project.
func (all networks) keyOf(project string, d device) string {
	keys := []string{project + "/" + d.Network, defaultProject + "/" + d.Network}
	if d.Network == "" && d.NICType == "bridged" {
		keys = []string{defaultProject + "/" + d.Parent}
	}
	for _, key := range keys {
		if _, exists := all[key]; exists {
			return key
		}
	}
	return ""
}

// resource is a project or a network in the daemon's API.
type resource struct {
	Name    string            `json:"name"`
	Type    string            `json:"type"`
	Managed bool              `json:"managed"`
	Config  map[string]string `json:"config"`
}

func (r resource) enabled(key string) bool {
	return slices.Contains([]string{"true", "1", "yes", "on"}, strings.ToLower(r.Config[key]))
}

// readNetworks asks the daemon. It fails unless it has read everything.
func readNetworks(ctx context.Context, socket string) (*networks, error) {
	s, err := get[server](ctx, socket, serverPath)
	if err != nil {
		return nil, err
	}
	projects, err := get[[]resource](ctx, socket, "/1.0/projects?recursion=1")
	if err != nil {
		return nil, err
	}
	all := networks{}
	for _, project := range *projects {
		if project.Name != defaultProject && !project.enabled("features.networks") {
			continue
		}
		query := "?recursion=1&project=" + url.QueryEscape(project.Name)
		listed, err := get[[]resource](ctx, socket, "/1.0/networks"+query)
		if err != nil {
			return nil, err
		}
		for _, n := range *listed {
			if !n.Managed || n.Type != "bridge" && n.Type != "ovn" {
				continue
			}
			forwards, err := get[[]listedForward](ctx, socket, "/1.0/networks/"+url.PathEscape(n.Name)+"/forwards"+query)
			if err != nil {
				return nil, err
			}
			local := slices.DeleteFunc(*forwards, func(f listedForward) bool { return s.isOtherMember(f.Location) })
			all[project.Name+"/"+n.Name] = newNetwork(n, local)
		}
	}
	return &all, nil
}

type listedForward struct {
	Listen   string          `json:"listen_address"`
	Location string          `json:"location"` // the forwards of a bridge belong to one member
	Default  forwardTarget   `json:"config"`
	Ports    []forwardTarget `json:"ports"`
}

type forwardTarget struct {
	Address string `json:"target_address"`
}

func newNetwork(r resource, forwards []listedForward) network {
	n := network{Bridge: r.Type == "bridge"}
	if p, _ := netip.ParsePrefix(r.Config["ipv6.address"]); p.Bits() == 64 && !r.enabled("ipv6.dhcp.stateful") {
		n.SLAAC = p.Masked()
	}
	var snat []netip.Addr // all instances of the network send from these, so a forward does not make one of them the holder
	for _, key := range []string{"ipv4.nat.address", "ipv6.nat.address", "volatile.network.ipv4.address", "volatile.network.ipv6.address"} {
		snat = append(snat, addressesIn(r.Config[key])...)
	}
	for _, f := range forwards {
		listen, err := netip.ParseAddr(f.Listen)
		if err != nil || slices.Contains(snat, listen) {
			continue
		}
		for _, to := range append(f.Ports, f.Default) {
			if target, err := netip.ParseAddr(to.Address); err == nil {
				n.Forwards = append(n.Forwards, forward{Listen: listen, Target: target})
			}
		}
	}
	return n
}
