package setup

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// ofGuests matches the interfaces that hypervisors, Docker and Palisade make for guests. Other nodes do not reach their addresses.
var ofGuests = regexp.MustCompile(`^(virbr|docker|br-[0-9a-f]{12}|lxcbr|lxdbr|incusbr|vnet|venet|tap|palcan)`)

// ownAddresses returns the addresses at which other nodes could reach this machine: those of IPv4, or else those of IPv6.
func ownAddresses() (found []netip.Addr) {
	var six []netip.Addr
	interfaces, _ := net.Interfaces() // after an error none is found, and the admin is asked
	for _, i := range interfaces {
		addresses, _ := i.Addrs()
		for _, a := range addresses {
			p, err := netip.ParsePrefix(a.String())
			switch {
			case err != nil || i.Flags&net.FlagUp == 0 || ofGuests.MatchString(i.Name) || !p.Addr().IsGlobalUnicast():
			case p.Addr().Is4():
				found = append(found, p.Addr())
			default:
				six = append(six, p.Addr())
			}
		}
	}
	if len(found) == 0 {
		return six
	}
	return found
}

func listed(addresses []netip.Addr) string {
	if len(addresses) == 0 {
		return "none"
	}
	return strings.ReplaceAll(strings.Trim(fmt.Sprint(addresses), "[]"), " ", ", ")
}

// OnlyAddress returns this machine's address. If it has several, the admin must choose, because nobody else knows which network the nodes
// share.
func OnlyAddress() (netip.Addr, error) {
	all := ownAddresses()
	if len(all) != 1 {
		return netip.Addr{}, fmt.Errorf("say with --address where the other nodes reach this one; its addresses are: %s", listed(all))
	}
	return all[0], nil
}

// Reach returns the first of the members that accepts a connection, and the address from which this machine has reached it.
func Reach(ctx context.Context, members []string) (member string, from netip.Addr, err error) {
	for _, m := range members {
		if _, _, noPort := net.SplitHostPort(m); noPort != nil {
			m = net.JoinHostPort(strings.Trim(m, "[]"), strconv.Itoa(peerPort))
		}
		if from, err = connect(ctx, m); err == nil {
			return m, from, nil
		}
	}
	return "", from, fmt.Errorf("reach the fleet: %w; the member's agent must run, and firewalls must let TCP through to %s", err,
		strings.Join(members, ", "))
}

const connectTime = 3 * time.Second

func connect(ctx context.Context, address string) (from netip.Addr, err error) {
	conn, err := (&net.Dialer{Timeout: connectTime}).DialContext(ctx, "tcp", address)
	if err != nil {
		return from, err
	}
	defer conn.Close()
	local, err := netip.ParseAddrPort(conn.LocalAddr().String())
	return local.Addr().Unmap(), err
}
