package sense

import (
	"math"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/sense/internal/detect"
)

// minute adds up the traffic of each VM, and publishes it when the minute is over. It is used by one goroutine.
type minute struct {
	publish func(*feature.Samples)
	begin   time.Time
	of      map[string]detect.Sample // by VM, also those that have left the node since
}

// enter gets the end of a step. If the step belongs to a new minute, enter publishes the old one and begins the new one.
func (m *minute) enter(end time.Time) {
	begin := end.Add(-step).Truncate(time.Minute)
	if back := m.begin.Sub(begin); back >= 0 && back <= time.Minute { // the same, or the clock was set back a little
		return
	}
	if len(m.of) > 0 {
		m.publish(m.samples())
	}
	m.begin, m.of = begin, make(map[string]detect.Sample, len(m.of))
}

// add adds the traffic of a VM in a step of this minute.
func (m *minute) add(vm string, s *detect.Sample) {
	all, known := m.of[vm]
	all.Whole = s.Whole && (all.Whole || !known)
	all.In, all.Out = detect.Plus(all.In, s.In), detect.Plus(all.Out, s.Out)
	m.of[vm] = all
}

// samples returns the traffic as docs/guides/database.md describes it.
func (m *minute) samples() *feature.Samples {
	out := &feature.Samples{
		Kind: "traffic", Begin: m.begin, Length: time.Minute,
		Figures: []string{"bytes_in", "bytes_out", "packets_in", "packets_out", "connections_in", "connections_out", "mail_out"},
		Rows:    make([]feature.Sample, 0, len(m.of)),
	}
	for vm, s := range m.of {
		values := []float64{float64(s.In.Bytes), float64(s.Out.Bytes), float64(s.In.Packets), float64(s.Out.Packets),
			math.NaN(), math.NaN(), math.NaN()}
		if s.Whole {
			values[4], values[5], values[6] = float64(s.In.TCPNew), float64(s.Out.TCPNew), float64(s.Out.MailNew)
		}
		out.Rows = append(out.Rows, feature.Sample{ID: vm, Values: values})
	}
	return out
}
