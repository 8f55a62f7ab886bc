package openvz

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/inventory"
)

// device is a network device in the Hardware of prlctl's list. Older versions don't print dev.
type device struct {
	Dev  string `json:"dev"`  // interface on the host
	Type string `json:"type"` // "routed", "bridge", "direct" and others; a device of a virtual network has none
	MAC  string `json:"mac"`  // "001C42E1A819"
	IPs  string `json:"ips"`  // "192.0.2.7/255.255.255.0 2001:DB8:0:0:0:0:0:7/64 "
}

// hardwareList has the entries of Hardware by name.
type hardwareList map[string]json.RawMessage

// UnmarshalJSON keeps all routed devices of a container, although prlctl calls each of them venet0.
func (h *hardwareList) UnmarshalJSON(data []byte) error {
	*h = hardwareList{}
	entries := json.NewDecoder(bytes.NewReader(data))
	if open, err := entries.Token(); err != nil || open != json.Delim('{') {
		return errors.New("the field Hardware is not an object")
	}
	for routed := 0; entries.More(); {
		var entry json.RawMessage
		key, err := entries.Token()
		if err := errors.Join(err, entries.Decode(&entry)); err != nil {
			return err
		}
		name := fmt.Sprint(key)
		if name == "venet0" {
			name = fmt.Sprint("venet", routed)
			routed++
		}
		(*h)[name] = entry
	}
	return nil
}

// environment reads one element of prlctl's list: a container or a VM.
func environment(data []byte) (inventory.Seen, []string, error) {
	var e struct {
		ID       string       `json:"ID"`
		Name     string       `json:"Name"`
		Type     string       `json:"Type"`
		State    string       `json:"State"`
		Hardware hardwareList `json:"Hardware"`
	}
	if err := json.Unmarshal(inventory.SpellJSON(data), &e); err != nil {
		return inventory.Seen{}, nil, err
	}
	vm := inventory.VM{ID: strings.ToLower(strings.Trim(e.ID, "{}")), Name: e.Name}
	if !uuidForm.MatchString(vm.ID) {
		return inventory.Seen{}, nil, fmt.Errorf("ID: %q is not a UUID", e.ID)
	}
	if vm.Name == "" {
		vm.Name = vm.ID
	}
	var odd []string
	switch e.Type {
	case "CT":
		vm.Kind = "openvz"
	case "VM":
		vm.Kind = "kvm"
	default:
		odd = append(odd, fmt.Sprintf("%s: Type %q is not known", vm.ID, e.Type))
	}
	phase, moving, known := state(e.State)
	if vm.Phase = phase; !known {
		odd = append(odd, fmt.Sprintf("%s: State %q does not say whether it runs", vm.ID, e.State))
	}
	for _, name := range devices(e.Hardware) {
		nic, problems := netDevice(e.Hardware[name])
		for _, p := range problems {
			odd = append(odd, fmt.Sprintf("%s: %s: %s", vm.ID, name, p))
		}
		vm.NICs = append(vm.NICs, nic)
	}
	vm.Devices = hardwareDevices(e.Hardware)
	odd = append(odd, bound(&vm)...)
	return inventory.Seen{VM: vm, Moving: moving, Unclear: !known}, odd, nil
}

// state translates a state that prlctl prints. known is false for "invalid", which prlctl prints while it can't find out the state.
func state(s string) (phase fsm.Phase, moving, known bool) {
	switch s {
	case "stopped", "suspended", "mounted":
		return fsm.PhaseStopped, false, true
	case "migrating": // on either side
		return fsm.PhaseRunning, true, true
	case "running", "paused", "starting", "restoring", "resetting", "pausing", "suspending", "stopping", "snapshoting",
		"continuing", "resuming", "syncing", "reconnecting", "compacting", "del_snapshot":
		return fsm.PhaseRunning, false, true
	}
	return "", false, false
}

// devices returns the names of the network devices in order: the routed ones of a container, then net0, net1, …
func devices(hardware map[string]json.RawMessage) []string {
	var names []string
	for name := range hardware {
		if kind := strings.TrimRight(name, "0123456789"); kind != name && (kind == "net" || kind == "venet") {
			names = append(names, name)
		}
	}
	slices.SortFunc(names, func(a, b string) int {
		return cmp.Or(cmp.Compare(b[0], a[0]), len(a)-len(b), strings.Compare(a, b))
	})
	return names
}

func netDevice(data []byte) (nic fsm.NIC, odd []string) {
	var d device
	if err := json.Unmarshal(data, &d); err != nil {
		return nic, []string{err.Error()}
	}
	if d.Type == "direct" { // a NIC of the node
		nic.Network, d.Dev = fsm.NetworkHostdev, ""
	}
	if d.MAC != "" {
		var err error
		if nic.MAC, err = plainMAC(d.MAC); err != nil {
			odd = append(odd, "mac: "+err.Error())
		}
	}
	var err error
	if nic.Tap, err = tapName(d.Dev); err != nil {
		odd = append(odd, "dev: "+err.Error())
		nic.Tap = ""
	}
	for ip := range strings.FieldsSeq(d.IPs) {
		a, err := address(ip)
		if err != nil {
			odd = append(odd, "ips: "+err.Error())
			continue
		}
		nic.Addresses = append(nic.Addresses, a)
	}
	return nic, odd
}

// plainMAC reads "001C42E1A819", and forms with separators.
func plainMAC(s string) (fsm.MAC, error) {
	if len(s) != 12 {
		return fsm.ParseMAC(s)
	}
	parts := make([]byte, 0, 17)
	for i := 0; i < len(s); i += 2 {
		if i > 0 {
			parts = append(parts, ':')
		}
		parts = append(parts, s[i], s[i+1])
	}
	return fsm.ParseMAC(string(parts))
}

// events calls hint at once, and after each change of a VM that prlctl monitor prints. The monitor may miss changes, so they are only hints
// to read the list again.
func events(r io.Reader, hint func()) error {
	lines := bufio.NewReaderSize(r, 4<<10)
	hint()
	for {
		// A customer can't forge the texts that are matched below, because quotation marks in names are escaped. Events about the progress
		// of tasks have numeric types, so they cause no hint.
		line, err := lines.ReadSlice('\n')
		if bytes.Contains(line, []byte(`"event_type": "VM_`)) {
			hint()
		}
		if bytes.Contains(line, []byte(`"event_type": 100403`)) { // prl-disp has ended; prlctl goes on, but hears nothing any more
			return errors.New("prlctl monitor has lost its connection")
		}
		if err != nil && !errors.Is(err, bufio.ErrBufferFull) {
			return err
		}
	}
}
