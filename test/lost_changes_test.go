package test

import (
	"encoding/json"
	"errors"
	"syscall"
)

// bothSidesLead cuts off node-3 and recovers the fleet there, while the customers' changes reach only the other side. These changes are
// lost when the network heals. The status must say so until its commands have been run.
func (d *drill) bothSidesLead(customers *twoCustomers) {
	t, ctx := d.t, d.t.Context()
	t.Helper()
	if err := d.CutNode(ctx, "node-3"); err != nil {
		t.Fatal(err)
	}
	d.run("Drill: both sides of a partition lead")
	if err := d.HealNode(ctx, "node-3"); err != nil {
		t.Fatal(err)
	}
	d.awaitThreeVoters(t)
	d.on(t, "node-3", "", 0, "settle", "3", "--retry-for", "60s")
	customers.check("node-1", payerAccount, spammerAccount)

	_, leader := d.follower(t)
	if err := errors.Join(d.KillAgent(ctx, leader, syscall.SIGKILL), d.StartAgent(ctx, leader)); err != nil {
		t.Fatal(err)
	}
	d.ready(leader)
	customers.check(leader, payerAccount, spammerAccount)

	var harm struct{ Items []struct{ Command string } }
	if err := json.Unmarshal([]byte(d.on(t, leader, "", 0, "harm", "-o", "json")), &harm); err != nil || len(harm.Items) != 2 {
		t.Fatalf("want two cases: %+v, %v", harm, err)
	}
	for _, c := range harm.Items {
		if out, err := d.do(leader, c.Command); err != nil {
			t.Fatalf("%s: %v\n%s", c.Command, err, out)
		}
	}
	customers.check(leader)
}
