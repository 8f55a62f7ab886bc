package setup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/agent"
	"github.com/palisade/palisade/internal/linux/ufw"
	"github.com/palisade/palisade/internal/util/manual"
)

// Finding is the result of one check.
type Finding struct {
	Check  string `json:"check"`
	Result Result `json:"result"`
	Text   string `json:"text"` // what was found; for a problem, also how to fix it
}

// Result says whether the node can work.
type Result string

// The results.
const (
	OK      Result = "ok"
	Warning Result = "warning" // it works, with a limit
	Failed  Result = "failed"  // it can't work as a member
)

// Options say what is checked.
type Options struct {
	Config agent.Config
	// Member and Token are an address and a join token of the fleet that the node is to join; both may be empty. With a token, the member
	// is asked to connect back to this node's ports.
	Member, Token string
	// Peers are TCP addresses of other members, which this node must reach.
	Peers []string
	// Down are those Peers whose nodes have a fault of their own.
	Down []string
	// BlankConfig is the path of the config if it is still to be filled in.
	BlankConfig string
	// Joining leaves it to the join that follows to report a refusal of the fleet.
	Joining bool
	// GrantsAccess says that GrantAccess follows. Drivers that depend on it are not tried.
	GrantsAccess bool
}

type checker struct {
	Options
	found      []Finding
	listeners  []io.Closer
	datagrams  net.PacketConn // on the gossip port; nil if that is not free
	calledBack bool           // the member has accepted the token
}

func (c *checker) add(check string, result Result, format string, args ...any) {
	c.found = append(c.found, Finding{check, result, manual.Locate(fmt.Sprintf(format, args...))})
}

// Check tests whether this machine can work as a node, and changes nothing. While it runs, it listens on those ports of the node that are
// free. It does not test UDP towards the members.
func Check(ctx context.Context, o Options) []Finding {
	c := &checker{Options: o}
	if c.addresses(ctx) && o.Token != "" {
		c.callBack(ctx)
	}
	for _, l := range c.listeners {
		_ = l.Close()
	}
	for _, p := range o.Peers {
		c.outgoing(ctx, p)
	}
	c.disk()
	c.kernel(ctx)
	c.kernelFeatures(ctx)
	c.hypervisor(ctx, os.DirFS("/"))
	c.networks(ctx)
	c.clock()
	return c.found
}

// addresses opens the node's ports. It reports whether the agent could do that.
func (c *checker) addresses(ctx context.Context) bool {
	cfg, before := &c.Config, len(c.found)
	running, err := (&net.Dialer{}).DialContext(ctx, "unix", cfg.API.Socket)
	if err == nil {
		_ = running.Close()
	}
	try := func(key, address string, l io.Closer, failed error) {
		switch {
		case failed == nil:
			c.listeners = append(c.listeners, l)
		case errors.Is(failed, unix.EADDRINUSE) && err == nil: // the running agent has the port
		case errors.Is(failed, unix.EADDRINUSE):
			c.add("address", Failed, "another program uses %s; stop it (ss -tulpn names it), or give %s another port", address, key)
		case errors.Is(failed, unix.EADDRNOTAVAIL):
			c.add("address", Failed, "%s is %s, but this machine does not have that address; it has: %s", key, address, listed(ownAddresses()))
		default:
			c.add("address", Failed, "%s: %v", key, failed)
		}
	}
	var lc net.ListenConfig
	for _, port := range [][2]string{
		{"cluster.listen", cfg.Cluster.Listen}, {"cluster.gossip", cfg.Cluster.Gossip}, {"api.listen", cfg.API.Listen},
	} {
		if port[1] != "" {
			l, failed := lc.Listen(ctx, "tcp", port[1])
			try(port[0], port[1], l, failed)
		}
	}
	if len(c.found) > before {
		return false
	}
	datagrams, failed := lc.ListenPacket(ctx, "udp", cfg.Cluster.Gossip)
	if try("cluster.gossip", cfg.Cluster.Gossip+" (UDP)", datagrams, failed); len(c.found) > before {
		return false
	}
	c.datagrams = datagrams
	if a, _ := netip.ParseAddrPort(cfg.Cluster.Listen); a.Addr().IsLoopback() && cfg.Cluster.Advertise == "" {
		c.add("address", Warning, "no other machine can reach %s; for a fleet, set cluster.listen and cluster.gossip to another address", a)
	} else {
		c.add("address", OK, "%s and %s", cfg.Cluster.Listen, cfg.Cluster.Gossip)
	}
	return true
}

