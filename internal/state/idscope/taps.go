package idscope

import (
	"regexp"
	"strconv"
	"strings"

	"github.com/palisade/palisade/fsm"
)

// proxmoxNICs is how many NICs a guest of Proxmox VE can have: net0 to net31.
const proxmoxNICs = 32

var proxmoxTapForm = regexp.MustCompile(`^((?:tap|veth)[0-9]+i)[0-9]+$`)

// ProxmoxTaps returns the names of all host interfaces that a VM can get on a Proxmox VE node whose ids have this prefix. There are none if
// the prefix is empty, or the VM belongs to another scope.
func ProxmoxTaps(prefix string, vm *fsm.VM) (taps []string) {
	number, inScope := strings.CutPrefix(vm.ID, prefix)
	if prefix == "" || !inScope || !isNumber(number) {
		return nil
	}
	stem := "tap" + number + "i"
	if vm.Kind == "lxc" {
		stem = "veth" + number + "i"
	}
	for i := range proxmoxNICs {
		taps = append(taps, stem+strconv.Itoa(i))
	}
	return taps
}

// LastProxmoxTap returns the last of the ProxmoxTaps to which a name belongs, or "" if the name has another form.
func LastProxmoxTap(name string) string {
	match := proxmoxTapForm.FindStringSubmatch(name)
	if match == nil {
		return ""
	}
	return match[1] + strconv.Itoa(proxmoxNICs-1)
}
