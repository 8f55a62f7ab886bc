package openvz

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/inventory"
	"github.com/palisade/palisade/internal/state/vmdevice"
)

var (
	ctidForm = regexp.MustCompile(`^[1-9][0-9]{0,9}$`)
	uuidForm = regexp.MustCompile(`^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)
)

// container reads one element of vzlist's list. conf returns the config file of a container. The returned strings describe values that it
// had to ignore.
func container(data []byte, prefix string, conf func(string) ([]byte, error)) (inventory.Seen, []string, error) {
	var ct struct {
		CTID         json.RawMessage `json:"ctid"` // a number in OpenVZ 6, a string since OpenVZ 7
		Name         *string         `json:"name"`
		Hostname     *string         `json:"hostname"`
		Status       string          `json:"status"`
		IP           []string        `json:"ip"`
		ConfiguredIP *[]string       `json:"configured_ip"` // since OpenVZ 7
	}
	if err := json.Unmarshal(inventory.SpellJSON(data), &ct); err != nil {
		return inventory.Seen{}, nil, err
	}
	ctid := strings.ToLower(strings.Trim(string(ct.CTID), `"`))
	vm := inventory.VM{ID: ctid, Kind: "openvz"}
	switch {
	case ctidForm.MatchString(ctid):
		vm.ID = prefix + ctid
	case !uuidForm.MatchString(ctid):
		return inventory.Seen{}, nil, fmt.Errorf("ctid: %q is neither a number nor a UUID", ctid)
	}
	vm.Name = vm.ID
	for _, name := range []*string{ct.Hostname, ct.Name} {
		if name != nil && *name != "" && *name != "-" { // vzlist prints a dash for no name
			vm.Name = *name
		}
	}
	var odd []string
	unclear := false
	switch ct.Status {
	case "running", "paused":
		vm.Phase = fsm.PhaseRunning
	case "stopped", "mounted", "suspended":
		vm.Phase = fsm.PhaseStopped
	default:
		unclear = true
		odd = append(odd, fmt.Sprintf("%s: status %q does not say whether it runs", vm.ID, ct.Status))
	}
	text, err := conf(ctid)
	if err != nil {
		return inventory.Seen{}, nil, err
	}
	version6 := !bytes.HasPrefix(ct.CTID, []byte(`"`))
	nics, routed, problems := interfaces(text, ctid, version6)
	for _, p := range problems {
		odd = append(odd, vm.ID+": NETIF: "+p)
	}
	// Only OpenVZ 6 has trustworthy addresses in the field ip: those that venet lets through, as the kernel lists them. Later
	// versions read this field inside the container, where the customer can add any address.
	var addresses []string
	switch {
	case ct.ConfiguredIP != nil:
		addresses = *ct.ConfiguredIP
	case !version6:
		addresses = strings.Fields(setting(text, addressLine))
	default:
		addresses = ct.IP
	}
	// The list also has the addresses of bridged interfaces. All others belong to the container's venet0.
	var venet fsm.NIC
	for _, text := range addresses {
		a, err := address(text)
		if err != nil {
			odd = append(odd, fmt.Sprintf("%s: ip: %s", vm.ID, err))
			continue
		}
		bridged := slices.ContainsFunc(nics, func(n fsm.NIC) bool { return slices.Contains(n.Addresses, a) })
		if !bridged && !a.IsUnspecified() && !slices.Contains(venet.Addresses, a) {
			venet.Addresses = append(venet.Addresses, a)
		}
	}
	switch {
	case routed >= 0:
		nics[routed].Addresses = append(nics[routed].Addresses, venet.Addresses...)
	case len(venet.Addresses) > 0: // it gets its veth at the first start, or never before OpenVZ 9
		nics = append([]fsm.NIC{venet}, nics...)
	}
	vm.NICs, vm.Devices = nics, containerDevices(text)
	odd = append(odd, bound(&vm)...)
	return inventory.Seen{VM: vm, Unclear: unclear}, odd, nil
}

// bound removes interfaces and addresses beyond the limits of the state machine, which would refuse the VM.
func bound(vm *inventory.VM) (odd []string) {
	if len(vm.NICs) > fsm.MaxNICs {
		odd = append(odd, fmt.Sprintf("%s: more than %d interfaces", vm.ID, fsm.MaxNICs))
		vm.NICs, vm.Devices = vm.NICs[:fsm.MaxNICs], append(vm.Devices, vmdevice.ExcessNICs())
	}
	left := fsm.MaxVMAddresses
	for i := range vm.NICs {
		n := &vm.NICs[i]
		if len(n.Addresses) > left {
			odd = append(odd, fmt.Sprintf("%s: more than %d addresses", vm.ID, fsm.MaxVMAddresses))
			n.Addresses = n.Addresses[:left]
		}
		left -= len(n.Addresses)
	}
	return odd
}

// address reads an address with or without a mask: "192.0.2.7", "192.0.2.7/255.255.255.0", "2001:DB8::7/64".
func address(s string) (netip.Addr, error) {
	s, _, _ = strings.Cut(s, "/")
	return inventory.Address(s)
}

// tapName returns the name of an interface on the host, or "" if several containers share the interface.
func tapName(s string) (string, error) {
	if strings.HasPrefix(s, "venet") {
		return "", nil // shared by all containers of the node
	}
	return s, inventory.CheckTap(s)
}

const maxConf = 256 << 10 // bytes of a config file

// Lines of a config file: the veth interfaces, and the addresses of venet. The file is a shell script, but the tools write and read only
// this form.
var (
	netifLine   = regexp.MustCompile(`(?m)^[ \t]*NETIF=(?:"([^"\n]*)"|'([^'\n]*)'|([^"'\s#]*))`)
	addressLine = regexp.MustCompile(`(?m)^[ \t]*IP_ADDRESS=(?:"([^"\n]*)"|'([^'\n]*)'|([^"'\s#]*))`)
)

// setting returns the value in the last line that matches, because that one counts for the shell.
func setting(conf []byte, line *regexp.Regexp) string {
	matches := line.FindAllSubmatch(conf, -1)
	if len(matches) == 0 {
		return ""
	}
	return string(slices.Concat(matches[len(matches)-1][1:]...))
}

// interfaces reads the veth interfaces of a container from its config file:
//
//	NETIF="ifname=eth0,bridge=vzbr0,mac=00:18:51:01:02:03,host_ifname=veth101.0,host_mac=…;ifname=eth1,…"
//	NETIF="ifname=eth0,…,ip=192.0.2.1/255.255.255.0:192.0.2.2/255.255.255.0,ip6=2001:db8::1/64,2001:db8::2/64"
//	NETIF="ifname=venet0,mac=C4:37:72:01:02:03,host_mac=…,host_ifname=veth72010203,type=routed"
//
// routed is the index of the veth that is called venet0 inside the container, or -1. Where host_ifname is not given, the tools name the
// interface after its MAC address, and those of version 6 after container and number.
func interfaces(conf []byte, ctid string, version6 bool) (nics []fsm.NIC, routed int, odd []string) {
	routed = -1
	for one := range strings.SplitSeq(setting(conf, netifLine), ";") {
		if strings.TrimSpace(one) == "" {
			continue
		}
		var nic fsm.NIC
		var inside, tap string
		// ip6 is always the last parameter, because its addresses are separated by commas as well.
		params, ip6, _ := strings.Cut(one, "ip6=")
		addresses := strings.Split(ip6, ",")
		for param := range strings.SplitSeq(params, ",") {
			key, value, _ := strings.Cut(strings.TrimSpace(param), "=")
			var err error
			switch key {
			case "ifname":
				inside = value
			case "host_ifname":
				tap = value
			case "mac":
				nic.MAC, err = fsm.ParseMAC(value)
			case "ip":
				addresses = append(strings.Split(value, ":"), addresses...)
			}
			if err != nil {
				odd = append(odd, fmt.Sprintf("%s: %s", key, err))
			}
		}
		for _, text := range addresses {
			if text == "" {
				continue
			}
			a, err := address(text)
			if err != nil {
				odd = append(odd, "ip: "+err.Error())
				continue
			}
			nic.Addresses = append(nic.Addresses, a)
		}
		switch {
		case tap != "":
		case version6:
			tap = "veth" + ctid + "." + digits(inside)
		case nic.MAC != fsm.MAC{}:
			tap = fmt.Sprintf("veth%x", nic.MAC[2:])
		}
		if inside == "venet0" {
			routed = len(nics)
		}
		var err error
		if nic.Tap, err = tapName(tap); err != nil {
			odd = append(odd, "host_ifname: "+err.Error())
			nic.Tap = ""
		}
		nics = append(nics, nic)
	}
	return nics, routed, odd
}

// digits returns the number at the end of an interface's name, as vzctl does: 0 if there is none.
func digits(ifname string) string {
	n := ifname[len(strings.TrimRight(ifname, "0123456789")):]
	if n = strings.TrimLeft(n, "0"); n == "" {
		return "0"
	}
	return n
}

// confDir is the directory of the containers' config files.
type confDir string

// read returns the config file of a container, nil if it has none. A file that exists but can't be read is an error, because only this file
// lists the veth interfaces of the container.
func (d confDir) read(ctid string) ([]byte, error) {
	data, err := inventory.ReadFile(filepath.Join(string(d), ctid+".conf"), maxConf)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case errors.Is(err, fs.ErrPermission):
		return nil, fmt.Errorf("%w: since OpenVZ 7, only root may read this file; list the containers with prlctl, which does not need it", err)
	}
	return data, err
}
