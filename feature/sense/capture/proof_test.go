package capture

import (
	"math/rand/v2"
	"net/netip"
	"testing"
)

// TestOnlyAHostThatGetsTheAnswersIsProven has a client that floods the guest with requests, somebody who forges addresses, and clients who
// only talk to the guest while somebody else floods it with packets that have their addresses.
func TestOnlyAHostThatGetsTheAnswersIsProven(t *testing.T) {
	guest, client, forged := netip.MustParseAddr("192.0.2.7"), netip.MustParseAddr("198.51.100.1"), netip.MustParseAddr("198.51.100.2")
	r := rand.New(rand.NewPCG(1, 2))
	request := Headers{Protocol: "TCP", ACK: true, payload: 200}
	for _, c := range []struct {
		name     string
		sends    Headers
		floods   int // packets with the client's address that somebody else sends
		flood    Headers
		requests float64 // the smallest number of requests that is a flood
		want     bool
	}{
		{"a client that floods", request, 0, Headers{}, 100, true},
		{"a client with fewer requests than a flood has", request, 0, Headers{}, 101, false},
		{"a client in whose name others send TCP", request, 1000, request, 100, false},
		{"a client in whose name others send UDP", request, 1000, Headers{Protocol: "UDP"}, 100, false},
		{"a client in whose name others send connection requests", request, 1000, Headers{Protocol: "TCP", SYN: true}, 100, false},
		{"a client that downloads", Headers{Protocol: "TCP", ACK: true}, 0, Headers{}, 0, false},
		{"a client that uploads", Headers{Protocol: "TCP", ACK: true, payload: 1448}, 0, Headers{}, 0, false},
	} {
		p := newProof()
		seq := uint32(1<<32 - 2000) // overflows during the test
		for range 100 {
			p.add(&Headers{Protocol: "TCP", Source: guest, Destination: client, SourcePort: 80, DestinationPort: 4000, ACK: true, end: seq}, true)
			sends := c.sends
			sends.Source, sends.Destination, sends.SourcePort, sends.DestinationPort, sends.acknowledged = client, guest, 4000, 80, seq-100
			p.add(&sends, false)
			p.add(&Headers{Protocol: "TCP", Source: forged, Destination: guest, SourcePort: 4000, DestinationPort: 80, SYN: true}, false)
			p.add(&Headers{Protocol: "TCP", Source: guest, Destination: forged, SourcePort: 80, DestinationPort: 4000, SYN: true, ACK: true,
				end: r.Uint32()}, true)
			p.add(&Headers{Protocol: "TCP", Source: forged, Destination: guest, SourcePort: 4000, DestinationPort: 80, ACK: true,
				acknowledged: r.Uint32(), payload: 200}, false)
			seq += 1400
		}
		for range c.floods {
			flood := c.flood
			flood.Source, flood.Destination, flood.SourcePort, flood.DestinationPort, flood.acknowledged = client, guest, 4000, 80, r.Uint32()
			p.add(&flood, false)
		}
		if p.holds(singles([]netip.Addr{client})[0], c.requests) != c.want || p.holds(singles([]netip.Addr{forged})[0], 0) {
			t.Errorf("%s: proven %v of %v", c.name, p.proven, p.all)
		}
	}
}
