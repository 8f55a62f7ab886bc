package test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/testutil/testenv"
	"github.com/palisade/palisade/test/nics"
)

// promise is a fault, and what must hold in spite of it.
type promise struct {
	name string
	test func(t *testing.T)
}

// keeps imposes all restrictions and tests promises. It stops at the first failure, because each needs the fleet intact.
func (b *restrictionBed) keeps(t *testing.T, promises ...promise) {
	t.Helper()
	b.impose(t)
	b.awaitRestricted(t)
	for _, p := range promises {
		if !t.Run(p.name, p.test) {
			return
		}
	}
}

func TestEveryRestrictionKeepsItsPromises(t *testing.T) {
	t.Parallel()
	b := newRestrictionBed(t, fleet.Options{Nodes: 3})
	b.keeps(t,
		promise{"kill", b.survivesKill},
		promise{"flush", b.survivesFlush},
		promise{"boot without quorum", b.survivesBoot},
		promise{"migration", b.survivesMigration},
		promise{"saved ruleset after a lift", b.staysLifted},
	)
}

//test:long it plays every fault with every restriction
func TestSlowEveryRestrictionKeepsItsPromises(t *testing.T) {
	t.Parallel()
	b := newRestrictionBed(t, fleet.Options{Nodes: 1})
	backup := b.backUp(t)
	b.keeps(t,
		promise{"watch-only", func(t *testing.T) { b.pauses(t, []string{"watch-only", "on"}, []string{"watch-only", "off"}) }},
		promise{"bypass", func(t *testing.T) {
			config := "--config=" + b.config(b.node)
			b.pauses(t, []string{"node", "bypass", config}, []string{"node", "bypass", "--undo", config})
		}},
		promise{"reinstall", b.survivesReinstall},
		promise{"restore", func(t *testing.T) { b.survivesRestore(t, backup) }},
	)
}

//test:upgrade it runs the last release
func TestEveryRestrictionSurvivesAnUpgradeAndBack(t *testing.T) {
	t.Parallel()
	testenv.NeedRoot(t)
	built, err := shared.Binaries()
	if err != nil {
		t.Fatal(err)
	}
	old := lastRelease(t)
	b := newRestrictionBed(t, fleet.Options{Nodes: 1, Binary: old})
	b.impose(t)
	eventuallyMeasures(t, "with the last release", b.pairs.Restricted)
	for _, binary := range []string{built.Palisade, old, built.Palisade} {
		keepsMeasuring(t, "during the change to "+filepath.Base(binary), b.pairs.Restricted, func() { b.replace(t, b.node, binary) })
	}
	b.noFalseReceipts(t)
	keepsMeasuring(t, "while the upgrade becomes final", b.pairs.Restricted, func() {
		b.Eventually(t, "the node has reported its format", func() error {
			n, err := b.Clients[b.node].Node(t.Context(), b.node)
			return errors.Join(err, errorUnless(n.Format == fsm.Format, "not yet"))
		})
		b.palisade(t, "upgrade", "finish")
	})
	b.awaitRestricted(t)
}

func (b *restrictionBed) survivesKill(t *testing.T) {
	keepsMeasuring(t, "without an agent", b.pairs.Restricted, func() { b.kill(t, b.node) })
	keepsMeasuring(t, "while the agent starts", b.pairs.Restricted, func() { b.start(t, b.node) })
}

func (b *restrictionBed) survivesFlush(t *testing.T) {
	b.inside(t, b.node, "nft", "flush", "ruleset")
	eventuallyMeasures(t, "after a flush", b.pairs.Restricted)
}

// survivesBoot boots one node of three. Each bystander gets the interface name that its victim had.
func (b *restrictionBed) survivesBoot(t *testing.T) {
	b.kill(t, "node-1", "node-2", "node-3")
	b.unplugGuests()
	b.inside(t, b.node, "nft", "flush", "ruleset")
	b.machine(t, b.node).boot(t)
	for _, p := range b.pairs {
		p.Victim.Tap, p.Bystander.Tap = p.Bystander.Tap, p.Victim.Tap
	}
	b.plugGuests(t, "running")
	// Rules on devices need the names of interfaces, which only the agent knows.
	atBoot := b.restrictedWhere(func(p nics.Pair) bool { return p.Network != fsm.NetworkMacvtap })
	measures(t, "after palisade boot", atBoot)
	if err := b.LaunchAgent(t.Context(), b.node); err != nil {
		t.Fatal(err)
	}
	eventuallyMeasures(t, "with an agent that has no leader", func() error {
		measures(t, "while the agent takes over", atBoot)
		return b.pairs.Restricted()
	})
	b.survivesFlush(t)
	keepsMeasuring(t, "while the quorum returns", b.pairs.Restricted, func() { b.start(t, "node-2", "node-3") })
	b.awaitRestricted(t)
}

