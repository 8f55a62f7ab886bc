package apicmd

import (
	"testing"
	"time"

	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/httpapi/wire"
)

// timedBlock returns a block that was added some time after midnight. A delay or length of 0 is none.
func timedBlock(added, delay, length time.Duration) client.Block {
	b := client.Block{State: "active", CreatedAt: time.Date(2026, 5, 6, 0, 0, 0, 0, time.UTC).Add(added)}
	if delay > 0 {
		b.State, b.StartsAt = "pending", b.CreatedAt.Add(delay)
	}
	if length > 0 {
		b.EndsAt = b.CreatedAt.Add(delay + length)
	}
	return b
}

func TestTheTimesOfARepeatedBlock(t *testing.T) {
	const second, minute, hour = time.Second, time.Minute, time.Hour
	for name, c := range map[string]struct {
		open, wanted  client.Block
		same, extends bool
	}{
		"an hour, again at once":     {timedBlock(0, 0, hour), timedBlock(20*second, 0, hour), true, false},
		"an hour, again much later":  {timedBlock(0, 0, hour), timedBlock(50*minute, 0, hour), true, true},
		"a short block, again":       {timedBlock(0, 0, 30*second), timedBlock(20*second, 0, 30*second), true, true},
		"an end is added":            {timedBlock(0, 0, 0), timedBlock(0, 0, hour), false, false},
		"the end is left out":        {timedBlock(0, 0, hour), timedBlock(0, 0, 0), false, false},
		"now instead of later":       {timedBlock(0, hour, 0), timedBlock(0, 0, 0), false, false},
		"the same start":             {timedBlock(0, 5*hour, 0), timedBlock(hour, 4*hour, 0), true, false},
		"the same delay":             {timedBlock(0, 5*hour, 0), timedBlock(hour, 5*hour, 0), true, false},
		"a longer delay":             {timedBlock(0, 5*hour, 0), timedBlock(0, 6*hour, 0), false, false},
		"a slightly earlier start":   {timedBlock(0, 5*hour, 0), timedBlock(0, 5*hour-second, 0), false, false},
		"periods that overlap":       {timedBlock(0, 48*hour, hour), timedBlock(10*minute, 48*hour, hour), true, true},
		"the period of the next day": {timedBlock(0, 48*hour, hour), timedBlock(24*hour, 48*hour, hour), false, false},
	} {
		same := isSameBlock(&c.open, &c.wanted)
		extends := same && laterEnd(&c.open, &c.wanted).Equal(c.wanted.EndsAt) && !c.wanted.EndsAt.IsZero()
		if same != c.same || extends != c.extends {
			t.Errorf("%s: same is %t, extends is %t", name, same, extends)
		}
	}
}

func TestEachOptionMakesAnotherBlock(t *testing.T) {
	for name, change := range map[string]func(*client.Block){
		"target":        func(b *client.Block) { b.Target.AllVMs = true },
		"reason":        func(b *client.Block) { b.Reason = "legal" },
		"direction":     func(b *client.Block) { b.Direction = "out" },
		"rate":          func(b *client.Block) { b.Rate = &wire.Rate{PacketsPerSecond: 1} },
		"holder":        func(b *client.Block) { b.Holder = &wire.Target{Account: "42"} },
		"mail":          func(b *client.Block) { b.MailCustomer = "no" },
		"force":         func(b *client.Block) { b.Forced = true },
		"note":          func(b *client.Block) { b.Note = "invoice 18" },
		"public note":   func(b *client.Block) { b.PublicNote = "Please call us." },
		"exception":     func(b *client.Block) { b.Exceptions = []wire.BlockException{{}} },
		"confirm later": func(b *client.Block) { b.ConfirmBy = b.CreatedAt.Add(time.Minute) },
	} {
		open, wanted := timedBlock(0, 0, 0), timedBlock(time.Second, 0, 0)
		change(&wanted)
		if isSameBlock(&open, &wanted) {
			t.Errorf("the %s is ignored", name)
		}
		change(&open)
		if !isSameBlock(&open, &wanted) {
			t.Errorf("the same %s counts as a difference", name)
		}
	}
}
