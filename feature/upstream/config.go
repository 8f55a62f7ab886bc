package upstream

import (
	"errors"
	"fmt"
	"net/netip"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/palisade/palisade/internal/util/files"
)

// Config is the section [upstream] of the config file. Only nodes that have it speak BGP.
type Config struct {
	// Peer is the address of the router, with a port if that is not 179.
	Peer    string `toml:"peer"`
	PeerAS  uint32 `toml:"peer_as"`
	LocalAS uint32 `toml:"local_as"`
	// PasswordFile holds the password of the session (TCP MD5) in one line, and must be readable for the agent only. Empty: no password.
	PasswordFile string `toml:"password_file"`
	// Source is the address from which the node connects. Empty: the one that its routes choose.
	Source string `toml:"source"`
	// NextHop and NextHop6 are the next hops of the routes. Empty: this node's address.
	NextHop  string `toml:"next_hop"`
	NextHop6 string `toml:"next_hop6"`
	// Communities make the router discard what it has a route for, each written as "65535:666", or as "64500:0:666" if it is large.
	Communities []string `toml:"communities"`
}

// defaults returns the config of a node that does not speak BGP. The community is BLACKHOLE of RFC 7999.
func defaults() *Config { return &Config{Communities: []string{"65535:666"}} }

const (
	portBGP = 179
	// maxPassword is the longest password that the kernel takes for TCP MD5.
	maxPassword = 80
)

// Validate implements feature.Config.
func (c *Config) Validate() error {
	if c.Peer == "" {
		if c.PeerAS != 0 || c.LocalAS != 0 || c.PasswordFile != "" || c.NextHop != "" || c.NextHop6 != "" || c.Source != "" {
			return errors.New("peer: is missing; write the address of the router")
		}
		return nil
	}
	peer, err := c.peer()
	if err != nil {
		return err
	}
	if a := optional(c.Source); c.Source != "" && (!a.IsValid() || a.Is4() != peer.Addr().Is4()) {
		return fmt.Errorf("source: %q is not an address of the same family as the peer's", c.Source)
	}
	switch {
	case c.PeerAS == 0:
		return errors.New("peer_as: is missing; write the number of the router's AS")
	case c.LocalAS == 0:
		return errors.New("local_as: is missing; write the number of your AS")
	case c.PasswordFile != "" && !filepath.IsAbs(c.PasswordFile):
		return fmt.Errorf("password_file: %q is not an absolute path", c.PasswordFile)
	case len(c.Communities) == 0:
		return errors.New("communities: are missing; without one the router would send you the packets")
	}
	if a, err := netip.ParseAddr(c.NextHop); c.NextHop != "" && (err != nil || !a.Is4()) {
		return fmt.Errorf("next_hop: %q is not an IPv4 address", c.NextHop)
	}
	if a, err := netip.ParseAddr(c.NextHop6); c.NextHop6 != "" && (err != nil || !a.Is6() || a.Zone() != "") {
		return fmt.Errorf("next_hop6: %q is not an IPv6 address", c.NextHop6)
	}
	_, _, err = c.communities()
	return err
}

// peer returns the address and port of the router.
func (c *Config) peer() (netip.AddrPort, error) {
	if a, err := netip.ParseAddr(c.Peer); err == nil {
		return netip.AddrPortFrom(a, portBGP), nil
	}
	p, err := netip.ParseAddrPort(c.Peer)
	if err != nil || p.Port() == 0 {
		return p, fmt.Errorf("peer: %q is not an IP address; want for example \"192.0.2.1\"", c.Peer)
	}
	return p, nil
}

// password reads the password of the session.
func (c *Config) password() (string, error) {
	if c.PasswordFile == "" {
		return "", nil
	}
	text, err := files.ReadSecret(c.PasswordFile)
	if err != nil {
		return "", fmt.Errorf("upstream.password_file: %w", err)
	}
	if len(text) > maxPassword {
		return "", fmt.Errorf("upstream.password_file: the password has %d characters, at most %d are possible", len(text), maxPassword)
	}
	return text, nil
}

// communities returns Communities as numbers: those of RFC 1997, and the large ones of RFC 8092.
func (c *Config) communities() (plain []uint32, large [][3]uint32, err error) {
	for _, text := range c.Communities {
		parts := strings.Split(text, ":")
		bits, valid := map[int]int{2: 16, 3: 32}[len(parts)]
		var numbers [3]uint32
		for i := 0; valid && i < len(parts); i++ {
			n, err := strconv.ParseUint(parts[i], 10, bits)
			numbers[i], valid = uint32(n), err == nil
		}
		switch {
		case !valid:
			return nil, nil, fmt.Errorf(`communities: %q is not a community; want for example "65535:666" or "64500:0:666"`, text)
		case len(parts) == 2:
			plain = append(plain, numbers[0]<<16|numbers[1])
		default:
			large = append(large, numbers)
		}
	}
	return plain, large, nil
}

// optional reads an address that Validate has checked. For an empty text, it returns the zero Addr.
func optional(text string) netip.Addr {
	a, _ := netip.ParseAddr(text)
	return a
}
