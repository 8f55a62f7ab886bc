package main

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/fsm"
)

func TestSetKeepsAConcurrentChange(t *testing.T) {
	for _, key := range []string{"", " --key k1"} {
		for _, c := range []struct{ set, show, before, mine, theirs string }{
			{"vm set web ", "vm show web", "--anti-spoofing off", "--address 198.51.100.99", "--owner acme"},
			{"settings set ", "settings show", "--max-vms 7", "--max-vms 4711", "--redirect-title Closed"},
		} {
			f := newEmptyEditFleet(t)
			f.expect(cli.ExitOK, "upgrade finish", "")
			f.expect(cli.ExitOK, c.set+c.before, "")
			f.beforePut <- func() { f.expect(cli.ExitOK, c.set+c.theirs, "") }
			f.expect(cli.ExitOK, c.set+c.mine+key, "")
			shown, _ := f.expect(cli.ExitOK, c.show+" -o json", "")
			for _, option := range []string{c.mine, c.theirs} {
				if value := strings.TrimSuffix(strings.Fields(option)[1], "Z"); !strings.Contains(shown, value) {
					t.Errorf("%s%s is lost: %s", c.set, option, shown)
				}
			}
			f.expect(cli.ExitOK, c.set+c.mine+key, "") // as after a lost response
		}
	}
}

func TestAccountSetKeepsAConcurrentProtection(t *testing.T) {
	f := newEmptyEditFleet(t)
	f.expect(cli.ExitOK, "account set acme --note old", "")
	until := time.Date(2099, 1, 1, 0, 0, 0, 0, time.UTC)
	f.beforePut <- func() { f.Apply(fsm.PutAccount{ID: "acme", Note: "old", DoNotBlockUntil: until}) }
	f.expect(cli.ExitOK, "account set acme --note newer", "")
	if shown, _ := f.expect(cli.ExitOK, "account show acme -o json", ""); !strings.Contains(shown, "newer") ||
		!strings.Contains(shown, "2099") {
		t.Errorf("a change is lost: %s", shown)
	}
}

func TestSetGivesUpIfTheObjectKeepsChanging(t *testing.T) {
	f := newEmptyEditFleet(t)
	var interfere func()
	changes := 0
	interfere = func() {
		changes++
		f.expect(cli.ExitOK, fmt.Sprint("vm set vm-1 --name web", changes), "")
		f.beforePut <- interfere
	}
	f.beforePut <- interfere
	f.expect(cli.ExitRefused, "vm set vm-1 --address 198.51.100.99", "revision_mismatch")
}

func TestSetDoesNotRetryOnAnotherCustomersVM(t *testing.T) {
	for _, c := range []struct{ owner, options, meanwhile string }{
		{"acme", "", "vm set vm-1 --owner other"},
		{"", "--owner acme", "vm set vm-1 --owner other"},
		{"", "", "vm set vm-1 --name old; vm set vm-2 --name web"},
	} {
		f := newEmptyEditFleet(t)
		f.expect(cli.ExitOK, "vm set web --owner="+c.owner, "")
		f.beforePut <- func() {
			for command := range strings.SplitSeq(c.meanwhile, ";") {
				f.expect(cli.ExitOK, command, "")
			}
		}
		f.expect(cli.ExitRefused, "vm set web --address 198.51.100.99 "+c.options, "nothing was changed")
		if vms, _ := f.expect(cli.ExitOK, "vm ls -o json", ""); strings.Contains(vms, "198.51.100.99") {
			t.Errorf("after %s, a VM has the address: %s", c.meanwhile, vms)
		}
	}
}
