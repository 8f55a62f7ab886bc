package setup

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/internal/linux/hook"
)

func tryAddress(ctx context.Context, a netip.Addr) error {
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", netip.AddrPortFrom(a, 0).String())
	if err != nil {
		return err
	}
	return l.Close()
}

// ExplainLostAddress adds advice to the error with which the agent has ended, if this machine lacks the address of cluster.listen.
func ExplainLostAddress(ctx context.Context, err error, listen string) error {
	old, _ := netip.ParseAddrPort(listen) // the config was validated
	if err == nil || !errors.Is(tryAddress(ctx, old.Addr()), unix.EADDRNOTAVAIL) {
		return err
	}
	address := "ADDRESS"
	if all := ownAddresses(); len(all) == 1 {
		address = all[0].String()
	}
	return fmt.Errorf("%w; if this machine has a new address, and is not a copy of a node, run: palisade join --address %s", err, address)
}

// ChangeAddress replaces the address of cluster.listen in all keys of the config that say where this node listens or is reached.
func ChangeAddress(ctx context.Context, path, listen string, to netip.Addr) error {
	if to.IsUnspecified() || to.IsMulticast() || tryAddress(ctx, to) != nil {
		return fmt.Errorf("this machine does not have the address %s; it has: %s", to, listed(ownAddresses()))
	}
	text, err := hook.ReadConfig(path)
	if err != nil {
		return err
	}
	old, _ := netip.ParseAddrPort(listen) // the config was validated
	if old.Addr().IsUnspecified() {
		return fmt.Errorf("this node listens on all addresses; set cluster.advertise in %s, and restart the agent", path)
	}
	setting := regexp.MustCompile(`(?:listen|gossip|advertise)[ \t]*=[ \t]*["']+([^"'\n]+)`)
	return Write(path, setting.ReplaceAllStringFunc(string(text), func(match string) string {
		value := setting.FindStringSubmatch(match)[1]
		if at, err := netip.ParseAddrPort(value); err == nil && at.Addr() == old.Addr() {
			return strings.TrimSuffix(match, value) + netip.AddrPortFrom(to, at.Port()).String()
		}
		if a, err := netip.ParseAddr(value); err == nil && a == old.Addr() {
			return strings.TrimSuffix(match, value) + to.String()
		}
		return match
	}))
}
