package metering

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/enforce/table"
	"github.com/palisade/palisade/feature/quota/internal/ledger"
	"github.com/palisade/palisade/fsm"
)

const (
	// prefixBytes is short enough for one prefix to cover a hypervisor's interfaces, such as tap100i0 and tap200i0.
	prefixBytes = 3
	// maxPrefixes keeps a rule below the kernel's limit of 128 expressions.
	maxPrefixes = 64
)

// plainName matches the beginnings of interface names that a rule can contain without escaping.
var plainName = regexp.MustCompile(fmt.Sprintf(`^[\w.-]{1,%d}`, prefixBytes))

// fastPath returns rules that count ordinary TCP and UDP between a VM and a public address in one step. Other packets go on to the general
// rules. Both use the same sets, and the counter is the last test of a rule, so no packet is counted twice. nics are all that are counted
// or limited, but packets of other interfaces may meet these rules, too.
func (p *layout) fastPath(family table.Family, d fsm.Direction, nics []restrict.NICMatch) (rules []string) {
	if family != table.Netdev { // its hooks are only on the interfaces of VMs
		rules = skipOtherInterfaces(d, nics)
	}
	if limited := p.limited(d); len(limited.Matches) > 0 {
		rules = append(rules, limited.Rules(d, restrict.GotoPublic(d))...)
	}
	for _, ip := range families() {
		for _, public := range restrict.SurelyPublic(p.networks, d, ip.name == "ip") {
			for _, protocol := range []int{unix.IPPROTO_TCP, unix.IPPROTO_UDP} {
				// Raw fields come first, because they are the cheapest way to leave a rule.
				tests := []string{fmt.Sprintf("%s %d", ip.protocolField, protocol), public, ip.match(family)}
				rule := slices.Concat(tests, countDirectly(family, d, ip, protocol), []string{"accept"})
				rules = append(rules, strings.Join(rule, " "))
			}
		}
	}
	return rules
}

// skipOtherInterfaces returns a rule that accepts the packets of interfaces, such as uplinks, whose names share no prefix with the NICs.
// That is cheaper than a lookup. It returns no rule if the NICs can't all be recognized by a few prefixes.
func skipOtherInterfaces(d fsm.Direction, nics []restrict.NICMatch) []string {
	tests := map[string]bool{}
	for _, nic := range nics {
		prefix := plainName.FindString(nic.Interface())
		if prefix == "" {
			return nil
		}
		tests[fmt.Sprintf(`%s != "%s*"`, restrict.ByInterface.Field(d), prefix)] = true
	}
	if len(tests) > maxPrefixes {
		return nil
	}
	return []string{strings.Join(slices.Sorted(maps.Keys(tests)), " ") + " accept"}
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
	if d == fsm.Out && len(flooded)+len(asked) > 0 { // other interfaces must not fill the sets
		tests = append(tests, lookUpInterface(d, allNICs))
	}
	return slices.Concat(tests, flooded, asked, []string{lookUpInterface(d, string(class))})
}

func lookUpInterface(d fsm.Direction, set string) string {
	return restrict.ByInterface.Field(d) + " @" + restrict.Set{Name: set}.NameFor(restrict.ByInterface)
}
