package usage

import (
	"iter"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
)

const attackKind = "attack"

// Attack divides about a second of a victim's public traffic into the attack's bytes and the VM's own. Bytes that could be either are in
// neither or count as the VM's own. feature/sense measures it, and feature/quota waives the attack's bytes.
type Attack struct {
	TCP, OwnTCP             uint64 // to the VM
	Datagrams, OwnDatagrams uint64 // UDP and ICMP to the VM
	Replies                 uint64 // the most that the VM's kernel has sent in reply to the attack
}

// AttackSamples returns attacks by VM in the form for feature.Node.Publish.
func AttackSamples(begin time.Time, length time.Duration, attacks map[string]Attack) *feature.Samples {
	s := &feature.Samples{
		Kind: attackKind, Begin: begin, Length: length, Figures: []string{"tcp", "own_tcp", "datagrams", "own_datagrams", "replies"},
	}
	for vm, a := range attacks {
		values := []float64{float64(a.TCP), float64(a.OwnTCP), float64(a.Datagrams), float64(a.OwnDatagrams), float64(a.Replies)}
		s.Rows = append(s.Rows, feature.Sample{ID: vm, Values: values})
	}
	return s
}

// Attacks is the reverse of AttackSamples. It yields nothing for other kinds of samples.
func Attacks(s *feature.Samples) iter.Seq2[string, Attack] {
	return func(yield func(string, Attack) bool) {
		if s.Kind != attackKind {
			return
		}
		for _, row := range s.Rows {
			v := row.Values
			a := Attack{TCP: uint64(v[0]), OwnTCP: uint64(v[1]), Datagrams: uint64(v[2]), OwnDatagrams: uint64(v[3]), Replies: uint64(v[4])}
			if !yield(row.ID, a) {
				return
			}
		}
	}
}
