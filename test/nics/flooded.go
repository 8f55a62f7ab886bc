package nics

import (
	"math/rand/v2"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// SendToUnknownMAC sends TCP in both families to the IP addresses of a guest, at a MAC address that no switch knows. It returns how many
// bytes the switch has flooded to the victim.
func (p Pair) SendToUnknownMAC(to *Guest) (flooded uint64, err error) {
	unknown := fsm.MAC{2, 0x77, 0, 0, 0, 0xee}
	p.Victim.drain(nil)
	before := p.Victim.ReceivedBytes
	for _, one := range inBothFamilies([]packet{{port: Port, toVM: true, tcp: true}}) {
		b := &burst{packet: one, guest: p.Victim, id: rand.Uint64()}
		frame := one.frame(to, b.id)
		copy(frame, unknown[:])
		if err := to.remote.write(frame); err != nil {
			return 0, err
		}
		wait.Poll{Pause: 5 * time.Millisecond}.Reached(func() bool {
			p.Victim.drain([]*burst{b})
			return b.arrived > 0 || p.Network != fsm.NetworkOpenVSwitch // only there can a frame be in a queue
		})
	}
	return p.Victim.ReceivedBytes - before, nil
}
