package inventory

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/text"
)

// Lengths are checked separately: a regular expression like [a-z]{1,255} takes milliseconds to compile, and every command would pay for it
// at its start.
const (
	maxID   = 255
	maxKind = 64
)

var (
	idForm   = regexp.MustCompile(`^[A-Za-z0-9._:-]+$`)
	kindForm = regexp.MustCompile(`^[a-z0-9_-]*$`)
)

// document is the JSON form of a VM. Each file of the static driver has one, and so has each line that a program prints for the exec
// driver.
type document struct {
	ID    string `json:"id"`
	Name  string `json:"name"`
	Kind  string `json:"kind"`
	Owner string `json:"owner"`
	Phase string `json:"phase"`
	NICs  []struct {
		MAC       string   `json:"mac"`
		Tap       string   `json:"tap"`
		Addresses []string `json:"addresses"`
		ManagedBy string   `json:"managed_by"`
	} `json:"nics"`
	Unenforceable []string `json:"unenforceable_devices"`
}

// Parse reads one VM as JSON:
//
//	{"id": "vm101", "name": "guest1", "kind": "kvm", "owner": "acct-42", "phase": "running",
//	 "nics": [{"mac": "52:54:00:5a:00:01", "tap": "tap101i0", "addresses": ["192.0.2.7"]}]}
//
// Bytes that are not UTF-8 are escaped, see Spell.
//
// Without a name, the id is the name. A NIC without an Ethernet address of its own (OpenVZ's venet) has no mac. A NIC whose interface on
// the host is shared or does not exist has no tap. Unknown fields are errors, and errors name the field. The tap of a stopped VM is
// dropped: the interface does not exist, and another VM may have its name now.
func Parse(data []byte) (VM, error) {
	var doc document
	dec := json.NewDecoder(bytes.NewReader(text.TrimLines(SpellJSON(data))))
	dec.DisallowUnknownFields()
	if err := dec.Decode(&doc); err != nil {
		var wrong *json.UnmarshalTypeError
		switch {
		case errors.As(err, &wrong) && wrong.Field == "":
			return VM{}, fmt.Errorf("is a JSON %s, want an object", wrong.Value)
		case wrong != nil:
			return VM{}, fmt.Errorf("%s: is a JSON %s, want %s", wrong.Field, wrong.Value, wrong.Type)
		}
		return VM{}, err
	}
	if _, err := dec.Token(); !errors.Is(err, io.EOF) {
		return VM{}, errors.New("more than one JSON value")
	}
	return doc.vm()
}

func (doc document) vm() (VM, error) {
	// The customer may have chosen the name, so no name is refused: the state machine replaces characters that can't be shown. Other values
	// that the state machine would refuse are refused here, because the agent would propose them again and again.
	if len(doc.ID) > maxID || !idForm.MatchString(doc.ID) {
		return VM{}, errors.New("id: want 1 to 255 of A-Z a-z 0-9 . _ : -")
	}
	if len(doc.Kind) > maxKind || !kindForm.MatchString(doc.Kind) {
		return VM{}, errors.New("kind: want at most 64 of a-z 0-9 _ -")
	}
	if err := CheckOwner(doc.Owner); err != nil {
		return VM{}, fmt.Errorf("owner: %w", err)
	}
	vm := VM{ID: doc.ID, Name: doc.Name, Kind: doc.Kind, Owner: doc.Owner, Phase: fsm.Phase(doc.Phase)}
	if vm.Name == "" {
		vm.Name = vm.ID
	}
	switch vm.Phase {
	case fsm.PhaseRunning, fsm.PhaseIncoming, fsm.PhaseStopped:
	default:
		return VM{}, fmt.Errorf("phase: is %q, want running, incoming or stopped", doc.Phase)
	}
	if len(doc.NICs) > fsm.MaxNICs {
		return VM{}, fmt.Errorf("nics: %d, want at most %d", len(doc.NICs), fsm.MaxNICs)
	}
	for i, name := range doc.Unenforceable {
		if name == "" {
			return VM{}, fmt.Errorf("unenforceable_devices[%d]: is empty, want the name of a device", i)
		}
		vm.Devices = append(vm.Devices, fsm.Device{Name: name, Type: "other", Unenforceable: "the inventory lists it as unenforceable"})
	}
	total := 0
	for i, n := range doc.NICs {
		var mac fsm.MAC
		if n.MAC != "" {
			var err error
			if mac, err = fsm.ParseMAC(n.MAC); err != nil {
				return VM{}, fmt.Errorf("nics[%d].mac: %w", i, err)
			}
		}
		if err := CheckTap(n.Tap); err != nil {
			return VM{}, fmt.Errorf("nics[%d].tap: %w", i, err)
		}
		if len(n.ManagedBy) > maxKind || !kindForm.MatchString(n.ManagedBy) {
			return VM{}, fmt.Errorf("nics[%d].managed_by: want the name of a platform, at most 64 of a-z 0-9 _ -", i)
		}
		nic := fsm.NIC{MAC: mac, Tap: n.Tap, ManagedBy: n.ManagedBy}
		if vm.Phase == fsm.PhaseStopped {
			nic.Tap = ""
		}
		if total += len(n.Addresses); total > fsm.MaxVMAddresses {
			return VM{}, fmt.Errorf("nics[%d].addresses: more than %d in all", i, fsm.MaxVMAddresses)
		}
		for j, s := range n.Addresses {
			a, err := Address(s)
			if err != nil {
				return VM{}, fmt.Errorf("nics[%d].addresses[%d]: %w", i, j, err)
			}
			nic.Addresses = append(nic.Addresses, a)
		}
		vm.NICs = append(vm.NICs, nic)
	}
	return vm, nil
}
