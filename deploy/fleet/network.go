package fleet

import (
	"context"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/internal/linux/namespace"
)

// sysctls returns the settings of every namespace, which are set before it has an interface. With them, addresses are usable at once,
// nothing is learned from routers, and answers may take another route than requests.
func sysctls() map[string]string {
	return map[string]string{
		"net/ipv6/conf/all/accept_dad":         "0",
		"net/ipv6/conf/default/accept_dad":     "0",
		"net/ipv6/conf/all/accept_ra":          "0",
		"net/ipv6/conf/default/accept_ra":      "0",
		"net/ipv6/conf/all/accept_redirects":   "0",
		"net/ipv4/conf/all/accept_redirects":   "0",
		"net/ipv4/conf/all/send_redirects":     "0",
		"net/ipv4/conf/default/send_redirects": "0",
		"net/ipv4/conf/all/rp_filter":          "0",
		"net/ipv4/conf/default/rp_filter":      "0",
		"net/ipv4/icmp_ratelimit":              "0",
		"net/ipv6/icmp/ratelimit":              "0",
	}
}

func forwarding() map[string]string {
	return map[string]string{
		"net/ipv4/ip_forward":          "1",
		"net/ipv6/conf/all/forwarding": "1",
	}
}

// addNamespace makes a network namespace. It first records the name, so that Down finds the namespace.
func (f *Fleet) addNamespace(ctx context.Context, name string) error {
	if _, err := os.Stat(nsPath(name)); err == nil {
		return fmt.Errorf("the network namespace %s exists already and is not ours: choose another prefix", name)
	}
	if err := f.update(func(s *state) { s.Namespaces = append(s.Namespaces, name) }); err != nil {
		return err
	}
	// ip returns to its first network namespace at the end. From a user namespace, it may not return to that of the machine.
	if _, err := tool(ctx, "", "unshare", "--net", "ip", "netns", "add", name); err != nil {
		// Another program has just made this namespace, so Down must not delete it.
		_ = f.update(func(s *state) {
			s.Namespaces = slices.DeleteFunc(s.Namespaces, func(n string) bool { return n == name })
		})
		return err
	}
	if err := setSysctls(name, sysctls()); err != nil {
		return err
	}
	return ip(ctx, name, "link set lo up")
}

func nsPath(name string) string { return "/run/netns/" + name }

// ip runs commands of the ip tool in a namespace, one in each line, until one fails.
func ip(ctx context.Context, ns string, lines ...string) error {
	_, err := tool(ctx, strings.Join(lines, "\n")+"\n", "ip", "-n", ns, "-batch", "-")
	if err != nil {
		return fmt.Errorf("%w\n%s", err, numbered(lines))
	}
	return nil
}

func numbered(lines []string) string {
	var b strings.Builder
	for i, l := range lines {
		fmt.Fprintf(&b, "%4d  %s\n", i+1, l)
	}
	return b.String()
}

// Inside runs a function in another network namespace. It uses a thread of its own, which ends afterwards, so nothing else ever runs in
// that namespace by mistake.
func Inside(ns string, f func() error) error {
	fd, err := unix.Open(nsPath(ns), unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("network namespace %s: %w", ns, err)
	}
	defer func() { _ = unix.Close(fd) }()
	return namespace.Do(fd, f)
}

// accepts returns an error unless a TCP port accepts connections from a network namespace.
func accepts(ctx context.Context, ns, address string) error {
	return Inside(ns, func() error {
		d := net.Dialer{Timeout: time.Second}
		c, err := d.DialContext(ctx, "tcp", address)
		if err != nil {
			return err
		}
		return c.Close()
	})
}

// setSysctls writes settings of a network namespace. It ignores settings that this kernel does not have.
func setSysctls(ns string, values map[string]string) error {
	return Inside(ns, func() error {
		for key, value := range values {
			err := os.WriteFile("/proc/sys/"+key, []byte(value), 0)
			if err != nil && !os.IsNotExist(err) {
				return err
			}
		}
		return nil
	})
}