func (b *restrictionBed) survivesMigration(t *testing.T) {
	source := b.node
	b.unplugGuests()
	b.node = "node-2"
	b.plugGuests(t, "incoming")
	b.awaitGuests(t, "is armed", func(vm client.VM) bool { return vm.Migration != nil && vm.Migration.Phase == "armed" })
	armed := b.restrictedWhere(func(p nics.Pair) bool { return p.Name != nics.Gate }) // a gate first learns the VM's connections
	measures(t, "at the armed destination", armed)
	keepsMeasuring(t, "while the VMs arrive", armed, func() {
		b.announceGuests(t, "running")
		b.withdrawGuests(t, source)
		b.awaitRunning(t)
	})
	b.awaitRestricted(t)
}

// staysLifted loads a firewall that an admin has saved while the restrictions were in force.
func (b *restrictionBed) staysLifted(t *testing.T) {
	saved := filepath.Join(t.TempDir(), "nftables.conf")
	if err := os.WriteFile(saved, []byte("flush ruleset\n"+b.inside(t, b.node, "nft", "list", "ruleset")), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, p := range b.pairs {
		b.row(t, p).lift(t, p)
	}
	eventuallyMeasures(t, "after the lift", b.pairs.Free)
	b.inside(t, b.node, "nft", "-f", saved)
	eventuallyMeasures(t, "after a reload beside the agent", b.pairs.Free)

	b.stopAgent(t)
	b.inside(t, b.node, "nft", "-f", saved)
	measures(t, "with the saved firewall alone", b.pairs.Restricted)
	b.machine(t, b.node).boot(t)
	measures(t, "after palisade boot", b.pairs.Free)
	keepsMeasuring(t, "while the agent starts", b.pairs.Free, func() { b.start(t, b.node) })
}

// pauses runs a command after which the node must touch no packet, and another one that undoes it.
func (b *restrictionBed) pauses(t *testing.T, pause, resume []string) {
	b.on(t, b.node, "", 0, pause...)
	measures(t, "after the command", b.pairs.Free)
	keepsMeasuring(t, "during a boot", b.pairs.Free, func() { b.reboot(t) })
	b.noFalseReceipts(t)
	b.on(t, b.node, "", 0, resume...)
	b.awaitRestricted(t)
}

// survivesReinstall replaces each VM by one with the same IP addresses. Dropped sources belong to an incident of the old VM; the new VM
// inherits the policy, which finds them again.
func (b *restrictionBed) survivesReinstall(t *testing.T) {
	b.palisade(t, "successor", "follow", "address")
	b.unplugGuests()
	b.withdrawGuests(t, b.node)
	for _, g := range b.pairs.Guests() {
		g.ID += "-2"
		g.MAC[2]++
	}
	b.plugGuests(t, "running")
	b.underAttack(t, func() { b.awaitRunning(t) })
	eventuallyMeasures(t, "after the reinstallation", b.pairs.Restricted)
	b.awaitRestricted(t)
}

// backUp makes a backup, and returns the command line that restores it on node-1.
func (b *tapBed) backUp(t *testing.T) (restore []string) {
	t.Helper()
	file, passphrase := filepath.Join(b.Dir(), "fleet.age"), filepath.Join(b.Dir(), "backup.pass")
	if err := os.WriteFile(passphrase, []byte("correct horse battery staple\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	b.palisade(t, "backup", "--out", file, "--passphrase-file", passphrase)
	return []string{"restore", file, "--passphrase-file", passphrase, "--config", b.config("node-1")}
}

// survivesRestore restores a backup that has none of the restrictions.
func (b *restrictionBed) survivesRestore(t *testing.T, restore []string) {
	b.stopAgent(t)
	plan := b.on(t, b.node, "", 0, slices.Concat(restore, []string{"--dry-run"})...)
	losses := len(regexp.MustCompile(`(?m)^\s*(UNBLOCK|LOSE) `).FindAllString(plan, -1))
	b.on(t, b.node, "", 0, slices.Concat(restore, []string{"--yes", "--confirm-losses", strconv.Itoa(losses)})...)
	keepsMeasuring(t, "with the restored state", b.pairs.Restricted, func() {
		b.startAgent(t)
		b.awaitRunning(t)
		b.Eventually(t, "status names what is kept", func() error {
			status := b.palisade(t, "status")
			for _, p := range b.pairs {
				if name := b.row(t, p).keptAs; !strings.Contains(status, name) {
					return fmt.Errorf("%q is not in:\n%s", name, status)
				}
			}
			return nil
		})
	})
	b.reboot(t)
	eventuallyMeasures(t, "after a boot with the restored state", b.pairs.Restricted)
	b.palisade(t, "settle", "2")
	eventuallyMeasures(t, "after settle", b.pairs.Free)
	b.Eventually(t, "status names nothing as kept", func() error {
		status := b.palisade(t, "status")
		return errorUnless(!strings.Contains(status, "before epoch"), status)
	})
}
