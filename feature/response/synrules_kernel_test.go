package response

import (
	"net/netip"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce/nft"
	"github.com/palisade/palisade/internal/testutil/testnet"
	"github.com/palisade/palisade/internal/testutil/wait"
)

func nodeWithSynRules(t *testing.T) testnet.Namespace {
	t.Helper()
	node := testnet.NewNamespace(t)
	all := nft.NewTables(nft.Options{NetNS: node.FD})
	t.Cleanup(func() { _ = all.Close() })
	services := []service{
		{Prefix: netip.MustParsePrefix("198.51.100.1/32"), First: 443, Last: 443},
		{Prefix: netip.MustParsePrefix("2001:db8::/64"), First: 80, Last: 90},
	}
	if err := all.Open("synproxy").Apply(t.Context(), rules(services, nil)); err != nil {
		t.Fatal(err)
	}
	return node
}

func TestSynRulesLoadAsPrinted(t *testing.T) {
	nodeWithSynRules(t).ReloadRuleset()
}

// TestSynRulesWithoutLinkKind: the service is routed through the loopback device, which has no kind, like a physical NIC. No server
// exists, so only the proxy can accept the connection.
func TestSynRulesWithoutLinkKind(t *testing.T) {
	node, client := nodeWithSynRules(t), testnet.NewNamespace(t)
	node.RunInput("link add wan type veth peer name eth0 netns "+client.Path()+
		"\naddress add 192.0.2.1/24 dev wan\nlink set wan up\nroute add 198.51.100.1 dev lo\n", "ip", "-batch", "-")
	node.Run("sysctl", "net.ipv4.ip_forward=1")
	client.RunInput("address add 192.0.2.2/24 dev eth0\nlink set eth0 up\nroute add default via 192.0.2.1\n", "ip", "-batch", "-")
	var socket int
	client.Do(func() (err error) {
		socket, err = unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
		return err
	})
	defer func() { _ = unix.Close(socket) }()
	wait.Succeeds(t, "the proxy accepts a connection", func() error {
		return unix.Connect(socket, &unix.SockaddrInet4{Addr: [4]byte{198, 51, 100, 1}, Port: 443})
	})
}
