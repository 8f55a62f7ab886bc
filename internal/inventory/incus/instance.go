package incus

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/inventory"
	"github.com/palisade/palisade/internal/inventory/poll"
	"github.com/palisade/palisade/internal/state/vmdevice"
	"github.com/palisade/palisade/internal/util/platform"
)

const (
	uuidKey       = "volatile.uuid"
	statusStopped = "Stopped"
	statusError   = "Error"
)

// instance is a container or VM as the API lists it.
type instance struct {
	Name      string            `json:"name"`
	Project   string            `json:"project"`
	Location  string            `json:"location"` // the cluster member
	Type      string            `json:"type"`
	Status    string            `json:"status"`
	CreatedAt time.Time         `json:"created_at,omitzero"`
	Config    map[string]string `json:"expanded_config"`
	Devices   map[string]device `json:"expanded_devices"`

	// These fields are not the daemon's, see inspect.
	Inspected bool     `json:"palisade_inspected,omitempty"`
	RawKeys   []string `json:"palisade_raw_keys,omitempty"`

	id           string  // set by identify
	earlierUUID  string  // replaces the UUID in Config, see keepUUIDs
	projectOwner string  // with a named id: the registry's owner, unless that was declared
	remote       bool    // it is on another member of the cluster
	registered   *fsm.VM // stands in for Devices if the daemon can't read the instance

	assignments  []fsm.Assignment // see addressBook.assign
	addressError string
}

type device struct {
	Type     string `json:"type"`
	NICType  string `json:"nictype,omitempty"`
	Network  string `json:"network,omitempty"` // the name of a managed network
	MAC      string `json:"hwaddr,omitempty"`
	HostName string `json:"host_name,omitempty"`
	IPv4     string `json:"ipv4.address,omitempty"`
	IPv6     string `json:"ipv6.address,omitempty"`
	Source   string `json:"source,omitempty"`
	Path     string `json:"path,omitempty"`
	Listen   string `json:"listen,omitempty"`
	Connect  string `json:"connect,omitempty"`
	Bind     string `json:"bind,omitempty"`
	NAT      string `json:"nat,omitempty"`
	Parent   string `json:"parent,omitempty"`

	IPv4Routes         string `json:"ipv4.routes,omitempty"`
	IPv6Routes         string `json:"ipv6.routes,omitempty"`
	IPv4ExternalRoutes string `json:"ipv4.routes.external,omitempty"`
	IPv6ExternalRoutes string `json:"ipv6.routes.external,omitempty"`

	Proxy    proxyState `json:"palisade_proxy,omitempty"` // see inspect
	reserved bool       // see reservation
}

// reservedTap matches names that only interfaces of instances have: the daemon's random ones, and fixed ones with the manual's prefix.
// A stopped instance can name any interface, even the node's uplink, so other names don't count until it runs.
var reservedTap = regexp.MustCompile(`^((veth|tap)[0-9a-f]{8}$|incus-)`)

// owner is "" in the default project, where instances of many customers can be.
func (in *instance) owner() string {
	if in.Project == defaultProject || inventory.CheckOwner(in.Project) != nil {
		return ""
	}
	return in.Project
}

func (in *instance) tap(nicName string) string {
	fixed, actual := in.Devices[nicName].HostName, in.Config["volatile."+nicName+".host_name"]
	if in.Status == statusStopped {
		return cmp.Or(fixed, actual)
	}
	return cmp.Or(actual, fixed)
}

