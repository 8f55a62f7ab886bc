package flows

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/sense/capture"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

const vm, visitor, listed = "192.0.2.1", "198.51.100.7", "203.0.113.9"

// tcp returns a sample that stands for some packets. flags has the letters S and A.
func tcp(at capture.Point, from, to, flags string, weight int) capture.Sample {
	source, destination := netip.MustParseAddrPort(from), netip.MustParseAddrPort(to)
	s := capture.Sample{Point: at, Weight: weight, Transport: capture.Transport{
		Protocol: 6, SourcePort: source.Port(), DestinationPort: destination.Port(),
		SYN: strings.Contains(flags, "S"), ACK: strings.Contains(flags, "A"),
	}}
	s.Source, s.Destination = source.Addr(), destination.Addr()
	return s
}

// dropsListed is a block on a list with one address.
func dropsListed(_ fsm.Direction, p fsm.Packet) fsm.Explanation {
	if p.Src.String() != listed {
		return fsm.Explanation{Verdict: fsm.VerdictPass}
	}
	return fsm.Explanation{Verdict: fsm.VerdictDrop, Holds: []fsm.ExplainedBlock{{Block: "b1", Treats: true, Direction: fsm.Out}}}
}

func totalText(f wire.FlowTotal) string {
	text := fmt.Sprint(f.Direction, " ", f.Packets, " ", f.Verdict)
	if f.Would != "" {
		text += " would " + f.Would
	}
	if f.Block != "" {
		text += " " + f.Block
	}
	if f.Delivered != nil {
		text += fmt.Sprint(" delivered ", *f.Delivered)
	}
	return text
}

func TestSummarize(t *testing.T) {
	const arrived, delivered, sent = capture.Arrived, capture.Delivered, capture.Sent
	knock := func(at capture.Point) capture.Sample { return tcp(at, listed+":5000", vm+":22", "S", 1) }
	for name, c := range map[string]struct {
		samples          []capture.Sample
		passive, macvtap bool
		limit            int
		want, totals     []string
	}{
		"a client's connections are one flow, counted once": {
			samples: []capture.Sample{
				tcp(arrived, visitor+":5000", vm+":443", "S", 1), tcp(delivered, visitor+":5000", vm+":443", "S", 1),
				tcp(arrived, visitor+":5001", vm+":443", "A", 1), tcp(delivered, visitor+":5001", vm+":443", "A", 1),
				tcp(sent, vm+":443", visitor+":5000", "SA", 1),
			},
			want: []string{visitor + ":0 443 in 2 pass delivered 2", visitor + ":5000 443 out 1 pass"},
		},
		"a scan has a flow for each port": {
			samples: []capture.Sample{tcp(sent, vm+":80", visitor+":8001", "S", 1), tcp(sent, vm+":80", visitor+":8002", "S", 1)},
			want:    []string{visitor + ":8001 80 out 1 pass", visitor + ":8002 80 out 1 pass"},
		},
		"a port forward is seen only on delivery": {
			samples: []capture.Sample{tcp(delivered, visitor+":5000", vm+":443", "S", 1), tcp(arrived, visitor+":5000", vm+":22", "S", 1)},
			want:    []string{visitor + ":5000 443 in 1 pass delivered 1", visitor + ":5000 22 in 1 pass delivered 0"},
			totals:  []string{"in 2 pass delivered 1"},
		},
		"dropped": {samples: []capture.Sample{knock(arrived)}, want: []string{listed + ":5000 22 in 1 drop b1 delivered 0 on remote"}},
		"watch-only": {
			samples: []capture.Sample{knock(arrived), knock(delivered)}, passive: true,
			want:   []string{listed + ":5000 22 in 1 pass would drop b1 delivered 1 on remote"},
			totals: []string{"in 1 pass would drop b1 delivered 1"},
		},
		"all got past the block": {
			samples: []capture.Sample{knock(arrived), knock(delivered)}, want: []string{listed + ":5000 22 in 1 pass delivered 1"},
		},
		"the block came during the capture": {
			samples: []capture.Sample{knock(arrived), knock(delivered), knock(arrived)},
			want:    []string{listed + ":5000 22 in 2 unknown b1 delivered 1 on remote"},
		},
		"a macvtap's socket sees dropped packets too": {
			samples: []capture.Sample{knock(arrived), knock(delivered)}, macvtap: true, want: []string{listed + ":5000 22 in 1 drop b1 on remote"},
		},
		"a sampled flood neither counts twice nor hides another verdict": {
			samples: []capture.Sample{
				tcp(arrived, "11.0.0.1:5000", vm+":80", "S", 101), tcp(delivered, "11.0.0.2:5000", vm+":80", "S", 100), knock(arrived),
			},
			limit: 2, want: []string{"11.0.0.1:5000 80 in 101 pass", listed + ":5000 22 in 1 drop b1 delivered 0 on remote"},
			totals: []string{"in 101 pass", "in 1 drop b1 delivered 0"},
		},
		"enough samples give an estimate of what was delivered": {
			samples: slices.Repeat([]capture.Sample{tcp(delivered, visitor+":5000", vm+":80", "S", 7)}, minSamples),
			want:    []string{visitor + ":5000 80 in 70 pass delivered 70"},
		},
	} {
		o := Options{ByPackets: true, Limit: 100}
		if c.limit != 0 {
			o.Limit = c.limit
		}
		out := Summarize(&capture.Watched{Samples: c.samples, Macvtap: c.macvtap}, feature.Explainer{Explain: dropsListed, Passive: c.passive}, o)
		var got, totals []string
		for _, f := range out.Flows {
			text := fmt.Sprintf("%s:%d %d %s", f.Remote, f.RemotePort, f.LocalPort, totalText(f.FlowTotal))
			if f.OnRemote {
				text += " on remote"
			}
			got = append(got, text)
		}
		for _, total := range out.Totals {
			totals = append(totals, totalText(total))
		}
		if !slices.Equal(got, c.want) || c.totals != nil && !slices.Equal(totals, c.totals) || out.WatchOnly != c.passive {
			t.Errorf("%s:\ngot  %q, %q\nwant %q, %q", name, got, totals, c.want, c.totals)
		}
	}
}

func TestWhatLooksLikeAReply(t *testing.T) {
	for transport, want := range map[capture.Transport]bool{
		{Protocol: 6, SYN: true}: false, {Protocol: 6, ACK: true}: true, {Protocol: 6, RST: true}: true, {Protocol: 6, Missing: true}: true,
		{Protocol: 17}: true, {Protocol: 132}: false,
		{Protocol: 1, ICMPType: 8}: false, {Protocol: 1}: true, {Protocol: 58, ICMPType: 129}: true,
	} {
		if got := packetOf(&capture.Sample{Transport: transport}).Reply; got != want {
			t.Errorf("%+v: %t", transport, got)
		}
	}
}
