//test:race events arrive while domains are listed

package libvirt

import (
	"strings"
	"testing"
)

func TestUnenforceableDevices(t *testing.T) {
	for config, want := range map[string]string{
		`<devices><disk/><graphics type="vnc"/><serial type="tcp"><source mode="bind"/></serial></devices>`: "",
		`<devices><serial type="pty"/><serial type="tcp"><source mode="connect"/></serial></devices>`:       "serial1",
		`<devices><hostdev mode="subsystem" type="usb"/><modem/></devices>`:                                 "hostdev0 modem0",
		`<q:commandline><q:arg value="-cpu"/><q:arg value="host"/></q:commandline>`:                         "",
		`<q:commandline><q:arg value="-nic"/><q:arg value="user"/></q:commandline>`:                         "qemu:commandline",
	} {
		vm, _, err := read(`<domain xmlns:q="http://libvirt.org/schemas/domain/qemu/1.0">`+config+"</domain>", "running", t.TempDir())
		if err != nil {
			t.Fatal(err)
		}
		found := vm.Devices
		var names []string
		for _, d := range found {
			if d.Unenforceable != "" {
				names = append(names, d.Name)
			}
		}
		if got := strings.Join(names, " "); got != want {
			t.Errorf("%s: unenforceable are %q, want %q", config, got, want)
		}
	}
}
