package main

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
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

// ofOtherTools measures what Palisade replaces: ipset, a rule for port 25, a counting rule for each address and direction, and FastNetMon.
func (c *costs) ofOtherTools(ctx context.Context) (err error) {
	n := c.ipset
	for i, program := range []string{"iptables", "ip6tables"} {
		err = errors.Join(err, n.forwardRule(ctx, program, "-p tcp --dport 25 -j DROP"))
		for _, g := range n.Guests() {
			err = errors.Join(err, n.forwardRule(ctx, program, "-s "+g.Addresses[i]), n.forwardRule(ctx, program, "-d "+g.Addresses[i]))
		}
	}
	if err != nil {
		return err
	}
	const noAlarm = 1 << 30 // packets a second; as with avoidIncidents
	if n.monitor, err = c.startFastNetMon(ctx, n.Fleet, costHost, noAlarm); err != nil {
		return err
	}
	defer n.monitor.stop()
	return c.onEachPath(ctx, "the same with iptables, ipset and FastNetMon", n, "above ours")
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
	script.WriteString("create blocked4 hash:net\ncreate blocked6 hash:net family inet6\ncreate feed hash:net\n")
	for _, p := range blocked {
		fmt.Fprintf(&script, "add %s %s\n", map[bool]string{true: "blocked4", false: "blocked6"}[p.Addr().Is4()], p)
	}
	for _, p := range list {
		fmt.Fprintf(&script, "add feed %s\n", p)
	}
	cmd, err := n.Command(ctx, costHost, "sh", "-ec", `ipset -exist restore
		for side in src dst; do
			iptables -t raw -A PREROUTING -m set --match-set blocked4 $side -j DROP
			ip6tables -t raw -A PREROUTING -m set --match-set blocked6 $side -j DROP
		done
		iptables -t raw -A PREROUTING -m set --match-set feed src -j DROP`)
	if err != nil {
		return err
	}
	cmd.Stdin = strings.NewReader(script.String())
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("ipset: %w: %s", err, out)
	}
	return nil
}
