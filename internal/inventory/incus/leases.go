package incus

import (
	"errors"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/inventory"
	"github.com/palisade/palisade/internal/inventory/output"
)

// lease is an address that the DHCP server of a bridge has for a MAC address.
type lease struct {
	Address netip.Addr `json:"address"`
	// Static is true if the daemon has reserved the address. Other leases come from requests, in which a guest can name any MAC address.
	Static bool `json:"static,omitempty"`
}

// leases has the leases on this node by the key of their network.
type leases map[string]map[fsm.MAC][]lease

// readLeases reads dnsmasq's files in the daemon's directory. The API would need a request for each project, would pass each on to all
// members of a cluster, and does not say which addresses the daemon has reserved by itself.
func readLeases(dir string) (*leases, error) {
	bridges, err := os.ReadDir(filepath.Join(dir, "networks"))
	if unlessMissing(err) != nil {
		return nil, err
	}
	all := leases{}
	for _, bridge := range bridges {
		if !bridge.IsDir() {
			continue
		}
		path, byMAC := filepath.Join(dir, "networks", bridge.Name()), map[fsm.MAC][]lease{}
		if err := errors.Join(addStaticLeases(byMAC, path), addDynamicLeases(byMAC, path)); err != nil {
			return nil, err
		}
		all[defaultProject+"/"+bridge.Name()] = byMAC
	}
	return &all, nil
}

func unlessMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// addStaticLeases reads a file for each NIC, with a line such as "MAC,192.0.2.7,[2001:db8::7],name".
func addStaticLeases(byMAC map[fsm.MAC][]lease, dir string) error {
	files, err := os.ReadDir(filepath.Join(dir, "dnsmasq.hosts"))
	for _, file := range files {
		data, err := inventory.ReadFile(filepath.Join(dir, "dnsmasq.hosts", file.Name()), output.MaxBytes)
		if unlessMissing(err) != nil {
			return err
		}
		first, rest, _ := strings.Cut(string(data), ",")
		if mac, err := fsm.ParseMAC(first); err == nil {
			for _, address := range addressesIn(rest) {
				byMAC[mac] = append(byMAC[mac], lease{Address: address, Static: true})
			}
		}
	}
	return unlessMissing(err)
}

// maxLeases limits the leases of a NIC, because a guest can ask for any number of them.
const maxLeases = 8

// addDynamicLeases reads lines of the form "expiry MAC address name client-id". Those of DHCPv6 have no MAC address, but most client ids
// end in one.
func addDynamicLeases(byMAC map[fsm.MAC][]lease, dir string) error {
	data, err := inventory.ReadFile(filepath.Join(dir, "dnsmasq.leases"), output.MaxBytes)
	for line := range strings.Lines(string(data)) {
		fields := strings.Fields(line)
		if len(fields) != 5 {
			continue
		}
		address, _ := inventory.Address(fields[2])
		client := fields[1]
		if address.Is6() {
			client = fields[4][max(0, len(fields[4])-len("00:00:00:00:00:00")):]
		}
		if mac, err := fsm.ParseMAC(client); err == nil && address.IsValid() && len(byMAC[mac]) < maxLeases {
			byMAC[mac] = append(byMAC[mac], lease{Address: address})
		}
	}
	return unlessMissing(err)
}

// addressesIn returns the addresses in a list with commas, and skips its other words.
func addressesIn(list string) (addresses []netip.Addr) {
	for word := range strings.SplitSeq(list, ",") {
		if address, err := inventory.Address(strings.Trim(word, "[] \n")); err == nil {
			addresses = append(addresses, address)
		}
	}
	return addresses
}
