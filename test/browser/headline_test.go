package browser

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/test/rig"
)

// headlineLab is a fleet in which the account acme has guest1 and guest2.
type headlineLab struct {
	*rig.Rig
	t   *testing.T
	tab *tab
	off map[string]bool // by guest
}

func (l *headlineLab) must(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

// create posts an object, and returns its id.
func (l *headlineLab) create(path string, body map[string]any) string {
	var made struct{ ID string }
	l.must(l.Call(l.t.Context(), "node-1", "POST", path, body, &made))
	return made.ID
}

const quotaPath, largeQuota = "/v1/quotas/account:acme", 1e12

// setQuota sets the account's quota, and waits until its block has begun or ended. Any quota but largeQuota must be used up.
func (l *headlineLab) setQuota(bytes uint64) {
	l.must(l.Call(l.t.Context(), "node-1", "PUT", quotaPath, map[string]any{"bytes": bytes, "then": "block"}, nil))
	l.Eventually(l.t, "the block follows the quota", func() error {
		var r wire.Restriction
		l.must(l.Call(l.t.Context(), "node-1", "GET", "/v1/restriction?account=acme", nil, &r))
		blocked := slices.ContainsFunc(r.Details.Active, func(c wire.Cause) bool { return c.Source == "quota" })
		if usedUp := bytes < largeQuota; blocked != usedUp {
			return fmt.Errorf("%+v", r.Details)
		}
		return nil
	})
}

// changes returns the ways to change the state of a guest or its account. Each returns the function that undoes it.
func (l *headlineLab) changes() map[string]func(guest string) (undo func()) {
	ctx := l.t.Context()
	block := func(target string, value any, body map[string]any) (string, func()) {
		body["target"], body["reason"] = map[string]any{target: value}, "abuse"
		id := l.create("/v1/blocks", body)
		return id, func() { l.Lift(l.t, "node-1", id) }
	}
	mail := func() map[string]any {
		return map[string]any{"kind": "ports", "direction": "out", "ports": []wire.Port{{Protocol: "tcp", From: 25}}}
	}
	undo := func(_ string, lift func()) func() { return lift }
	except := func(field, value string) func() {
		id, lift := block("all_vms", true, mail())
		l.create("/v1/exceptions", map[string]any{"block": id, field: value})
		return lift
	}
	rate := wire.Rate{PacketsPerSecond: burst / 20}
	limit := map[string]any{"kind": "limit", "direction": "in", "rate": rate}
	tomorrow := time.Now().Add(24 * time.Hour)
	return map[string]func(string) func(){
		"cut off":             func(g string) func() { return undo(block("vm", g, map[string]any{})) },
		"incoming closed":     func(g string) func() { return undo(block("vm", g, map[string]any{"direction": "in"})) },
		"mail closed":         func(g string) func() { return undo(block("vm", g, mail())) },
		"account cut off":     func(string) func() { return undo(block("account", "acme", map[string]any{})) },
		"planned":             func(string) func() { return undo(block("account", "acme", map[string]any{"starts_at": tomorrow})) },
		"closed for all":      func(string) func() { return undo(block("all_vms", true, mail())) },
		"VM's exception":      func(g string) func() { return except("vm", g) },
		"account's exception": func(string) func() { return except("account", "acme") },
		"limit":               func(g string) func() { return undo(block("vm", g, limit)) },
		"gate":                func(g string) func() { return undo(block("vm", g, map[string]any{"kind": "gate", "rate": rate})) },
		"quota used up": func(string) func() {
			l.setQuota(1)
			return func() { l.setQuota(largeQuota) }
		},
		"anti-spoofing": func(g string) func() {
			palisade(l.t, l.Rig, "vm", "set", g, "--anti-spoofing", "on")
			return func() { palisade(l.t, l.Rig, "vm", "set", g, "--anti-spoofing", "inherit") }
		},
		"switched off": func(g string) func() {
			l.must(l.StopGuest(ctx, g))
			l.off[g] = true
			return func() { l.must(l.StartGuest(ctx, g)); l.off[g] = false }
		},
	}
}

// headline is what a page says of a VM or an account.
type headline struct{ State, Running, Active, Planned, Text, Panel string }

// compare opens the page of a VM or an account, and waits until its headline agrees with the packets of its guests.
func (l *headlineLab) compare(kind, id string, guests ...string) {
	l.tab.visit("/" + kind + "s/" + id)
	ids := func(causes []wire.Cause) string {
		var all []string
		for _, c := range causes {
			all = append(all, c.Block)
		}
		return strings.Join(all, " ")
	}
	l.Eventually(l.t, fmt.Sprintf("the headline of %v agrees with the packets", guests), func() error {
		var r wire.Restriction
		l.must(l.Clients["node-1"].Get(l.t.Context(), "/v1/restriction", url.Values{kind: {id}}, &r))
		var h headline
		l.tab.js(`(e => e ? {...e.dataset, text: e.innerText.toLowerCase(), panel: e.parentNode.innerText} : {})(
			document.querySelector('[data-headline]'))`, &h)
		if d := r.Details; h.State != string(d.State) || h.Active != ids(d.Active) || h.Planned != ids(d.Planned) {
			return fmt.Errorf("the page has %+v, and the API %+v", h, d)
		}
		var passing []bool
		running := slices.DeleteFunc(slices.Clone(guests), func(g string) bool { return l.off[g] })
		for _, g := range running {
			passing = append(passing, l.passing(g)...)
		}
		ownBlocks := slices.ContainsFunc(r.Details.Active, func(c wire.Cause) bool { return c.Source != "all_vms" && !c.Effect.Protects })
		if !h.agrees(passing, len(running), len(guests), ownBlocks) {
			return fmt.Errorf("the page has %+v; %v run, and their mail, requests out and in, and bursts arrive: %v", h, running, passing)
		}
		if kind == "vm" && len(running) == 1 && passing[1] && l.forgedArrives(guests[0]) == strings.Contains(h.Panel, "Anti-spoofing") {
			return fmt.Errorf("a packet from a foreign address contradicts the page: %q", h.Panel)
		}
		l.t.Logf("  %s: %q", kind, h.Text)
		return nil
	})
}

func (h *headline) agrees(passing []bool, running, vms int, ownBlocks bool) bool {
	arrived, lost := slices.Contains(passing, true), slices.Contains(passing, false)
	has := func(pattern string) bool { return regexp.MustCompile(pattern).MatchString(h.Text) }
	online := h.State == "online" || h.State == "restricted" && !ownBlocks && running > 0
	if h.Running != strconv.Itoa(running) || has("online") != online || running == 0 && !has("switched off") {
		return false
	}
	switch h.State {
	case "online":
		return arrived && !lost
	case "stopped":
		return running == 0
	case "cut_off":
		return !arrived && has("cut off")
	case "restricted":
		if running < vms { // no packet shows what restricts a VM that is off
			return h.Active != ""
		}
		return arrived && lost && (vms > 1 || has("mail") == !passing[0] && has("incoming|limited") == !passing[3] &&
			has("incoming traffic is blocked") == !passing[2])
	}
	return false
}

// TestSlowTheHeadlineAgreesWithThePackets makes every change once, in a random order, on top of some of the earlier ones.
func TestSlowTheHeadlineAgreesWithThePackets(t *testing.T) {
	seed, err := strconv.ParseUint(os.Getenv("PALISADE_SEED"), 10, 64)
	if err != nil {
		seed = uint64(rand.Uint32())
	}
	t.Logf("PALISADE_SEED=%d", seed)
	random, guests := rand.New(rand.NewPCG(seed, 0)), []string{"guest1", "guest2"}
	l := &headlineLab{Rig: own(t, fleet.Options{Nodes: 1, GuestsPerNode: 2}), t: t, off: map[string]bool{}}
	l.countPackets(guests)
	for _, g := range guests {
		palisade(t, l.Rig, "vm", "set", g, "--owner", "acme")
	}
	l.setQuota(largeQuota)
	l.tab = open(t, l.Rig, "node-1")
	l.tab.login("operator")
	l.Eventually(t, "the quota has counted some traffic", func() error { // later, the guests may be cut off
		l.arrivals(guests[0], fleet.Outside, 443, 1)
		var quota struct{ Period struct{ Used uint64 } }
		l.must(l.Call(t.Context(), "node-1", "GET", quotaPath, nil, &quota))
		if quota.Period.Used == 0 {
			return errors.New("none is counted")
		}
		return nil
	})

	changes := l.changes()
	names := slices.Sorted(maps.Keys(changes))
	var undos []func()
	for _, i := range random.Perm(len(names)) {
		for keep := random.IntN(3); len(undos) > keep; undos = undos[1:] {
			undos[0]()
		}
		guest := guests[random.IntN(len(guests))]
		t.Logf("%s: %s, on top of the last %d", guest, names[i], len(undos))
		undos = append(undos, changes[names[i]](guest))
		l.must(l.AwaitReady(t.Context()))
		l.compare("vm", id(t, l.Rig, guest), guest)
		l.compare("account", "acme", guests...)
	}
	l.tab.quiet()
}
