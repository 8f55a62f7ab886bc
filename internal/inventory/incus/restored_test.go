package incus

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
)

func TestAnInstanceKeepsItsIDWhenItsUUIDChanges(t *testing.T) {
	made := func(name, uuid string, created int64) instance {
		in := container("a " + name + " Running t" + name)
		in.Config[uuidKey], in.CreatedAt = uuid, time.Unix(1e9, created)
		return in
	}
	web, copied, restored := made("web", testUUID, 1), made("copy", newUUID, 2), made("copy", testUUID, 2)
	type list = []instance
	for _, c := range []struct {
		name                    string
		before, after           list
		restart, noFingerprints bool
		want                    string
	}{
		{"restored", list{web, copied}, list{web, restored}, false, true, "NEW copy, UUID web"},
		{"agent restarted", list{web, copied}, list{web, restored}, true, false, "NEW copy, UUID web"},
		{"restarted during an upgrade", list{web, copied}, list{web, restored}, true, true, "NEW copy, UUID web"},
		{"original deleted, and its name taken", list{web, copied}, list{made("web", testUUID, 2)}, true, false, "NEW web"},
		{"original takes the deleted copy's name", list{web, copied}, list{made("copy", testUUID, 1)}, true, true, "UUID copy"},
		{"name reused", list{web}, list{made("web", newUUID, 3)}, false, false, "NEW web"},
		{"import gets a new UUID", list{web, made("copy", testUUID, 1)}, list{web, made("copy", newUUID, 1)}, false, false, "NEW copy, UUID web"},
		{"import restored", list{web, made("copy", newUUID, 1)}, list{web, made("copy", testUUID, 1)}, true, false, "NEW copy, UUID web"},
	} {
		d, registry := new(driver), map[string]*fsm.VM{}
		known := knownVMs{all: maps.Values(registry), byID: func(id string) *fsm.VM { return registry[id] }}
		for _, vm := range d.update(slices.Clone(c.before), known, true).VMs {
			if c.noFingerprints {
				vm.Fingerprint = ""
			}
			registry[vm.ID] = &fsm.VM{ID: vm.ID, Name: vm.Name, Owner: vm.Owner, Fingerprint: vm.Fingerprint}
		}
		if c.restart {
			d = new(driver)
		}
		for look := range 2 {
			var vms []string
			for _, vm := range d.update(slices.Clone(c.after), known, true).VMs {
				vms = append(vms, vm.ID+" "+vm.Name)
			}
			if got := strings.NewReplacer(newUUID, "NEW", testUUID, "UUID").Replace(strings.Join(vms, ", ")); got != c.want {
				t.Errorf("%s, look %d: %s, want %s", c.name, look, got, c.want)
			}
		}
	}
}
