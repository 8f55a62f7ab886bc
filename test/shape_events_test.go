package test

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/test/nics"
)

// moment is a time during or after an event at which packets are counted.
type moment string

const (
	beforeArrivalIsKnown moment = "before the agent knows of the arrival"
	afterArrival         moment = "after the arrival"
	afterRestore         moment = "after the restore"
	withWrongOwner       moment = "with the wrong owner"
	afterCorrection      moment = "after the owner's correction"
	afterHook            moment = "after libvirt's hook"
	afterTransientHook   moment = "after libvirt's hook for a VM that was gone"
	afterAgentsReturn    moment = "after the agent's return"
	behindSourceNAT      moment = "with senders behind the node's NAT"
	behindPortForward    moment = "behind a masqueraded port forward"
	afterBoot            moment = "after the boot, without the agent"
	afterReinstallation  moment = "after the reinstallation"
	afterNewContent      moment = "after the list's new content"
)

// TestSlowEveryShapeSurvivesEveryEvent takes each shape of block, on each kind of target, through what can happen to a VM and its node.
// After each event, a block must stop the same packets as before, and explain must say so. shapeExceptions has what a shape can't survive.
func TestSlowEveryShapeSurvivesEveryEvent(t *testing.T) {
	t.Parallel()
	fleets := map[string][]*shapeSample{}
	samples := shapeSamples(t)
	for _, s := range samples {
		name := map[bool]string{false: "most", true: "limits on all VMs"}[s.limitsAllVMs()]
		fleets[name] = append(fleets[name], s)
	}
	checkExceptions(t, samples)
	for name, samples := range fleets {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			newShapeBed(t, samples).playEvents(t)
		})
	}
}

func (b *shapeBed) playEvents(t *testing.T) {
	b.impose(t)
	if b.calibrate(t); t.Failed() {
		return
	}
	for _, event := range []promise{
		{"unannounced arrival", b.arriveUnannounced},
		{"restore", b.restoreEarlierBackup},
		{"start without the agent", func(t *testing.T) { b.startWithoutAgent(t, afterHook, func() { b.report(t, "stopped") }) }},
		{"transient start without the agent", func(t *testing.T) {
			b.startWithoutAgent(t, afterTransientHook, func() { b.withdraw(t, b.node); b.awaitVMs(t, "gone") })
		}},
		{"reboot", b.rebootNode},
		{"reinstallation", b.reinstall},
		{"source NAT", b.translateSources},
		{"port forward", b.forwardPorts},
		{"new content of the list", b.replaceLists},
		{"wrong owner", b.mistakeOwners},
	} {
		t.Run(event.name, event.test)
	}
}

// arriveUnannounced moves the VMs to node-1, whose agent is frozen meanwhile. Then it retires node-2, which no other event needs.
func (b *shapeBed) arriveUnannounced(t *testing.T) {
	source := b.node
	check(t, b.KillAgent(t.Context(), "node-1", syscall.SIGSTOP))
	b.unplug()
	b.node = "node-1"
	b.plug()
	b.holds(t, beforeArrivalIsKnown)
	check(t, b.KillAgent(t.Context(), b.node, syscall.SIGCONT))
	b.writeVMs(t, "running")
	b.withdraw(t, source)
	b.awaitVMs(t, "running")
	b.settles(t, afterArrival)
	b.palisade(t, "node", "drain", source)
	b.palisade(t, "node", "retire", source)
	b.kill(t, source)
}

// restoreEarlierBackup restores a backup that has neither the blocks nor their lists, so that --keep must carry all of them over.
func (b *shapeBed) restoreEarlierBackup(t *testing.T) {
	b.stopAgent(t)
	b.on(t, b.node, "", 0, append(b.restore, "--keep", "--yes")...)
	b.startAgent(t)
	b.awaitVMs(t, "running")
	b.palisade(t, "settle", "2") // the kernel may no longer keep what the state lacks
	b.settles(t, afterRestore)
}

// startWithoutAgent powers the VMs off, and starts them while no agent runs.
func (b *shapeBed) startWithoutAgent(t *testing.T, when moment, reportOff func()) {
	b.unplug()
	reportOff()
	b.awaitEnforcers(t)
	b.stopAgent(t)
	b.plug()
	for _, s := range b.samples {
		b.on(t, b.node, s.domain(), 0, "hook", "start", "--config", b.config(b.node))
	}
	b.holds(t, when)
	b.resumeAgent(t)
}

func (b *shapeBed) resumeAgent(t *testing.T) {
	t.Helper()
	b.writeVMs(t, "running")
	b.startAgent(t)
	b.awaitVMs(t, "running")
	b.settles(t, afterAgentsReturn)
}

// rebootNode starts the VMs with nothing but the saved rules, as on a platform without a hook.
func (b *shapeBed) rebootNode(t *testing.T) {
	b.awaitEnforcers(t)
	b.stopAgent(t)
	b.unplug()
	b.inside(t, b.node, "nft", "flush", "ruleset")
	b.machine(t, b.node).boot(t)
	b.plug()
	b.holds(t, afterBoot)
	b.resumeAgent(t)
}

// reinstall replaces each VM by one with another id and other MAC addresses.
func (b *shapeBed) reinstall(t *testing.T) {
	b.palisade(t, "successor", "follow", "address")
	b.unplug()
	b.withdraw(t, b.node)
	b.awaitVMs(t, "gone")
	for _, s := range b.samples {
		s.vm += "-2"
		for _, nic := range s.nics {
			nic.MAC[2]++
		}
	}
	b.plug()
	b.report(t, "running")
	b.settles(t, afterReinstallation)
}

