package entryhost

import (
	"encoding/hex"
	"net/netip"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/internal/linux/routes"
)

// IPv6 returns the address at which this machine is reached over IPv6. It returns the zero value if there is no such address or no IPv6
// default route.
func IPv6() netip.Addr {
	devices, err := defaultDevices(routes.Filter{Family: unix.AF_INET6})
	if err != nil || len(devices) == 0 {
		return netip.Addr{}
	}
	addresses, _ := os.ReadFile("/proc/thread-self/net/if_inet6")
	return ownIPv6(string(addresses), devices[len(devices)-1])
}

// ownIPv6 returns the permanent public address of a device. list is the text of the kernel's if_inet6.
func ownIPv6(list, device string) netip.Addr {
	const unsteady = 0x01 | 0x08 | 0x20 | 0x40 // temporary, a duplicate, deprecated, or not checked yet
	for line := range strings.Lines(list) {
		f := strings.Fields(line) // address, index, prefix length, scope, flags, device
		if len(f) < 6 || f[5] != device || f[3] != "00" {
			continue
		}
		b, err := hex.DecodeString(f[0])
		flags, bad := strconv.ParseUint(f[4], 16, 8)
		if a, ok := netip.AddrFromSlice(b); err == nil && bad == nil && ok && flags&unsteady == 0 && !a.IsPrivate() {
			return a
		}
	}
	return netip.Addr{}
}
