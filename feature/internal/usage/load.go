package usage

import (
	"iter"

	"github.com/palisade/palisade/agent/kit/feature"
)

const loadKind = "usual_load"

// Load is what a VM's clients usually send to it in a second, at peak times. feature/sense learns it, and feature/gate starts from it.
type Load struct {
	Connections uint64 `json:"connections,omitempty"` // new TCP connections
	Datagrams   uint64 `json:"datagrams,omitempty"`   // UDP and ICMP packets
	Packets     uint64 `json:"packets,omitempty"`     // of all protocols
}

// LoadSamples returns loads by VM in the form for feature.Node.Publish.
func LoadSamples(loads map[string]Load) *feature.Samples {
	s := &feature.Samples{Kind: loadKind, Figures: []string{"connections", "datagrams", "packets"}}
	for vm, l := range loads {
		s.Rows = append(s.Rows, feature.Sample{ID: vm, Values: []float64{float64(l.Connections), float64(l.Datagrams), float64(l.Packets)}})
	}
	return s
}

// Loads is the reverse of LoadSamples. It yields nothing for other kinds of samples.
func Loads(s *feature.Samples) iter.Seq2[string, Load] {
	return func(yield func(string, Load) bool) {
		if s.Kind != loadKind {
			return
		}
		for _, row := range s.Rows {
			v := row.Values
			if !yield(row.ID, Load{Connections: uint64(v[0]), Datagrams: uint64(v[1]), Packets: uint64(v[2])}) {
				return
			}
		}
	}
}