func portOf(address string) string { return address[strings.LastIndexByte(address, ':')+1:] }

// callBack lets the member connect to this node's ports.
func (c *checker) callBack(ctx context.Context) {
	back := c.admission(ctx)
	if back == nil {
		return
	}
	c.calledBack = true
	offset, cluster := time.Since(back.Time), &c.Config.Cluster
	var closed []string
	if back.PeerError != "" {
		closed = append(closed, portOf(cluster.Listen)+"/tcp ("+back.PeerError+")")
	}
	if back.GossipError != "" {
		closed = append(closed, portOf(cluster.Gossip)+"/tcp ("+back.GossipError+")")
	}
	if c.datagrams != nil && c.datagrams.SetReadDeadline(time.Now().Add(time.Second)) == nil {
		if _, _, err := c.datagrams.ReadFrom(make([]byte, 64)); err != nil {
			closed = append(closed, portOf(cluster.Gossip)+"/udp")
		}
	}
	if len(closed) > 0 {
		c.add("ports in", Failed, "%s can't reach this node at %s; open these ports in this machine's firewall, or set cluster.advertise "+
			"if it is behind NAT", c.Member, strings.Join(closed, ", "))
	} else {
		c.add("ports in", OK, "%s reaches this node", c.Member)
	}
	c.outgoing(ctx, back.Gossip)
	if offset.Abs() > time.Second {
		c.add("clock", Warning, "it differs by %v from that of %s; set both by NTP (timedatectl)", offset.Round(time.Second).Abs(), c.Member)
	}
}

func (c *checker) outgoing(ctx context.Context, address string) {
	if _, err := connect(ctx, address); err != nil {
		result := Failed
		if slices.Contains(c.Down, address) {
			result = Warning
		}
		c.add("ports out", result, "this node can't reach %s: %v; the agent must run there, and firewalls must let it through", address, err)
		return
	}
	c.add("ports out", OK, "this node reaches %s", address)
}

func (c *checker) kernel(ctx context.Context) {
	lacks, firewalls, err := agent.TryKernel(ctx)
	switch {
	case errors.Is(err, unix.EPERM):
		c.add("kernel", Warning, "not tried: that needs root")
	case err != nil:
		c.add("kernel", Failed, "nftables does not work: %v; install a kernel with nf_tables for the families bridge and inet", err)
	case len(lacks) > 0:
		c.add("kernel", Warning, "blocks of the kinds %v drop everything here; a newer kernel has them", lacks)
	default:
		c.add("kernel", OK, "it has all kinds of blocks")
	}
	if cluster := &c.Config.Cluster; len(firewalls) > 0 {
		c.add("firewall", Warning, "nftables' table %s closes ports; the other nodes need %s/tcp, %s/tcp and %[3]s/udp, moved VMs 4789/udp, "+
			"and visitors of suspended VMs %[4]d/tcp",
			strings.Join(firewalls, ", "), portOf(cluster.Listen), portOf(cluster.Gossip), c.Config.Redirect.Port)
	}
	if root, port := os.DirFS("/"), c.Config.Redirect.Port; ufw.Enabled(root) && ufw.LacksPageRule(root, port) {
		c.add("firewall", Warning, "ufw needs two rules for the suspension page: %s", ufw.PageAdvice(port))
	}
	if firewallFlushes(os.DirFS("/")) {
		c.add("firewall", Warning, "on this system, each reload of nftables.service lifts all blocks for a moment; see "+
			"docs/design/packets.md#beside-other-firewalls")
	}
}

// firewallFlushes reports whether nftables.service is enabled without the package's drop-in, which would spare Palisade's tables.
func firewallFlushes(root fs.FS) bool {
	enabled, _ := fs.Glob(root, "etc/systemd/system/*.wants/nftables.service") // the pattern is valid
	_, noDropIn := fs.Lstat(root, "run/systemd/generator/nftables.service.d/palisade.conf")
	return len(enabled) > 0 && noDropIn != nil
}

func (c *checker) clock() {
	if state, err := unix.Adjtimex(&unix.Timex{}); err == nil && state == unix.TIME_ERROR {
		c.add("clock", Warning, "it is not set by NTP, so planned blocks may start at the wrong time; timedatectl set-ntp true")
		return
	}
	c.add("clock", OK, "it is set by NTP")
}
