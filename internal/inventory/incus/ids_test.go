package incus

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/fsm"
)

const testUUID, newUUID = "9c3353bb-874c-471e-a72c-25e9be7a7813", "00000000-874c-471e-a72c-25e9be7a7813"

// container makes an instance from "PROJECT NAME STATUS TAP". All have the same UUID and MAC address, as imports do. Only the
// status "New" has another UUID, and "Error" is unreadable.
func container(text string) instance {
	f := strings.Fields(text)
	uuid := testUUID
	switch f[2] {
	case statusError:
		return instance{Project: f[0], Name: f[1], Status: statusError}
	case "New":
		uuid = newUUID
	}
	return instance{
		Project: f[0], Name: f[1], Status: f[2], Type: "container", Devices: map[string]device{"eth0": {Type: "nic"}},
		Config: map[string]string{uuidKey: uuid, "volatile.eth0.hwaddr": "02:00:00:00:00:01", "volatile.eth0.host_name": f[3]},
	}
}

func TestIDsOwnersAndTaps(t *testing.T) {
	inA := container("a web Running t1")
	nics, _ := inA.nics(nil)
	ofB := fsm.VM{ID: testUUID, Name: "web", Owner: "b"}
	scripted := fsm.VM{ID: "incus-a-web", Name: "web", NICs: nics}
	onTap := fsm.VM{ID: testUUID, Name: "web", Owner: "a", NICs: nics}
	moved := func(owner string) fsm.VM { return fsm.VM{ID: "incus-a-web", Name: "web", Owner: owner, NICs: nics} }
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
		{"import into the owner's project", ofB, "default web Stopped t1; b web Running t2, default web Stopped t1",
			"COPY web(b) t2, UUID web()"},
		{"import, agent restarted", onTap, "a web Running t2, default web Running t1", "COPY web(a) t2, UUID web() t1"},
		{"import, node restarted", onTap, "a web Stopped t1, default web Running t3", "UUID web() t3"},
		{"unreadable", fsm.VM{}, "a web Running t1; a web Error, a db New t2", "NEW db(a) t2, UUID web(a) t1"},
		{"unreadable, agent restarted", onTap, "a web Error, b web Stopped t1", "UUID web(a) t1"},
		{"named id, moved", moved("a"), "b web Running t1", "incus-a-web web(b) t1"},
		{"named id, moved again", moved("b"), "b web Running t1; c web Stopped t1; c web Running t1", "incus-a-web web(c) t1"},
		{"named id, moved, declared owner", moved("42"), "a web Running t1; b web Running t1", "incus-a-web web() t1"},
		{"named id, name reused", fsm.VM{ID: "incus-a-web", Name: "web"}, "a web Running t1;; a web New t2", "NEW web(a) t2"},
		{"named id of a longer project", fsm.VM{ID: "incus-a-42-web", Name: "web"}, "a web Running t1", "UUID web(a) t1"},
	} {
		if got := looks(new(driver), &c.known, true, c.all); got != c.want {
			t.Errorf("%s: %s, want %s", c.name, got, c.want)
		}
	}
}

// looks gives the driver lists that are separated by semicolons, and describes the last listing. The registry has one VM.
func looks(d *driver, registered *fsm.VM, current bool, lists string) string {
	known := knownVMs{
		all:  slices.Values([]*fsm.VM{registered}),
		byID: func(id string) *fsm.VM { return map[string]*fsm.VM{registered.ID: registered}[id] },
	}
	if isNamed(registered.ID) {
		known.named = []*fsm.VM{registered}
	}
	var vms []string
	for list := range strings.SplitSeq(lists, ";") {
		var all []instance
		for text := range strings.FieldsFuncSeq(list, func(r rune) bool { return r == ',' }) {
			all = append(all, container(text))
		}
		vms = nil
		for _, vm := range d.update(all, known, current).VMs {
			if strings.HasPrefix(vm.ID, testUUID+".") {
				vm.ID = "COPY"
			}
			words := []string{fmt.Sprintf("%s %s(%s)", vm.ID, vm.Name, vm.Owner)}
			for _, nic := range vm.NICs {
				words = append(words, nic.Tap)
			}
			vms = append(vms, strings.TrimSpace(strings.Join(words, " ")))
		}
	}
	return strings.NewReplacer(newUUID, "NEW", testUUID, "UUID").Replace(strings.Join(vms, ", "))
}

func TestAnOutdatedRegistryOnlyDelaysUnknownInstances(t *testing.T) {
	var d driver
	if got := looks(&d, &fsm.VM{ID: testUUID}, false, "a web Running t1, a db New t2"); got != "UUID web(a) t1" || !d.waiting.Load() {
		t.Errorf("%s, waiting: %t", got, d.waiting.Load())
	}
}

func TestCopyOrMigrationFromAStandaloneNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for state, want := range map[fsm.VMState]string{fsm.VMRunning: "COPY web() t1", fsm.VMStopped: "UUID web() t1"} {
			d, original := new(driver), &fsm.VM{ID: testUUID, Node: "n2", State: fsm.VMRunning}
			if got := looks(d, original, true, "default web Running t1"); got != "" {
				t.Errorf("at first: %s", got)
			}
			time.Sleep(migrationGrace)
			original.State = state
			if got := looks(d, original, true, "default web Running t1"); got != want {
				t.Errorf("the original is %s: %s, want %s", state, got, want)
			}
		}
	})
}