// nics returns the NICs, and what could not be read. tapUsers counts the NICs on this node by the name of their tap.
func (in *instance) nics(tapUsers map[string]int) (nics []fsm.NIC, odd []string) {
	if in.registered != nil {
		return in.registered.NICs, nil
	}
	valid := func(err error) bool {
		if err != nil {
			odd = append(odd, fmt.Sprintf("%s/%s: %v", in.Project, in.Name, err))
		}
		return err == nil
	}
	for _, nicName := range slices.Sorted(maps.Keys(in.Devices)) {
		d := in.Devices[nicName]
		if d.Type != "nic" {
			continue
		}
		var nic fsm.NIC
		if d.Network != "" {
			nic.ManagedBy = platform.Incus
		}
		if text := cmp.Or(d.MAC, in.Config["volatile."+nicName+".hwaddr"]); text != "" {
			if mac, err := fsm.ParseMAC(text); valid(err) {
				nic.MAC = mac
			}
		}
		switch tap := in.tap(nicName); {
		case d.NICType == "physical", d.NICType == "sriov":
			nic.Network = fsm.NetworkHostdev
		case in.Type == "container" && (d.NICType == "macvlan" || d.NICType == "ipvlan"): // the interface moves into the container
			nic.Network = fsm.NetworkUnknown
		case in.Status == statusStopped && (tapUsers[tap] > 1 || !reservedTap.MatchString(tap)):
		case valid(inventory.CheckTap(tap)):
			nic.Tap = tap
		}
		for text := range strings.SplitSeq(d.IPv4+","+d.IPv6, ",") {
			text, _, _ = strings.Cut(strings.TrimSpace(text), "/")
			if text == "" || text == "none" {
				continue
			}
			if address, err := inventory.Address(text); valid(err) {
				nic.Addresses = append(nic.Addresses, address)
			}
		}
		nics = append(nics, nic)
	}
	return nics, odd
}

func (in *instance) seen(known *fsm.VM) inventory.Seen {
	vm := inventory.VM{ID: in.id, Name: in.Name, Kind: "kvm", Owner: in.owner(), Phase: fsm.PhaseRunning}
	vm.Fingerprint = in.fingerprint()
	if in.Type == "container" {
		vm.Kind = "lxc"
	}
	if in.Status == statusStopped {
		vm.Phase = fsm.PhaseStopped
	}
	if isNamed(in.id) && known != nil && known.Owner != "" && known.Owner != vm.Owner && known.Owner != in.projectOwner {
		vm.Owner = "" // the declared owner stays, or the VM would leave the blocks of that account
	}
	return inventory.Seen{VM: vm, Unclear: in.Status == statusError}
}

// listing turns this node's instances into VMs. Copies in one project are one VM with the NICs of all that run, so that a copy of a
// blocked instance is blocked, too.
func listing(local []instance, known knownVMs) (l poll.Listing) {
	tapUsers, copies := map[string]int{}, map[string][]instance{}
	for _, in := range local {
		key := in.id + "/" + in.Project
		copies[key] = append(copies[key], in)
		for nicName := range in.Devices {
			tapUsers[in.tap(nicName)]++
		}
	}
	for _, key := range slices.Sorted(maps.Keys(copies)) {
		group := copies[key]
		registered := known.byID(group[0].id)
		if len(group) > 1 {
			l.Odd = append(l.Odd, fmt.Sprintf("%s and %s have the id %s, and count as one VM", group[0].Name, group[1].Name, group[0].id))
		}
		if i := slices.IndexFunc(group, func(in instance) bool { return registered != nil && in.Name == registered.Name }); i > 0 {
			group[0], group[i] = group[i], group[0]
		}
		shown := slices.DeleteFunc(slices.Clone(group), func(in instance) bool { return in.Status == statusStopped })
		if len(shown) == 0 {
			shown = group[:1]
		}
		vm := shown[0].seen(registered)
		for _, in := range shown {
			vm.Devices = append(vm.Devices, in.otherDevices()...)
			vm.Assignments, vm.AddressError = append(vm.Assignments, in.assignments...), cmp.Or(vm.AddressError, in.addressError)
			nics, odd := in.nics(tapUsers)
			vm.NICs, l.Odd = append(vm.NICs, nics...), append(l.Odd, odd...)
		}
		if len(vm.NICs) > fsm.MaxNICs { // the registry would refuse the whole VM
			vm.NICs, vm.Devices = vm.NICs[:fsm.MaxNICs], append(vm.Devices, vmdevice.ExcessNICs())
			l.Odd = append(l.Odd, fmt.Sprintf("%s: only the first %d NICs can be blocked", vm.ID, fsm.MaxNICs))
		}
		l.VMs = append(l.VMs, vm)
	}
	return l
}
