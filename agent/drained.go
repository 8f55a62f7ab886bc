package agent

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/palisade/palisade/fsm"
)

// registerDrained registers the metrics by which alert rules leave out drained nodes.
func registerDrained(reg prometheus.Registerer, view func() *fsm.View, members func() []fsm.Member) {
	gauge := func(name, help string, counted func(fsm.Member) bool) {
		reg.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, func() (count float64) {
			state := view()
			for _, m := range members() {
				if n, known := state.Node(m.ID); known && n.State == fsm.NodeDrained && counted(m) {
					count++
				}
			}
			return count
		}))
	}
	gauge("palisade_drained", "1 while this node is drained.", func(m fsm.Member) bool { return m.Self })
	gauge("palisade_drained_peers_silent", "Drained peers that are not seen alive.", func(m fsm.Member) bool { return !m.Alive })
}
