package apps

import (
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

func TestAnOutageIsRecordedAfterFiveMinutes(t *testing.T) {
	b, _, _ := annsVolume(t)
	b.Apply(shared.CustomerMails.Put("fleet", shared.CustomerMail{From: "support@example.net"}, nil))
	elected := b.now()
	downAfter := func(silence time.Duration) bool {
		b.later(silence)
		if _, err := b.scheduler.Plan(t.Context(), elected); err != nil {
			t.Fatal(err)
		}
		return shared.AppOutages.Count(b.View()) > 0
	}
	if downAfter(0) || downAfter(3*time.Minute) || !downAfter(5*time.Minute) {
		t.Fatal("the outage of a silent host's app is recorded early or never")
	}
	outage, _ := shared.AppOutages.Get(b.View(), "shop")
	b.Apply(fsm.AddBlock{Target: fsm.Target{Account: outage.Account}})
	if downAfter(time.Second) {
		t.Error("the app of a blocked account counts as down")
	}
}