// translateSources has another customer's VM send the probes, from private addresses that the node translates to its own.
func (b *shapeBed) translateSources(t *testing.T) {
	nic := fsm.NIC{MAC: fsm.MAC{0x52, 0x54, 0, 0x79, 0, 1}, Tap: "private0", Network: fsm.NetworkRouted}
	nic.Addresses = numberedAddresses(behindNAT, 0, 1)
	neighbour := nics.NewGuest(t, "neighbour", nic)
	b.hosts[b.node].Plug(neighbour)
	b.writeVM(t, neighbour.ID, "another", "running", neighbour)
	b.awaitVM(t, neighbour.ID, "another", "running")
	b.masquerade(t, neighbour.Tap)
	b.translate = func(s *shapeSample, p shapeProbe, r nics.Request) (nics.Request, netip.Addr) {
		r.From, r.Source = neighbour, netip.AddrPortFrom(s.peer(behindNAT, p.peer)[p.family], r.Source.Port())
		return r, r.Source.Addr()
	}
	b.settles(t, behindSourceNAT)
	b.hosts[b.node].Unplug(neighbour)
	check(t, os.Remove(b.inventoryFile(b.node, neighbour.ID)))
	b.awaitVM(t, neighbour.ID, "another", "gone")
}

// forwardPorts sends the probes to ports of the node, which translates both their destination and their source.
func (b *shapeBed) forwardPorts(t *testing.T) {
	var rules []string
	ports := map[netip.AddrPort]uint16{}
	for _, s := range b.samples {
		for _, p := range s.probes() {
			if to := netip.AddrPortFrom(p.nic.Addresses[p.family], p.port); ports[to] == 0 {
				ports[to] = uint16(10000 + len(ports))
				rules = append(rules, fmt.Sprintf("meta nfproto %s %s dport %d dnat %s to %v",
					[]string{"ipv4", "ipv6"}[p.family], p.protocol(), ports[to], []string{"ip", "ip6"}[p.family], to))
			}
		}
	}
	uplink := b.samples[0].nics[1].Remote()
	b.masquerade(t, uplink.Tap, rules...)
	node, err := b.Node(b.node)
	check(t, err)
	b.translate = func(_ *shapeSample, p shapeProbe, r nics.Request) (nics.Request, netip.Addr) {
		r.From, r.Destination = uplink, netip.AddrPortFrom(netip.MustParseAddr(node.Addresses[p.family]), ports[r.Destination])
		return r, r.Source.Addr()
	}
	b.settles(t, behindPortForward)
}

// masquerade makes the node route to its bridge. Until the test ends, it gives its own address to all that it routes from or to a tap.
func (b *shapeBed) masquerade(t *testing.T, tap string, forwards ...string) {
	t.Helper()
	var routes []string
	for _, s := range b.samples {
		for _, a := range s.nics[0].Addresses {
			routes = append(routes, fmt.Sprintf("route replace %v dev %s", a, nics.Bridge),
				fmt.Sprintf("neigh replace %v lladdr %v dev %s nud permanent", a, s.nics[0].MAC, nics.Bridge))
		}
	}
	b.ipBatch(t, b.node, routes...)
	b.feed(t, b.node, fmt.Sprintf(`table inet hoster {
		chain in { type nat hook prerouting priority dstnat; %s
		}
		chain out { type nat hook postrouting priority srcnat; iifname %[2]q masquerade; oifname %[2]q masquerade; }
	}`, strings.Join(forwards, "\n"), tap), "nft", "-f", "-")
	t.Cleanup(func() {
		b.translate = nil
		b.machine(t, b.node).exec(t, "nft", "delete", "table", "inet", "hoster")
	})
}

// replaceLists replaces the named host of each list by another one, and adds more addresses than the kernel gets in one transaction.
func (b *shapeBed) replaceLists(t *testing.T) {
	var more []string
	for i := range 1500 {
		more = append(more, fmt.Sprintf("2001:db8:ff:%x::1", i))
	}
	listed := slices.DeleteFunc(slices.Clone(b.samples), func(s *shapeSample) bool { return !s.hasList() })
	unchanged := func() (err error) { // strangers are in neither content
		for _, s := range listed {
			for i, p := range s.probes() {
				if p.peer == strangerPeer {
					result, failure := b.shoot(s, p)
					what := fmt.Sprintf("%v, %s NIC, %v", s, p.nic.Network, result)
					err = errors.Join(err, failure, errorUnless(result.stopped() == s.stopped[i], what))
				}
			}
		}
		return err
	}
	for _, s := range listed {
		s.content++
	}
	keepsMeasuring(t, "while the lists load", unchanged, func() {
		for _, s := range listed {
			b.putList(t, s, more...)
		}
		b.awaitReceipts(t)
	})
	b.settles(t, afterNewContent)
}

// mistakeOwners has the platform name other owners, and then the right ones again.
func (b *shapeBed) mistakeOwners(t *testing.T) {
	const typo = "-typo"
	for _, s := range b.samples {
		s.owner += typo
	}
	b.report(t, "running")
	b.settles(t, withWrongOwner)
	for _, s := range b.samples {
		s.owner = strings.TrimSuffix(s.owner, typo)
	}
	b.report(t, "running")
	b.settles(t, afterCorrection)
}
