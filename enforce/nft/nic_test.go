package nft

import (
	"net"
	"os/exec"
	"regexp"
	"testing"

	"github.com/palisade/palisade/internal/testutil/nstest"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// TestLimitOnNIC: a limit by address applies to packets from a NIC, which has no link kind. Only the virtual machine of
// TestSlowDebiansKernel has such NICs; elsewhere the test uses veths.
func TestLimitOnNIC(t *testing.T) {
	node, outside := newNetNS(t), newNetNS(t)
	if nstest.InDebian() {
		for nic, n := range map[string]netNS{"eth0": node, "eth1": outside} {
			if out, err := exec.CommandContext(t.Context(), "ip", "link", "set", nic, "netns", n.Path()).CombinedOutput(); err != nil {
				t.Fatalf("%v\n%s", err, out)
			}
		}
	} else {
		node.Run("ip", "link", "add", "eth0", "type", "veth", "peer", "name", "eth1", "netns", outside.Path())
	}
	node.RunInput("address add 192.0.2.1/24 dev eth0\nlink set eth0 up\n", "ip", "-batch", "-")
	outside.RunInput("address add 192.0.2.2/24 dev eth1\nlink set eth1 up\n", "ip", "-batch", "-")
	const limit = "limit_out_b1_1packets"
	apply(t, adopted(t, node), 1, as(limit, prefix("192.0.2.2")), nil)
	var sender *net.UDPConn
	outside.Do(func() (err error) { sender, err = net.ListenUDP("udp4", nil); return err })
	defer func() { _ = sender.Close() }()
	dropped := regexp.MustCompile(`counter packets [1-9]`)
	wait.Until(t, "the limit drops packets", func() bool {
		for range 20 {
			_, err := sender.WriteToUDP([]byte("x"), &net.UDPAddr{IP: net.IPv4(192, 0, 2, 1), Port: port})
			noError(t, err)
		}
		return dropped.MatchString(node.Run("nft", "list", "chain", "inet", "palisade", limit))
	})
}
