package notify

import (
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/feature/notify/channel"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

func TestStaffAreToldOfAMoveAndThatTheVMIsStillAway(t *testing.T) {
	for _, returned := range []bool{false, true} {
		b := newBed(t)
		b.tell("ann", "incident")
		b.tell("eve", "incident:scan")
		b.hook("program", newReceiver(t).URL, "incident")
		b.RunVM("vm1", "shop; reboot", "n2", "192.0.2.7")
		// Each change is written twice, and read by two leaders.
		expect := func(change fsm.Op, want ...string) {
			t.Helper()
			for range 2 {
				b.Apply(change)
				b.leader().run(3 * time.Second)
			}
			var got []string
			for o, m := range kindMessage.All(b.View()) {
				if m.Topic != moveTopic {
					continue
				}
				got = append(got, m.Recipient+" "+m.Events[0].Type)
				for _, to := range []Recipient{{Channel: channel.Email}, {Channel: channel.SMS, Language: "ru"}} {
					_, text := write(&m, &to)
					if !strings.Contains(text, "shop") || !strings.HasSuffix(strings.TrimSpace(text), ": palisade vm move vm1 n1") {
						t.Errorf("the %s is %q", to.Channel, text)
					}
				}
				b.Apply(kindMessage.Delete(o.ID, 0))
			}
			if strings.Join(got, ", ") != strings.Join(want, ", ") {
				t.Fatalf("the messages are %q, want %q", got, want)
			}
		}
		attack := b.incident(1, 1000, nil)
		expect(attack)
		b.Apply(shared.Links.Put("7", shared.Link{VM: "vm1", Home: shared.LinkEnd{Node: "n1"}, Away: shared.LinkEnd{Node: "n2"}}, nil))
		move := storedMove{From: "n3", To: "n2", State: "migrating", Incident: attack.ID}
		expect(kindMove.Put("vm1", move, nil))
		move.State, move.Ended = "done", b.now
		expect(kindMove.Put("vm1", move, nil), "ann "+moveDone)
		move.Second = "198.51.100.65"
		expect(kindMove.Put("vm1", move, nil))
		if returned {
			expect(kindMove.Put("vm1", storedMove{From: "n2", To: "n1", State: "done", Ended: b.now}, nil))
		} else {
			expect(b.incident(1, 1000, &b.now), "ann "+moveStillAway)
		}
		expect(b.incident(1, 2000, &b.now))
	}
}
