package main

import (
	"strings"
	"testing"

	"github.com/palisade/palisade/internal/testutil/testnet"
)

func TestCheckTriesTheFeaturesOfTheKernel(t *testing.T) {
	ns, config := testnet.NewNamespace(t), writeNodeConfig(t, t.TempDir())
	const noCounters = "can't use eBPF counters, so spam"
	out := ns.Run("palisade", "check", "--config", config)
	_, noARP := ns.Try("add table arp t\nadd chain arp t c { type filter hook input priority 0; }\n", "nft", "-c", "-f", "-")
	if !strings.Contains(out, "the rules for blocks") || strings.Contains(out, noCounters) ||
		strings.Contains(out, "can't use nftables for ARP") != (noARP != nil) {
		t.Errorf("nft's error for ARP is %v, and the check says:\n%s", noARP, out)
	}
	// As on a kernel without CAP_BPF: root could still load the counters, but the agent can't.
	if out := ns.Run("setpriv", "--bounding-set=-bpf", "palisade", "check", "--config", config); !strings.Contains(out, noCounters) {
		t.Errorf("without CAP_BPF:\n%s", out)
	}
}
