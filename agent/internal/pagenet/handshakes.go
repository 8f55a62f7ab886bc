package pagenet

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/palisade/palisade/enforce/nft"
	"github.com/palisade/palisade/enforce/table"
)

const (
	// visitorMark is the packet mark that package nft gives to the requests that it redirects.
	visitorMark = 0x70616c02
	// The hook priorities. Requests are recorded right after they were redirected, and answers after any firewall.
	afterRedirect, afterFirewalls = -499, 1000
	// window is how long the kernel remembers an address after its last request.
	window = 10 * time.Minute
	// maxAddresses is how many addresses of each family it remembers.
	maxAddresses = 1024
	// minRequests is how many SYNs must go unanswered. One visitor sends that many within three seconds.
	minRequests = 3
)

// Handshakes records in nftables for which addresses SYNs are sent to the page, and for which SYN/ACKs leave it. That shows a firewall or
// a missing route, whichever program has set them up. It is not safe for concurrent use.
type Handshakes struct {
	Table *nft.Table
	Port  uint16

	recording bool
}

// Unanswered returns the addresses whose recent visitors have all had no answer. It starts the recording, and restores it after a flush.
func (h *Handshakes) Unanswered(ctx context.Context) (addresses []netip.Addr, err error) {
	if !h.recording || h.Table.Check(ctx) != nil {
		err := h.Table.Apply(ctx, h.declare())
		h.recording = err == nil
		return nil, err
	}
	for _, family := range []string{"ip", "ip6"} {
		requested, err := h.Table.Counters(ctx, "requested_"+family) // first, so that no answer to these requests is missed
		if err != nil {
			return nil, err
		}
		answered, err := h.Table.Counters(ctx, "answered_"+family)
		if err != nil {
			return nil, err
		}
		for text, requests := range requested {
			if a, err := netip.ParseAddr(text); err == nil && requests.Packets >= minRequests && answered[text].Packets == 0 {
				addresses = append(addresses, a)
			}
		}
	}
	slices.SortFunc(addresses, netip.Addr.Compare)
	return addresses, nil
}

// Stop removes the table, also one that an earlier process has left.
func (h *Handshakes) Stop(ctx context.Context) error {
	h.recording = false
	return h.Table.Apply(ctx)
}

func (h *Handshakes) declare() table.Table {
	t := table.Table{Family: table.Inet}
	// The node's own visits prove nothing: firewalls accept the loopback interface.
	requests := []string{fmt.Sprintf("meta mark != %#x accept", visitorMark), `iifname "lo" accept`}
	answers := []string{`oifname "lo" accept`}
	for _, f := range []struct{ name, addressType string }{{"ip", "ipv4_addr"}, {"ip6", "ipv6_addr"}} {
		// Answers have more room and time, so that a request is not remembered without its answer.
		t.Sets = append(t.Sets,
			table.Set{Name: "requested_" + f.name, Type: f.addressType, Dynamic: true, Counter: true, Size: maxAddresses, Timeout: window},
			table.Set{
				Name: "answered_" + f.name, Type: f.addressType, Dynamic: true, Counter: true, Size: 2 * maxAddresses, Timeout: window + time.Minute,
			})
		requests = append(requests, fmt.Sprintf("tcp flags & (syn|ack|rst|fin) == syn update @requested_%[1]s { %[1]s daddr }", f.name))
		answers = append(answers, fmt.Sprintf(
			"tcp sport %[2]d tcp flags & syn == syn %[1]s saddr @requested_%[1]s update @answered_%[1]s { %[1]s saddr }", f.name, h.Port))
	}
	t.Chains = []table.Chain{
		{Name: "requests", Hook: "prerouting", Priority: afterRedirect, Rules: requests},
		{Name: "answers", Hook: "output", Priority: afterFirewalls, Rules: answers},
	}
	return t
}
