package notify

import (
	"testing"
	"time"
)

func TestAMessageFromTheFutureCollectsNoEvents(t *testing.T) {
	b := newBed(t)
	future := b.now.Add(3 * time.Hour)
	m := Message{Recipient: "ann", Topic: problem, State: waiting, Created: future, After: future.Add(time.Minute)}
	b.Apply(kindMessage.Put("m", m, nil))
	if len(newBundler(b.View(), future).collecting) != 1 || len(newBundler(b.View(), b.now).collecting) != 0 {
		t.Error("after the clock was set back, new problems would wait for three hours")
	}
}
