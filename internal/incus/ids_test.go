package incus

import (
	"fmt"
	"strings"
	"testing"

	"github.com/palisade/palisade/fsm"
)

const testUUID = "9c3353bb-874c-471e-a72c-25e9be7a7813"

// container makes an instance from "PROJECT NAME STATUS TAP". All have the same UUID and MAC address, as imports do.
func container(text string) instance {
	f := strings.Fields(text)
	return instance{
		Project: f[0], Name: f[1], Status: f[2], Type: "container", Devices: map[string]device{"eth0": {Type: "nic"}},
		Config: map[string]string{uuidKey: testUUID, "volatile.eth0.hwaddr": "02:00:00:00:00:01", "volatile.eth0.host_name": f[3]},
	}
}

func TestIDsOwnersAndTaps(t *testing.T) {
	inA := container("a web Running t1")
	cards, _ := inA.nics(nil)
	ofB := fsm.VM{ID: testUUID, Name: "web", Owner: "b"}
	scripted := fsm.VM{ID: "incus-a-web", Name: "web", NICs: cards}
	for _, c := range []struct {
		name      string
		known     fsm.VM
		all, want string
	}{
		{"default project", fsm.VM{}, "default web Running t1", "UUID web() t1"},
		{"stopped copy", ofB, "b copy Stopped t1, b web Running t1", "UUID web(b) t1"},
		{"running copy", ofB, "b copy Running t2, b web Running t1", "UUID web(b) t1 t2"},
		{"stopped copy of another project", ofB, "a web Stopped t1, b web Running t1", "UUID web(b) t1"},
		{"running copy of another project", ofB, "a web Running t2, b web Running t1", "COPY web(a) t2, UUID web(b) t1"},
		{"original is deleted", fsm.VM{ID: inA.copyID()}, "a web Running t2", "COPY web(a) t2"},
		{"original is elsewhere", fsm.VM{ID: testUUID, Owner: "b", Node: "n2", State: fsm.VMRunning}, "a web Running t2", "COPY web(a) t2"},
		{"moved to another project", ofB, "a web Running t1", "UUID web(a) t1"},
		{"stopped with a reserved tap", ofB, "b web Stopped incus-1", "UUID web(b) incus-1"},
		{"stopped with the uplink as tap", ofB, "b web Stopped eth0", "UUID web(b)"},
		{"stopped with another's tap", ofB, "a web Running incus-1, b web Stopped incus-1", "COPY web(a) incus-1, UUID web(b)"},
		{"named id, renamed", scripted, "a shop Running t1", "incus-a-web shop(a) t1"},
		{"named id, copied", scripted, "a copy Running t2, a web Running t1", "incus-a-web web(a) t1 t2"},
		{"named id, new MAC, declared owner", fsm.VM{ID: "incus-a-web", Name: "web", Owner: "42"}, "a web Running t1", "incus-a-web web() t1"},
		{"named id of another node", fsm.VM{ID: "incus-a-web", Name: "web", Node: "n2"}, "a web Running t1", "UUID web(a) t1"},
		{"named id of a deleted VM", fsm.VM{ID: "incus-a-web", Name: "web", State: fsm.VMGone}, "a web Running t1", "UUID web(a) t1"},
	} {
		known := knownVMs{byID: func(id string) *fsm.VM { return map[string]*fsm.VM{c.known.ID: &c.known}[id] }}
		if isNamed(c.known.ID) {
			known.named = []*fsm.VM{&c.known}
		}
		var all []instance
		for text := range strings.SplitSeq(c.all, ",") {
			all = append(all, container(text))
		}
		known.identify(all, nil)
		var vms []string
		for _, vm := range listing(new(server).own(all), known).VMs {
			words := []string{fmt.Sprintf("%s %s(%s)", vm.ID, vm.Name, vm.Owner)}
			for _, nic := range vm.NICs {
				words = append(words, nic.Tap)
			}
			vms = append(vms, strings.TrimSpace(strings.Join(words, " ")))
		}
		if got := strings.NewReplacer(inA.copyID(), "COPY", testUUID, "UUID").Replace(strings.Join(vms, ", ")); got != c.want {
			t.Errorf("%s: %s, want %s", c.name, got, c.want)
		}
	}
}
