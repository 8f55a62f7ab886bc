package dependency

import (
	"io/fs"
	"net/netip"
	"regexp"
	"slices"
	"strings"
)

var (
	nameserver     = regexp.MustCompile(`(?m)^\s*nameserver\s+(\S+)`)
	dnsmasqServer  = regexp.MustCompile(`(?m)^\s*server\s*=\s*(?:/\S*/)?(\S+)`)
	unboundForward = regexp.MustCompile(`(?m)^\s*(?:forward|stub)-addr:\s*(\S+)`)
	bindForwarders = regexp.MustCompile(`(?m)^[^/#\n]*forwarders[^{]*\{([^}]*)`)
	addressLike    = regexp.MustCompile(`[0-9A-Fa-f:.]+`)
)

// Resolvers returns the name servers of the machine whose files are in root, and those to which a local stub forwards. A stub may listen
// on any of the machine's addresses, so its files count whatever resolv.conf says.
func Resolvers(root fs.FS) (all []Server) {
	found := slices.Concat(
		addressesIn(root, nameserver, "etc/resolv.conf", "run/systemd/resolve/resolv.conf", "run/NetworkManager/no-stub-resolv.conf",
			"run/dnsmasq/resolv.conf", "run/resolvconf/interface/*"),
		addressesIn(root, dnsmasqServer, "etc/dnsmasq.conf", "etc/dnsmasq.d/*"),
		addressesIn(root, unboundForward, "etc/unbound/*.conf", "etc/unbound/*.d/*.conf"),
		addressesIn(root, bindForwarders, "etc/bind/named.conf*", "etc/named.conf"),
	)
	for _, a := range found {
		if a.IsGlobalUnicast() {
			all = append(all, Server{Role: "a resolver", Host: a.String()})
		}
	}
	return all
}

// addressesIn returns the addresses in the values of a setting, in all readable files that match a pattern.
func addressesIn(root fs.FS, setting *regexp.Regexp, patterns ...string) (all []netip.Addr) {
	for _, pattern := range patterns {
		names, _ := fs.Glob(root, pattern) // the patterns are valid
		for _, name := range names {
			content, _ := fs.ReadFile(root, name)
			for _, match := range setting.FindAllStringSubmatch(string(content), -1) {
				for _, word := range addressLike.FindAllString(match[1], -1) {
					if a, err := netip.ParseAddr(word); err == nil {
						all = append(all, a)
					}
				}
			}
		}
	}
	return all
}

// Proxies returns the HTTP proxies that the environment names.
func Proxies(getenv func(string) string) (all []Server) {
	for _, name := range []string{"HTTPS_PROXY", "https_proxy", "HTTP_PROXY", "http_proxy"} {
		address := getenv(name)
		if address == "" {
			continue
		}
		if !strings.Contains(address, "://") { // as net/http reads it
			address = "http://" + address
		}
		all = append(all, At("the HTTP proxy", address))
	}
	return all
}
