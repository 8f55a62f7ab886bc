package guests

import (
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
)

// legalBlocks counts the open legal blocks on a VM.
func legalBlocks(v *fsm.View, vm string) (n int) {
	for b := range v.OpenOn(fsm.Target{VM: vm}) {
		if b.Reason == fsm.ReasonLegal {
			n++
		}
	}
	return n
}

func TestAnotherMachineInheritsOnlyALegalBlock(t *testing.T) {
	for verb, want := range map[string]int{"accept": 1, "decline": 0} {
		playScriptIn(t, "no-owners", func(p *play) {
			p.startCron()
			p.blockForAbuse()
			p.ask("POST /v1/blocks", `{"target":{"vm":%q},"reason":"legal","kind":"ports","ports":["tcp/80"]}`, p.guest.ID)
			p.replaceUnderSameID(2)
			p.idle(time.Hour)
			for b := range p.View().OpenOn(fsm.Target{VM: p.guest.ID}) {
				if b.Reason != fsm.ReasonLegal {
					p.fault("it has inherited %s for %s", b.ID, b.Reason)
				}
			}
			if n := legalBlocks(p.View(), p.guest.ID); n != 1 || !p.asked() {
				p.fault("%d legal blocks; staff are asked: %t", n, p.asked())
			}
			p.ask("POST /v1/successors/"+p.guest.ID+"/"+verb, "")
			p.expect("after "+verb, "", verb == "accept")
			if n := legalBlocks(p.View(), p.guest.ID); n != want {
				p.fault("%d legal blocks after %s", n, verb)
			}
		})
	}
}

func TestAnOwnerDecidesAboutAnInheritedLegalBlock(t *testing.T) {
	for owner, want := range map[string]int{"ann": 1, "bob": 0} {
		withHosting(t, func(h *hosting) {
			h.blockedVMOfAnn(machine(reusedID, "ann", 1))
			h.Apply(fsm.AddBlock{Target: fsm.Target{VM: reusedID}, Reason: fsm.ReasonLegal})
			h.destroy(reusedID)
			h.start(machine(reusedID, "", 2))
			h.start(machine(reusedID, owner, 2))
			if n := legalBlocks(h.View(), reusedID); n != want {
				t.Errorf("%s has %d legal blocks", owner, n)
			}
		})
	}
}
