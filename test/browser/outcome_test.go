package browser

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"strconv"
	"syscall"
	"testing"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/wire"
)

const (
	account   = "acme"
	strangers = "203.0.113.0/25"
	outside   = fleet.Outside
)

// stranger is an address in strangers.
var stranger = netip.MustParseAddr("203.0.113.9")

// outcomeLab is a fleet with one guest on each of three nodes.
type outcomeLab struct {
	*headlineLab
	random *rand.Rand
	guests []string
	owned  []string          // the guests of the account
	ids    map[string]string // of the guests' VMs
	down   bool              // the agent of the last guest's node is dead
}

func newOutcomeLab(t *testing.T, seed uint64) *outcomeLab {
	l := &outcomeLab{
		headlineLab: &headlineLab{Rig: own(t, fleet.Options{Nodes: 3, GuestsPerNode: 1}), t: t},
		random:      rand.New(rand.NewPCG(seed, 0)),
		guests:      []string{"guest1", "guest2", "guest3"}, owned: []string{"guest1", "guest3"}, ids: map[string]string{},
	}
	l.countPackets(l.guests)
	for _, g := range l.guests {
		l.ids[g] = id(t, l.Rig, g)
	}
	for _, g := range l.owned {
		palisade(t, l.Rig, "vm", "set", g, "--owner", account)
	}
	if slices.Contains(l.packetsOf(stranger.String()), false) {
		t.Fatal("the stranger does not reach every guest")
	}
	l.tab = open(t, l.Rig, "node-1")
	l.tab.login("operator")
	return l
}

// packetsOf sends some packets of a guest, the account or the strangers, and reports which have arrived.
func (l *outcomeLab) packetsOf(subject string) (arrived []bool) {
	switch subject {
	case account:
		for _, g := range l.owned {
			arrived = append(arrived, l.packetsOf(g)...)
		}
	case strangers, stranger.String():
		for _, g := range l.guests {
			if l.arrivals(outside, g, 443, 1) > 0 { // a guest that is cut off says nothing about the stranger
				arrived = append(arrived, l.arrivesFrom(stranger, g))
			}
		}
	default:
		mail := l.arrivals(subject, outside, 25, 1) > 0
		arrived = []bool{mail, l.arrivals(subject, outside, 443, 1) > 0, l.arrivals(outside, subject, 443, 1) > 0}
	}
	return arrived
}

func (l *outcomeLab) arrivesFrom(source netip.Addr, guest string) bool {
	from, _ := l.Ends(l.t, outside)
	to, _ := l.Ends(l.t, guest)
	before := l.counted(guest, 443)
	l.must(fleet.Inside(from.Netns, func() error { return sendSYN(source, to.Addr, 443) }))
	return l.counted(guest, 443) > before
}

// contradiction returns an error unless a statement about a subject agrees with its packets. Doubt needs a dead node that matters.
func (l *outcomeLab) contradiction(subject, claim string, arrived []bool) error {
	some, lost := slices.Contains(arrived, true), slices.Contains(arrived, false)
	isAddress := subject == strangers || subject == stranger.String()
	agrees := false
	switch claim {
	case "online", "planned":
		agrees = !lost
	case "cut_off", "confirmed": // the only confirmed change of the network is its block
		agrees = !some
	case "restricted":
		agrees = some && lost || isAddress && !some // only the stranger's own packets are sent
	case "uncertain":
		agrees = l.down && subject != "guest1" && subject != "guest2"
	}
	if !agrees {
		return fmt.Errorf("%s is said to be %q, but these of its packets arrive: %v", subject, claim, arrived)
	}
	return nil
}

// checkOutcome compares the page's first statement after a write with the packets. It gets no time to correct itself.
func (l *outcomeLab) checkOutcome(subject string) {
	const messages = `[...document.querySelectorAll(':is(dialog, .toasts) [data-outcome]')].filter(e => e.checkVisibility())`
	var shown []struct{ Claim, Text string }
	l.tab.until("there is an outcome", messages+`.some(e => e.dataset.outcome !== 'waiting')`)
	l.tab.js(messages+`.map(e => ({claim: e.dataset.outcome, text: e.innerText}))`, &shown)
	l.t.Logf("  %q", shown)
	if len(shown) != 1 {
		l.t.Fatal("want one message")
	}
	l.must(l.contradiction(subject, shown[0].Claim, l.packetsOf(subject)))
	l.tab.until("all dialogs and messages are closed",
		`(all => (all.at(-1)?.click(), !all.length))([...document.querySelectorAll('.toasts [aria-label=Close], dialog[open] header button')])`)
}

// badge is a JavaScript function that returns what the badge in an element claims.
const badge = `(e => !e ? '' : e.querySelector('[data-not-lifted], [data-uncertain], .badge.open') ? 'uncertain' :
	({none: 'online', partial: 'restricted', full: 'cut_off', planned: 'planned'})[
		e.querySelector('[data-restriction]')?.dataset.restriction] ?? '')`

