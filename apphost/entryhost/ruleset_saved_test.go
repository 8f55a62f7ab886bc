package entryhost

import (
	"net/netip"
	"testing"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/internal/testutil/testnet"
)

func TestRulesLoadAsPrinted(t *testing.T) {
	address := netip.MustParseAddr("192.0.2.53")
	allowed := Way{Device: DevicePrefix + "1", Links: []hostapi.LinkPeer{{Address: address, Ports: []uint16{5432}}}}
	allowed.DNS, allowed.Resolver, allowed.Open, allowed.Rate = address, address, 100, 1_000_000
	limit := hostapi.RouteLimit{Bits: 1, Packets: 1}
	allowed.Workers = []hostapi.WorkerRoute{{Alias: address, Ports: []uint16{3306}, Front: "p3", Address: address, In: limit, Out: limit}}
	blocked := allowed
	blocked.Device, blocked.Blocked = DevicePrefix+"2", true
	n := testnet.NewNamespace(t)
	n.RunInput(ruleset([]Way{allowed, blocked}, []string{"eth0"}, []string{":80"}, true), "nft", "-f", "-")
	n.ReloadRuleset()
}
