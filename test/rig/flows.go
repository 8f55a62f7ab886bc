package rig

import (
	"fmt"
	"net/netip"
	"sync"
	"testing"
	"time"

	"github.com/palisade/palisade/internal/testutil/probe"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// Packets per second in one flow; for TCP, records per second.
const (
	rateUDP  = 200
	rateTCP  = 50
	rateEcho = 20 // with a QEMU guest, which runs without hardware acceleration
)

const echoPort = 7

// Flows are running flows, which end with the test.
type Flows struct {
	t    testing.TB
	rig  *Rig
	mesh *probe.Mesh
	port int // of the last TCP flow
	all  []*probe.Flow
}

// Flows returns a Flows that has no flows yet.
func (r *Rig) Flows(t testing.TB) *Flows {
	f := &Flows{t: t, rig: r, port: 20000, mesh: r.Probe.Mesh()}
	t.Cleanup(func() {
		for _, fl := range f.all {
			fl.Close()
		}
		_ = f.mesh.Close() // its processes were ended with the test's context
	})
	return f
}

// UDP starts flows between two places, both ways, in both families.
func (f *Flows) UDP(a, b string) []*probe.Flow {
	f.t.Helper()
	a4, a6 := f.rig.Ends(f.t, a)
	b4, b6 := f.rig.Ends(f.t, b)
	var out []*probe.Flow
	for _, p := range [][2]probe.End{{a4, b4}, {b4, a4}, {a6, b6}, {b6, a6}} {
		out = append(out, f.One(a, b, p[0], p[1]))
	}
	return out
}

// UsePort makes the flows of UDP and One go to a port. Call it before the first flow starts.
func (f *Flows) UsePort(port uint16) { f.mesh.Port = port }

// One starts one flow of numbered packets.
func (f *Flows) One(a, b string, from, to probe.End) *probe.Flow {
	f.t.Helper()
	return f.keep(f.mesh.UDP(f.t.Context(), fmt.Sprintf("%s-%s %s>%s", a, b, from.Addr, to.Addr), from, to, rateUDP))
}

// Echo starts flows from a place to the echo service of a guest, over IPv4 and IPv6, and counts the echoes.
func (f *Flows) Echo(a, guest string) []*probe.Flow {
	f.t.Helper()
	a4, a6 := f.rig.Ends(f.t, a)
	g4, g6 := f.rig.Ends(f.t, guest)
	var out []*probe.Flow
	for _, p := range [][2]probe.End{{a4, g4}, {a6, g6}} {
		name := fmt.Sprintf("%s-%s echo %s>%s", a, guest, p[0].Addr, p[1].Addr)
		out = append(out, f.keep(f.mesh.Echo(f.t.Context(), name, p[0], netip.AddrPortFrom(p[1].Addr, echoPort), rateEcho)))
	}
	return out
}

// TCP opens a connection that carries numbered records.
func (f *Flows) TCP(a, b string, from, to probe.End) *probe.Flow {
	f.t.Helper()
	f.port++
	return f.keep(f.rig.Probe.TCP(f.t.Context(), fmt.Sprintf("%s-%s tcp %s>%s", a, b, from.Addr, to.Addr), from, to, f.port, rateTCP))
}

func (f *Flows) keep(fl *probe.Flow, err error) *probe.Flow {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
	f.all = append(f.all, fl)
	return fl
}

// Passing waits until packets or TCP records sent from now on arrive in every flow.
func (f *Flows) Passing(list []*probe.Flow) {
	f.t.Helper()
	const enough = 5
	from := time.Now()
	// The records of Flows.TCP have no time of arrival. They arrive in order, so those beyond the number sent so far are new.
	sent := make(map[*probe.Flow]uint64, len(list))
	for _, fl := range list {
		r, err := fl.Report()
		if err != nil {
			f.t.Fatalf("%s: %v", fl.Name, err)
		}
		sent[fl] = r.Sent
	}
	passes := func(fl *probe.Flow) error {
		r, err := fl.Report()
		if err != nil {
			return err
		}
		newRecords := r.Records - min(r.Records, sent[fl])
		if n := uint64(r.After(from)) + newRecords; n < enough {
			return fmt.Errorf("%d of %d new packets arrived; the sender's kernel refused %d; the connection ended: %q",
				n, r.Sent-sent[fl], r.Failed, r.Err)
		}
		return nil
	}
	for i, fl := range list {
		var err error
		if (wait.Poll{Pause: pollPause}).Reached(func() bool { err = passes(fl); return err == nil }) {
			continue
		}
		f.t.Errorf("%s does not pass: %v", fl.Name, err)
		for _, other := range list[i+1:] {
			if err := passes(other); err != nil {
				f.t.Errorf("%s does not pass: %v", other.Name, err)
			}
		}
		f.rig.showNetwork(f.t)
		f.t.FailNow()
	}
}

// Restored waits until a packet has arrived in every flow after the given time, and returns how long the slowest flow took.
func (f *Flows) Restored(list []*probe.Flow, since time.Time) (slowest time.Duration) {
	f.t.Helper()
	for _, fl := range list {
		f.rig.Eventually(f.t, fl.Name+" passes again", func() error {
			r, err := fl.Report()
			if err != nil {
				return err
			}
			for _, p := range r.Received {
				if took := time.Unix(0, p.At).Sub(since); took > 0 {
					slowest = max(slowest, took)
					return nil
				}
			}
			return fmt.Errorf("none of %d packets arrived", r.Sent)
		})
	}
	return slowest
}

// Silent lets every sender try for a while, and checks that nothing arrived after the given time.
func (f *Flows) Silent(list []*probe.Flow, since time.Time) {
	f.t.Helper()
	f.Try(list)
	for _, fl := range list {
		r, err := fl.Report()
		if err != nil {
			f.t.Fatalf("%s: %v", fl.Name, err)
		}
		if n := r.After(since); n != 0 {
			f.t.Errorf("%s: %d packets arrived after the block was reported in force, the last %v later", fl.Name, n,
				time.Unix(0, r.Received[len(r.Received)-1].At).Sub(since))
		}
	}
}

// Try waits until every flow has sent the packets of another quarter of a second, however long that takes on a busy machine.
func (f *Flows) Try(list []*probe.Flow) {
	f.t.Helper()
	want := make([]uint64, len(list))
	for i, fl := range list {
		r, err := fl.Report()
		if err != nil {
			f.t.Fatalf("%s: %v", fl.Name, err)
		}
		want[i] = r.Sent + uint64(fl.Rate/4)
	}
	for i, fl := range list {
		f.rig.Eventually(f.t, fl.Name+" sends", func() error {
			r, err := fl.Report()
			if err == nil && r.Sent < want[i] {
				err = fmt.Errorf("%d packets, want %d", r.Sent, want[i])
			}
			return err
		})
	}
}

// Lossless waits until each flow has sent the packets of half a second, stops it, and checks that every packet has arrived.
func (f *Flows) Lossless(list []*probe.Flow) {
	f.t.Helper()
	for _, fl := range list {
		f.rig.Eventually(f.t, fl.Name+" has sent enough to show something", func() error {
			r, err := fl.Report()
			if err == nil && r.Sent < uint64(fl.Rate/2) {
				err = fmt.Errorf("%d packets", r.Sent)
			}
			return err
		})
	}
	var wg sync.WaitGroup
	for _, fl := range list {
		wg.Go(func() {
			r, err := fl.Stop(wait.Patience)
			switch lost := r.Lost(); {
			case err != nil:
				f.t.Errorf("%s: %v", fl.Name, err)
			case len(lost) != 0:
				f.t.Errorf("%s: lost %d of %d packets (%d refused by the sender's kernel), first %v", fl.Name, len(lost), r.Sent, r.Failed,
					lost[:min(len(lost), 5)])
			}
		})
	}
	wg.Wait()
}

// Gap is a run of lost packets, and the silence around it.
type Gap struct {
	First, Last uint64
	From, To    time.Time // arrival of the packets before and after; zero if there is none before, now if none after
}

// Gaps returns the runs of lost packets in a report.
func Gaps(r probe.Report) []Gap {
	at := make(map[uint64]int64, len(r.Received))
	for _, p := range r.Received {
		at[p.Seq] = p.At
	}
	var out []Gap
	for _, seq := range r.Lost() {
		if n := len(out); n > 0 && out[n-1].Last+1 == seq {
			out[n-1].Last = seq
			continue
		}
		out = append(out, Gap{First: seq, Last: seq})
	}
	for i := range out {
		if out[i].First > 0 {
			out[i].From = time.Unix(0, at[out[i].First-1])
		}
		if t, ok := at[out[i].Last+1]; ok {
			out[i].To = time.Unix(0, t)
		} else {
			out[i].To = time.Now()
		}
	}
	return out
}