// checkViews compares all views with the packets, and with the blocks that will return.
func (l *outcomeLab) checkViews(focus string) {
	packets := map[string][]bool{stranger.String(): l.packetsOf(stranger.String())}
	for _, g := range l.guests {
		packets[g] = l.packetsOf(g)
		if slices.Contains(l.owned, g) {
			packets[account] = append(packets[account], packets[g]...)
		}
	}
	returning := map[string]string{} // the block that returns, by subject
	for _, b := range l.openBlocks() {
		for _, e := range b.Exceptions {
			returning[e.VMName+e.Target.Prefix] = b.ID
		}
	}
	agrees := func(view, subject, expression string) {
		l.Eventually(l.t, view+" agrees with the packets", func() error {
			var claim string
			l.tab.js("("+expression+") ?? ''", &claim)
			if claim == "online" && returning[subject] != "" {
				return fmt.Errorf("%s is said to be online, but %s will return", subject, returning[subject])
			}
			return l.contradiction(subject, claim, packets[subject])
		})
	}
	row := func(rows, text string) string {
		return fmt.Sprintf(`[...document.querySelectorAll(%q)].find(e => e.innerText.includes(%q))`, rows, text)
	}
	headline := func(name string) string {
		return fmt.Sprintf(`(h => %s && h ? (h.state === 'online' && h.planned ? 'planned' : h.state) : '')(
			document.querySelector('[data-headline]')?.dataset)`, says("h1", name))
	}

	l.tab.visit("/vms")
	for _, g := range l.guests {
		agrees("the table of VMs", g, badge+"("+row(".scroller .r", g)+"?.querySelector('.c-holds'))")
	}
	l.tab.visit("/accounts/" + account)
	agrees("the account's page", account, headline(account))
	for _, g := range l.owned {
		agrees("the account's list of VMs", g, badge+"("+row("main .split li.row", g)+")")
	}
	l.tab.visit("/vms/" + l.ids[focus])
	agrees("the VM's page", focus, headline(focus))
	if block := returning[focus]; block != "" {
		l.tab.until("the block that returns can be ended", button("Unblock "+block))
	}
	l.tab.visit("/blacklist/schedule")
	l.tab.until("the schedule has a row for each block that returns", fmt.Sprintf(
		`%s && document.querySelectorAll('main tbody tr').length === %d`, says("h1", "Schedule"), len(returning)))
	for subject := range returning {
		l.tab.until("the schedule names "+subject, row("main tbody tr", subject))
	}
	l.tab.visit("/")
	for _, g := range l.guests[:2] { // the map's own test covers a dead node
		l.tab.until("the map agrees with the packets of "+g, fmt.Sprintf(`document.querySelector('[data-vm=%q]') && !!(%s) === %t`,
			l.ids[g], shownBlocked(l.ids[g]), slices.Contains(packets[g], false)))
	}
	var r wire.Restriction
	l.must(l.Clients["node-1"].Get(l.t.Context(), "/v1/restriction", url.Values{"address": {stranger.String()}}, &r))
	l.must(l.contradiction(stranger.String(), string(r.Verdict), packets[stranger.String()]))
	if r.Verdict == wire.VerdictOnline && returning[stranger.String()] != "" {
		l.t.Fatal("the verdict on the address hides the block that returns")
	}
}

// setDown kills or starts the agent of node-3, and waits until the fleet has noticed.
func (l *outcomeLab) setDown(down bool) {
	l.down = down
	if down {
		l.must(l.KillAgent(l.t.Context(), "node-3", syscall.SIGKILL))
		l.tab.until("the overview shows that the agent is dead", `document.querySelector('.node.sick[data-node=node-3]')`)
		return
	}
	l.must(l.StartAgent(l.t.Context(), "node-3"))
	l.AwaitGossip(l.t)
	l.AwaitApplied(l.t)
}

// TestSlowEveryViewAgreesWithThePackets takes random actions on blocks and exemptions, with a dead node in the middle third. After each,
// it compares the outcome and the views with real packets. PALISADE_SEED chooses other actions.
func TestSlowEveryViewAgreesWithThePackets(t *testing.T) {
	const steps = 12
	seed, err := strconv.ParseUint(os.Getenv("PALISADE_SEED"), 10, 64)
	if err != nil {
		seed = 3091790476 // gives time to pay just after the VM's agent has died
	}
	t.Logf("PALISADE_SEED=%d", seed)
	l := newOutcomeLab(t, seed)
	taken := map[string]int{}
	for step := range steps {
		if down := step/(steps/3) == 1; down != l.down {
			l.setDown(down)
		}
		actions := l.possibleActions()
		names := slices.Sorted(maps.Keys(actions))
		l.random.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
		name := slices.MinFunc(names, func(a, b string) int { return taken[a] - taken[b] }) // so that a short run has most of them
		taken[name]++
		t.Logf("%s; node-3 is down: %t", name, l.down)
		subject := actions[name]()
		if subject != "" {
			l.checkOutcome(subject)
		}
		if !slices.Contains(l.guests, subject) {
			subject = l.guests[l.random.IntN(len(l.guests))]
		}
		l.checkViews(subject)
	}
	l.tab.quiet()
}

// No VM or block changes when an agent dies, so no event makes an open page read its verdicts again.
func TestSlowAnOpenTableOfVMsFollowsANodesFailure(t *testing.T) {
	r := own(t, fleet.Options{Nodes: 3, GuestsPerNode: 1})
	tab := open(t, r, "node-1")
	tab.login("operator")
	tab.visit("/vms")
	const row = `[...document.querySelectorAll('.scroller .r')].find(e => e.innerText.includes('guest3'))`
	const claim = badge + "(" + row + "?.querySelector('.c-holds'))"
	tab.until("guest3 is online", claim+" === 'online'")
	if err := r.KillAgent(t.Context(), "node-3", syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	tab.until("guest3 is in doubt", claim+" === 'uncertain'")
	if err := r.StartAgent(t.Context(), "node-3"); err != nil {
		t.Fatal(err)
	}
	tab.until("guest3 is online again", claim+" === 'online'")
}
