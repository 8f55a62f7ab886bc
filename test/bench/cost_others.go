package main

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"
)

// ofStatefulRule measures the first rule of any iptables firewall for VMs. It must run before addBlocks.
func (c *costs) ofStatefulRule(ctx context.Context) error {
	for _, program := range []string{"iptables", "ip6tables"} {
		if err := c.ipset.forwardRule(ctx, program, "-m conntrack --ctstate ESTABLISHED,RELATED -j ACCEPT"); err != nil {
			return err
		}
	}
	measured := c.onEachPath(ctx, "one stateful iptables rule", c.ipset, "")
	_, err := c.ipset.Exec(ctx, costHost, "nft", "flush ruleset")
	return errors.Join(measured, err)
}

func (c *costs) ofIPSet(ctx context.Context) error {
	return c.onEachPath(ctx, "the same in ipset", c.ipset, "")
}

// ofEverything measures Palisade with everything on, and what it replaces: ipset, a rule for port 25, accounting for each VM, and
// FastNetMon. Their accounting is measured in its fastest form, and in its usual one.
func (c *costs) ofEverything(ctx context.Context) (err error) {
	n := c.ipset
	const noAlarm = 1 << 30 // packets a second; as with avoidIncidents
	if n.monitor, err = c.startFastNetMon(ctx, n.Fleet, costHost, noAlarm); err != nil {
		return err
	}
	defer n.monitor.stop()
	if err := n.loadAccounting(ctx, accountingBySets); err != nil {
		return err
	}
	if err := c.onEachPath(ctx, "everything on", c.ours, ""); err != nil {
		return err
	}
	if err := c.onEachPath(ctx, "iptables, FastNetMon, ipset counters", n, ""); err != nil {
		return err
	}
	for i, path := range costPaths() {
		c.report("everything on, relative to these tools, "+path.name, c.ours.cost[i]/n.cost[i], "x", path.target)
	}
	if err := errors.Join(n.checkSetsHaveCounted(ctx), n.loadAccounting(ctx, accountingByRules)); err != nil {
		return err
	}
	return c.onEachPath(ctx, "iptables, FastNetMon, accounting rules", n, "above ours")
}

// These scripts count the packets from and to each address in their arguments.
const (
	accountingByRules = `for address; do $iptables -A FORWARD -s $address; $iptables -A FORWARD -d $address; done`
	accountingBySets  = `for side in src dst; do
		ipset create ${family}_$side hash:ip family $family counters
		printf "add ${family}_$side %s\n" "$@" | ipset restore
		$iptables -A FORWARD -m set --match-set ${family}_$side $side
	done`
)

// loadAccounting replaces the FORWARD chains with the rule for port 25 and the rules of an accounting script.
func (n *costNode) loadAccounting(ctx context.Context, script string) error {
	const closeMail = "$iptables -F FORWARD; $iptables -A FORWARD -p tcp --dport 25 -j DROP; "
	for i, variables := range []string{"iptables=iptables family=inet; ", "iptables=ip6tables family=inet6; "} {
		command := []string{"sh", "-ec", variables + closeMail + script, "accounting"}
		for _, g := range n.Guests() {
			command = append(command, g.Addresses[i])
		}
		if _, err := n.Exec(ctx, costHost, command...); err != nil {
			return err
		}
	}
	return nil
}

// checkSetsHaveCounted fails if the sets of accountingBySets have missed the packets of the measured guests.
func (n *costNode) checkSetsHaveCounted(ctx context.Context) error {
	saved, err := n.Exec(ctx, costHost, "ipset", "save")
	if err != nil {
		return err
	}
	for _, address := range slices.Concat(n.Guests()[freeGuest].Addresses, n.Guests()[routedGuest].Addresses) {
		entry := " " + address + " packets "
		if !strings.Contains(string(saved), entry) || strings.Contains(string(saved), entry+"0 ") {
			return fmt.Errorf("ipset has not counted the packets of %s in both directions", address)
		}
	}
	return nil
}

func (n *costNode) forwardRule(ctx context.Context, program, rule string) error {
	n.usesIPTables = true
	_, err := n.Exec(ctx, costHost, append([]string{program, "-A", "FORWARD"}, strings.Fields(rule)...)...)
	return err
}

// monitorTime returns the CPU time that FastNetMon has used for packets so far, 0 if the node has none. The sender's time lacks it.
func (n *costNode) monitorTime() (time.Duration, error) {
	if n.monitor == nil {
		return 0, nil
	}
	cpu, err := n.monitor.cpu()
	return cpu - n.monitor.idle(time.Since(n.monitor.started)), err
}

// loadIPSet drops packets as hosters do it today: from and to the blocked addresses, and from the list.
func (n *costNode) loadIPSet(ctx context.Context, blocked, list []netip.Prefix) error {
	n.usesIPTables = true
	var script strings.Builder
	for name, prefixes := range map[string][]netip.Prefix{"blocked": blocked, "feed": list} {
		fmt.Fprintf(&script, "create %[1]s4 hash:net\ncreate %[1]s6 hash:net family inet6\n", name)
		for _, p := range prefixes {
			fmt.Fprintf(&script, "add %s%d %s\n", name, map[bool]int{true: 4, false: 6}[p.Addr().Is4()], p)
		}
	}
	cmd, err := n.Command(ctx, costHost, "sh", "-ec", `ipset -exist restore
		for side in src dst; do
			iptables -t raw -A PREROUTING -m set --match-set blocked4 $side -j DROP
			ip6tables -t raw -A PREROUTING -m set --match-set blocked6 $side -j DROP
		done
		iptables -t raw -A PREROUTING -m set --match-set feed4 src -j DROP
		ip6tables -t raw -A PREROUTING -m set --match-set feed6 src -j DROP`)
	if err != nil {
		return err
	}
	cmd.Stdin = strings.NewReader(script.String())
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("ipset: %w: %s", err, out)
	}
	return nil
}
