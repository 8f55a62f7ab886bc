package metering

import (
	"fmt"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce/table"
	"github.com/palisade/palisade/feature/quota/internal/ledger"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/restrict"
)

// fastPath returns a chain that counts ordinary TCP and UDP between a VM and a public address in one rule. All other packets go on to the
// general rules. Both use the same sets, and the counter is the last test of a rule, so no packet is counted twice.
func (p *layout) fastPath(family table.Family, d fsm.Direction) table.Chain {
	chain := table.Chain{Name: "fast_" + string(d)}
	if limited := p.limited(d); len(limited.Cards) > 0 {
		chain.Rules = limited.Rules(d, restrict.GotoPublic(d))
	}
	for _, ip := range families() {
		for _, public := range restrict.SurelyPublic(p.networks, d, ip.name == "ip") {
			for _, protocol := range []int{unix.IPPROTO_TCP, unix.IPPROTO_UDP} {
				// Raw fields come first, because they are the cheapest way to leave a rule.
				tests := []string{fmt.Sprintf("%s %d", ip.protocolField, protocol), public, ip.match(family)}
				rule := slices.Concat(tests, countDirectly(family, d, ip, protocol), []string{"accept"})
				chain.Rules = append(chain.Rules, strings.Join(rule, " "))
			}
		}
	}
	chain.Rules = append(chain.Rules, restrict.GotoPublic(d))
	return chain
}

// countDirectly returns the statements that do to a public packet what skipFlooded and countRules do in the usual case. All those that
// begin with the interface's name come last, so that the kernel loads it only once.
func countDirectly(family table.Family, d fsm.Direction, ip ipOf, protocol int) []string {
	var tests, flooded, asked []string
	class := ledger.Sent
	switch {
	case d == fsm.Out && protocol == unix.IPPROTO_TCP:
		tests = []string{establishedTCP}
	case d == fsm.Out:
		asked = []string{ip.rememberAsked()}
	case protocol == unix.IPPROTO_TCP:
		tests, class = []string{"meta l4proto tcp"}, ledger.GotTCP
	default:
		asked, class = []string{ip.wasAsked()}, ledger.GotOther
	}
	switch {
	case family == table.Inet: // routers do not flood
	case d == fsm.Out:
		flooded = []string{ip.rememberSource()}
	default:
		flooded = []string{destinationNIC(family) + " @macs"}
	}
	return slices.Concat(tests, flooded, asked, []string{lookUpInterface(d, string(class))})
}

func lookUpInterface(d fsm.Direction, set string) string {
	return restrict.ByInterface.Field(d) + " @" + restrict.Set{Name: set}.NameFor(restrict.ByInterface)
}
