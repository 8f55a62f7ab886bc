package entryhost

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/internal/linux/routes"
)

// Way is how the containers of one app reach the internet: through the device of the app's tunnel on this front.
type Way struct {
	Device string // must begin with DevicePrefix
	hostapi.Egress
	Links   []hostapi.LinkPeer
	Workers []hostapi.WorkerRoute
}

// SetWays lets containers reach the internet, and nothing else, and makes this machine forward their packets. listen are the addresses of
// the front's sites, which containers may visit like anybody. Without ways, it removes the rules and ends the forwarding.
func SetWays(ctx context.Context, ways []Way, listen []string) error {
	if len(ways) == 0 {
		return closeWays(ctx)
	}
	public, err := publicDevices()
	if err != nil {
		return err
	}
	ways = slices.Clone(ways)
	resolver := netip.Addr{}
	for i := range ways {
		if !ways[i].Resolver.IsValid() {
			if !resolver.IsValid() {
				if resolver, err = ownResolver(); err != nil {
					return err
				}
			}
			ways[i].Resolver = resolver
		}
	}
	// A machine that forwards lets everybody who can send it packets reach all of its networks. If this machine did not forward before, it
	// must now forward for apps only.
	closed := !forwards(public) || nft(ctx, "list chain inet "+table+" "+closedChain) == nil
	if err := nft(ctx, ruleset(ways, public, listen, closed)); err != nil {
		return err
	}
	return forward(public)
}

// HasRules reports whether the rules of SetWays are there. Other programs, such as Debian's nftables.service, can remove all rules of a
// machine.
func HasRules(ctx context.Context) bool { return nft(ctx, "list chain inet "+table+" forward") == nil }

func closeWays(ctx context.Context) error {
	closed := nft(ctx, "list chain inet "+table+" "+closedChain) == nil
	if closed { // first, because the rules keep others out while the machine still forwards
		if err := errors.Join(write("ipv4/ip_forward", "0"), write("ipv6/conf/all/forwarding", "0")); err != nil {
			return err
		}
	}
	return nft(ctx, "add table inet "+table+"\ndelete table inet "+table)
}

func nft(ctx context.Context, script string) error {
	c := exec.CommandContext(ctx, "nft", "-f", "-")
	c.Stdin = strings.NewReader(script)
	out, err := runForStderr(c)
	if errors.Is(err, exec.ErrNotFound) {
		return errors.New("an entry host needs the program nft: install the package nftables")
	}
	if err != nil {
		line, _, _ := bytes.Cut(out, []byte("\n"))
		return fmt.Errorf("nft: %s (%w)", line, err)
	}
	return nil
}

// runForStderr runs a program and returns its standard error. Cmd.Wait blocks in a system call, which delays all requests while the front
// uses one core. So runForStderr first reads the pipe to its end: by then the program is exiting, and Wait is short.
func runForStderr(c *exec.Cmd) ([]byte, error) {
	pipe, err := c.StderrPipe()
	if err != nil {
		return nil, err
	}
	if err := c.Start(); err != nil {
		return nil, err
	}
	out, err := io.ReadAll(pipe)
	return out, errors.Join(err, c.Wait())
}

// publicDevices returns the devices of the default routes.
func publicDevices() ([]string, error) {
	devices, err := defaultDevices(routes.Filter{Family: unix.AF_INET, Table: unix.RT_TABLE_MAIN}, routes.Filter{Family: unix.AF_INET6})
	if err != nil {
		return nil, err
	}
	if len(devices) == 0 {
		return nil, errors.New("this machine has no default route, so apps can't reach the internet through it")
	}
	slices.Sort(devices)
	return slices.Compact(devices), nil
}

// defaultDevices returns the devices of the default routes that match one of the filters.
func defaultDevices(filters ...routes.Filter) (devices []string, err error) {
	var hops []routes.Hop
	for _, filter := range filters {
		if err := routes.Each(filter, func(r *routes.Route) bool {
			if r.Type == unix.RTN_UNICAST && r.To.Bits() == 0 {
				hops = append(hops, r.Hops...)
			}
			return true
		}); err != nil {
			return nil, err
		}
	}
	for _, hop := range hops {
		device, err := net.InterfaceByIndex(hop.Link)
		if err != nil {
			return nil, fmt.Errorf("the device of a default route: %w", err)
		}
		if device.Name != "lo" {
			devices = append(devices, device.Name)
		}
	}
	return devices, nil
}

// ownResolver returns the name server that this machine uses. A loopback address is of no use to containers: systemd-resolved then keeps
// the real name servers in a second file.
func ownResolver() (netip.Addr, error) {
	for _, file := range []string{"/etc/resolv.conf", "/run/systemd/resolve/resolv.conf"} {
		b, _ := os.ReadFile(file) // after an error, the other file may still name a server
		for line := range strings.Lines(string(b)) {
			if f := strings.Fields(line); len(f) > 1 && f[0] == "nameserver" {
				if a, err := netip.ParseAddr(f[1]); err == nil && a.Is4() && !a.IsLoopback() {
					return a, nil
				}
			}
		}
	}
	return netip.Addr{}, errors.New("/etc/resolv.conf names no IPv4 name server that apps could use through this machine")
}

const sysctls = "/proc/sys/net/"

func write(name, value string) error {
	err := os.WriteFile(filepath.Join(sysctls, name), []byte(value), 0o644)
	if errors.Is(err, os.ErrNotExist) { // a kernel without IPv6
		return nil
	}
	return err
}

// read returns the value of a setting, "" if the kernel does not have it.
func read(name string) string {
	b, _ := os.ReadFile(filepath.Join(sysctls, name))
	return strings.TrimSpace(string(b))
}

func forwards(public []string) bool {
	return slices.ContainsFunc(public, func(d string) bool {
		return read("ipv4/conf/"+d+"/forwarding") == "1" || read("ipv6/conf/"+d+"/forwarding") == "1"
	})
}

func forward(public []string) error {
	for _, d := range public {
		// A machine that forwards IPv6 ignores router advertisements, and so loses its own default route, unless accept_ra is 2.
		if read("ipv6/conf/"+d+"/accept_ra") == "1" {
			if err := write("ipv6/conf/"+d+"/accept_ra", "2"); err != nil {
				return err
			}
		}
	}
	return errors.Join(write("ipv4/ip_forward", "1"), write("ipv6/conf/all/forwarding", "1"))
}
