package debian

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/palisade/palisade/internal/testutil/probe"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// flows are packets through the machine in both directions.
type flows struct {
	t    *testing.T
	mesh *probe.Mesh
}

func (f *flows) start(guest, outside string) []*probe.Flow {
	f.t.Helper()
	g := probe.End{Netns: guestNS, Addr: netip.MustParseAddr(guest)}
	o := probe.End{Netns: outsideNS, Addr: netip.MustParseAddr(outside)}
	var out []*probe.Flow
	for _, ends := range [][2]probe.End{{g, o}, {o, g}} {
		fl, err := f.mesh.UDP(f.t.Context(), fmt.Sprintf("%s>%s", ends[0].Addr, ends[1].Addr), ends[0], ends[1], 100)
		if err != nil {
			f.t.Fatal(err)
		}
		f.t.Cleanup(fl.Close)
		out = append(out, fl)
	}
	return out
}

func report(t *testing.T, fl *probe.Flow) probe.Report {
	t.Helper()
	r, err := fl.Report()
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// silent lets every flow send for another quarter of a second, and checks that no packet has arrived since the given time.
func silent(t *testing.T, when string, list []*probe.Flow, since time.Time) {
	t.Helper()
	for _, fl := range list {
		enough := report(t, fl).Sent + uint64(fl.Rate/4)
		wait.Poll{Pause: 10 * time.Millisecond}.Succeeds(t, when+": "+fl.Name+" sends", func() error {
			if sent := report(t, fl).Sent; sent < enough {
				return fmt.Errorf("it has sent %d packets, not %d", sent, enough)
			}
			return nil
		})
		r := report(t, fl)
		if n := r.After(since); n != 0 {
			t.Errorf("%s: %s: %d packets passed, the last %v after it was blocked", when, fl.Name,
				n, time.Unix(0, r.Received[len(r.Received)-1].At).Sub(since))
		}
	}
}

// passing waits until packets arrive on every flow.
func (m *machine) passing(list []*probe.Flow) {
	m.t.Helper()
	from := time.Now()
	for _, fl := range list {
		m.eventually(fl.Name+" passes", func() error {
			if r := report(m.t, fl); r.After(from) < 5 {
				return fmt.Errorf("%d of %d packets arrived", r.After(from), r.Sent)
			}
			return nil
		})
	}
}

// lossless stops flows, and checks that all of their packets have arrived.
func lossless(t *testing.T, when string, list []*probe.Flow) {
	t.Helper()
	for _, fl := range list {
		r, err := fl.Stop(wait.Patience)
		if err != nil {
			t.Fatal(err)
		}
		if lost := r.Lost(); len(lost) != 0 || r.Sent < 20 {
			t.Errorf("%s: %s: lost %d of %d packets", when, fl.Name, len(lost), r.Sent)
		}
	}
}
