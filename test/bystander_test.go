package test

import (
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/internal/testutil/probe"
	"github.com/palisade/palisade/test/rig"
)

var (
	bystanderSeed   = flag.Uint64("bystander-seed", 1, "what TestBystandersNoticeNothing draws its deeds from")
	bystanderRounds = flag.Int("bystander-rounds", 1, "how often TestBystandersNoticeNothing does each kind of deed")
)

// customers are the accounts of a fleet with the option Hoster.
var customers = []string{"alice", "bob", "carol", "142", "dave", "erin"}

const hosterConfig = "[sense]\ncounters = \"tc\"\n" + appsConfig

func newHoster(t *testing.T) *lab {
	t.Helper()
	return newLab(t, fleet.Options{Hoster: true, Config: hosterConfig})
}

// TestBystandersNoticeNothing does things to one customer after the other, see deeds. Each time, no other customer loses a packet or a
// visitor or has other settings, and what the API says of each VM is true of its packets. Nobody gets messages about others.
func TestBystandersNoticeNothing(t *testing.T) {
	t.Parallel()
	l := newHoster(t)
	l.setUpCustomers(t)
	apps := l.setUpApps(t)
	rnd := rand.New(rand.NewPCG(*bystanderSeed, 52))
	t.Logf("seed %d", *bystanderSeed)
	for range *bystanderRounds {
		all := deeds()
		for _, i := range rnd.Perm(len(all)) {
			d := all[i]
			guests := slices.DeleteFunc(l.Guests(), func(g fleet.Guest) bool { return !d.canBeDoneTo(g) })
			g := guests[rnd.IntN(len(guests))]
			if !t.Run(d.name+" "+g.Name, func(t *testing.T) { l.watchBystanders(t, d, g, apps) }) {
				return
			}
		}
	}
	l.messagesAreTheirOwn(t)
}

// setUpCustomers gives each customer messages about his blocks, and each VM settings of its own.
func (l *lab) setUpCustomers(t *testing.T) {
	t.Helper()
	l.on(t, "node-1", "", 0, "successor", "follow", "name")
	for _, owner := range customers {
		l.on(t, "node-1", "", 0, "notify", "recipients", "set", "to-"+owner, "--email", owner+"@example.com") // without a gateway, they wait
		l.on(t, "node-1", "", 0, "notify", "rules", "set", "for-"+owner, "--events", "block_set,block_lifted,incident", "--owners", owner,
			"--to", "to-"+owner)
	}
	for i, g := range l.Guests() {
		l.api(t, http.MethodPut, "/v1/ceilings/vm:"+g.VM, map[string]int{"traffic_month": 1000 + i}, nil)
	}
}

func (l *lab) api(t *testing.T, method, path string, body, out any) {
	t.Helper()
	if err := l.Call(t.Context(), "node-1", method, path, body, out); err != nil {
		t.Fatal(err)
	}
}

// watchBystanders does one deed to a guest's customer, and undoes it.
func (l *lab) watchBystanders(t *testing.T, d deed, g fleet.Guest, apps map[string]string) {
	checkApps := l.visitApps(t, apps, g.Owner)
	f := l.Flows(t)
	var others, affected []*probe.Flow
	paths := map[*rig.Path][]*probe.Flow{}
	for _, owner := range customers {
		for _, p := range l.Paths(t, owner) {
			goesDown := slices.ContainsFunc(p.Guests, func(name string) bool { return l.guest(t, name).Node == d.nodeDown })
			if flows := p.Start(f); owner == g.Owner || goesDown {
				paths[&p], affected = flows, append(affected, flows...)
			} else {
				others = append(others, flows...)
			}
		}
	}
	f.Passing(slices.Concat(affected, others))
	before := l.settingsOfOthers(t, g.Owner)

	cut, undo := d.do(t, l, g)
	since := time.Now()
	if d.then != nil {
		d.then(t, l, g)
	}
	if said := l.saidToBeCutOff(t); !slices.Equal(said, cut) {
		t.Errorf("the API says that %q are cut off, want %q", said, cut)
	}
	for p, flows := range paths {
		if slices.ContainsFunc(p.Guests, func(name string) bool { return slices.Contains(cut, name) }) {
			f.Silent(flows, since)
		} else {
			f.Passing(flows)
		}
	}
	if now := l.settingsOfOthers(t, g.Owner); !slices.Equal(now, before) {
		t.Errorf("the other customers had\n%q\nand have\n%q", before, now)
	}

	undo()
	f.Passing(affected)
	f.Lossless(others)
	checkApps()
}

// settingsOfOthers returns a line for each VM of all other customers, with what is set for it.
func (l *lab) settingsOfOthers(t *testing.T, owner string) (lines []string) {
	t.Helper()
	for _, g := range l.Guests() {
		if g.Owner != owner {
			lines = append(lines, g.VM+" "+l.settingsOf(t, g))
		}
	}
	return lines
}

func (l *lab) settingsOf(t *testing.T, g fleet.Guest) string {
	t.Helper()
	vm, err := l.Clients["node-1"].VM(t.Context(), g.VM)
	if err != nil {
		return err.Error()
	}
	var ceilings json.RawMessage
	l.api(t, http.MethodGet, "/v1/ceilings?vm="+g.VM, nil, &ceilings)
	return fmt.Sprintln(vm.Name, vm.Owner, vm.Declared, vm.SourceGuard, vm.DoNotBlockUntil, vm.Restriction.Level, string(ceilings))
}

// messagesAreTheirOwn checks that each customer is told only of his own VMs.
func (l *lab) messagesAreTheirOwn(t *testing.T) {
	t.Helper()
	var messages struct {
		Items []struct {
			Recipient string
			Events    []struct{ Type, Owner string }
		}
	}
	l.Eventually(t, "customers are told of their blocks", func() error {
		if l.api(t, http.MethodGet, "/v1/notify/messages?limit=1000", nil, &messages); len(messages.Items) == 0 {
			return fmt.Errorf("there is no message for %q", customers)
		}
		return nil
	})
	for _, m := range messages.Items {
		for _, e := range m.Events {
			if m.Recipient != "to-"+e.Owner {
				t.Errorf("a message %s has the event %+v", m.Recipient, e)
			}
		}
	}
}
