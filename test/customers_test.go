package test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/testutil/probe"
	"github.com/palisade/palisade/test/rig"
)

// The accounts of the two customers for whom a recovery can go wrong.
const (
	payerAccount   = "acct-payer"
	spammerAccount = "acct-spammer"
)

// twoCustomers are a payer, whose guest is suspended before a fault and unblocked during it, and a spammer, whose guest is blocked during
// it.
type twoCustomers struct {
	lab    *lab
	t      *testing.T
	guests map[string]string // by account
	flows  *rig.Flows
	out    map[string][]*probe.Flow // by account, from its guest to the outside
}

// newCustomers gives two guests to the customers, and suspends the payer.
func (l *lab) newCustomers(t *testing.T, payer, spammer string) *twoCustomers {
	t.Helper()
	if len(l.Nodes()) >= 3 {
		l.awaitThreeVoters(t)
	}
	c := &twoCustomers{lab: l, t: t, flows: l.Flows(t), out: map[string][]*probe.Flow{},
		guests: map[string]string{payerAccount: payer, spammerAccount: spammer}}
	outside, _ := l.Ends(t, fleet.Outside)
	for account, guest := range c.guests {
		l.on(t, "node-1", "", 0, "vm", "set", guest, "--owner", account)
		from, _ := l.Ends(t, guest)
		c.out[account] = []*probe.Flow{c.flows.One(guest, fleet.Outside, from, outside)}
		c.flows.Passing(c.out[account])
	}
	c.suspend()
	return c
}

func (c *twoCustomers) suspend() {
	c.t.Helper()
	c.lab.on(c.t, "node-1", "", 0, "block", "add", c.guests[payerAccount], "--reason", "unpaid", "--wait")
}

// change unblocks the payer and blocks the spammer, without waiting for their node.
func (c *twoCustomers) change(via string) {
	c.t.Helper()
	c.lab.Eventually(c.t, via+" is ready", func() error { return c.lab.Call(c.t.Context(), via, "GET", "/readyz", nil, nil) })
	c.lab.on(c.t, via, "", 0, "unblock", c.guests[payerAccount], "--reason", "unpaid", "--retry-for", "60s")
	c.lab.on(c.t, via, "", 0, "block", "add", c.guests[spammerAccount], "--reason", "abuse", "--retry-for", "60s")
}

// undo prepares the next fault.
func (c *twoCustomers) undo() {
	c.t.Helper()
	c.lab.on(c.t, "node-1", "", 0, "unblock", c.guests[spammerAccount], "--reason", "abuse", "--wait")
	c.suspend()
}

// check compares the customers' packets with what a node says. The payer must be online and the spammer cut off, and the status must name
// neither. For the accounts in harmed, it must be the other way round.
func (c *twoCustomers) check(asked string, harmed ...string) {
	c.t.Helper()
	for account, guest := range c.guests {
		isHarmed := slices.Contains(harmed, account)
		online := (account == payerAccount) != isHarmed
		c.lab.Eventually(c.t, "the status is right about "+account, func() error {
			said, err := c.knownHarm(asked)
			return errors.Join(err, errorUnless(strings.Contains(said, account) == isHarmed, "it says: "+said))
		})
		if !isHarmed {
			c.awaitVerdict(asked, guest, online)
		}
		if online {
			c.flows.Passing(c.out[account])
		} else {
			c.flows.Silent(c.out[account], time.Now())
		}
	}
}

// knownHarm returns the text of that problem in the status. If the text leaves cases out, it adds the whole list.
func (c *twoCustomers) knownHarm(asked string) (said string, err error) {
	status, err := c.lab.Clients[asked].Status(c.t.Context())
	for _, p := range status.Problems {
		if p.Code == "known_harm" {
			said = p.Text // only the leader reports it
		}
	}
	if strings.Contains(said, " more") {
		said += c.lab.on(c.t, asked, "", 0, "harm")
	}
	return said, err
}

// awaitVerdict waits until a node says that a guest is online or cut off, and the kernel under it is up to date.
func (c *twoCustomers) awaitVerdict(asked, guest string, online bool) {
	c.t.Helper()
	want := wire.VerdictCutOff
	if online {
		want = wire.VerdictOnline
	}
	api := c.lab.Clients[asked]
	c.lab.Eventually(c.t, guest+" is "+string(want), func() error {
		status, err := api.Status(c.t.Context())
		if err != nil {
			return err
		}
		vm, err := api.VM(c.t.Context(), guest)
		if err != nil {
			return err
		}
		node, err := api.Node(c.t.Context(), vm.Node)
		if err != nil {
			return err
		}
		inForce := node.Healthy && node.EnforcedIndex >= status.Index
		return errorUnless(vm.Restriction.Verdict == want && inForce, fmt.Sprintf("%+v on %+v", vm, node))
	})
}
