package guests

import (
	"flag"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

var (
	storySeed  = flag.Uint64("story-seed", 1, "seed of the sampled stories")
	storyCount = flag.Int("stories", 400, "number of sampled stories in each world")
	storyMatch = flag.String("story", "", "play only the stories whose title has this text")
	storyAlone = flag.Bool("story-alone", false, "play each story in a fleet of its own")
)

// storyPauses lie on either side of the product's time constants.
var storyPauses = []time.Duration{
	time.Second, 50 * time.Second, 70 * time.Second, 4 * time.Minute, 6 * time.Minute, 9 * time.Minute, 11 * time.Minute, 29 * time.Minute,
	31 * time.Minute, 59 * time.Minute, 61 * time.Minute, 23 * time.Hour, 25 * time.Hour, 29 * oneDay, 31 * oneDay,
}

// storyStep is an event, and the pause before it. Without a pause, billing's cron job gets the time that it needs.
type storyStep struct {
	*storyEvent
	pause time.Duration
}

type story []storyStep

func (s story) String() string {
	var words []string
	for _, step := range s {
		if step.pause > 0 {
			words = append(words, "+"+step.pause.String())
		}
		words = append(words, step.name)
	}
	return strings.Join(words, " ")
}

// parseStory is the reverse of story.String.
func parseStory(t *testing.T, title string) (s story) {
	var pause time.Duration
	for word := range strings.FieldsSeq(title) {
		if d, err := time.ParseDuration(word); err == nil {
			pause = d
			continue
		}
		e := eventNamed(word)
		if e == nil {
			t.Fatalf("there is no event %q", word)
		}
		s, pause = append(s, storyStep{e, pause}), 0
	}
	return s
}

// allStories returns the possible stories of up to a number of events.
func allStories(t truth, events []*storyEvent, length int) (all []story) {
	all = []story{nil}
	for _, e := range events {
		if length > 0 && e.possible(&t) {
			for _, rest := range allStories(t.after(e), events, length-1) {
				all = append(all, append(story{{storyEvent: e}}, rest...))
			}
		}
	}
	return all
}

// sampleStories returns stories of two to four events, with random pauses.
func sampleStories(w world, count int) (all []story) {
	random, events := rand.New(rand.NewPCG(*storySeed, uint64(len(w.name)))), storyEvents()
	events = slices.DeleteFunc(events, func(e *storyEvent) bool { return e.name == "wrong-owner" && !w.pools }) // only a platform names one
	events = slices.DeleteFunc(events, func(e *storyEvent) bool { return strings.HasPrefix(e.name, "suspend:") && e.name != "suspend:off" })
	for i := range count {
		var s story
		for t, length := newTruth(w), 2+random.IntN(3); len(s) < length; {
			step := storyStep{storyEvent: events[random.IntN(len(events))]}
			if len(s) == 0 && random.IntN(2) == 0 { // without something to inherit, little can go wrong
				step.storyEvent = events[random.IntN(len(staffEvents()))]
			}
			if len(s) > 0 && random.IntN(3) > 0 {
				step.pause = storyPauses[random.IntN(len(storyPauses))]
			}
			if step.name == "suspend" && i%2 == 1 { // staff block first in half of the stories with a suspension
				step.storyEvent = eventNamed("suspend:staff-first")
			}
			if step.possible(&t) {
				s, t = append(s, step), t.after(step.storyEvent)
			}
		}
		all = append(all, s)
	}
	return all
}

// TestSlowAllShortStories checks the rules of docs/reference/lifecycle.md on every sequence of up to two events, with the shipped settings.
func TestSlowAllShortStories(t *testing.T) {
	playStories(t, worlds[:1], func(w world) []story { return allStories(newTruth(w), commonEvents(), 2) })
}

func TestReleaseAllShortStoriesOfOtherHosters(t *testing.T) {
	playStories(t, worlds[1:], func(w world) []story { return allStories(newTruth(w), storyEvents(), 2) })
}

func TestReleaseStoriesWhileOff(t *testing.T) { playStories(t, worlds, storiesWhileOff) }

func TestReleaseStoriesWithALift(t *testing.T) { playStories(t, worlds, storiesWithALift) }

func TestReleaseStoriesOfADebtorWhomStaffBlock(t *testing.T) {
	playStories(t, worlds, storiesWithStaffFirst)
}

func TestReleaseLongerAndHastierStories(t *testing.T) {
	playStories(t, worlds, func(w world) []story { return sampleStories(w, *storyCount) })
}

// TestStoriesThatPassAlone plays stories in which the order of the loops or a rare rule decides. No other story wakes a loop for them.
func TestStoriesThatPassAlone(t *testing.T) {
	for _, c := range []struct{ world, title string }{
		{"proxmox", "own-order:same-id:vm-first spent"},
		{"daily", "suspend same-customer +29m takeover:old-lapses"},
		{"panel", "change-address:newcomer-off suspend:off"},
		{"pools", "mail case wrong-owner"},
		{"no-owners", "abuse +23h reinstall:same-id:59m0s +9m reinstall:same-id:59m0s suspend"},
		{"no-owners", "abuse +696h cancel own-order:new-id:vm-first +744h reinstall:new-id:20s"},
		{"proxmox", "second-vm suspend:account-first pay"},
		{"libvirt", "mail own-order:new-id:order-first +696h reorder"},
		{"libvirt", "reinstall:new-id:20s +1m10s reinstall:new-id:20s +50s suspend:off +9m move"},
		{"daily", "block-account +50s takeover +23h reinstall:same-id:59m0s"},
		{"daily", "next-client:same-id:order-first +1m10s change-address +4m reinstall:same-id:1h1m0s +1s suspend"},
		{"libvirt", "reinstall:new-id:20s +50s power-off +4m suspend +9m pay"},
		{"daily", "block-account +50s takeover +4m reinstall:same-id:59m0s"},
		{"daily", "takeover:old-lapses +1h1m0s reinstall:same-id:20s"},
		{"daily", "spent +25h takeover:old-lapses +1h1m0s reinstall:same-id:20s"},
	} {
		t.Run(c.world+" "+c.title, func(t *testing.T) {
			playInOneFleet(t, worldNamed(c.world), parseStory(t, c.title))
		})
	}
}

func playStories(t *testing.T, in []world, choose func(world) []story) {
	perFleet := 12
	if *storyAlone {
		perFleet = 1
	}
	defer debug.SetGCPercent(debug.SetGCPercent(800)) // saves a fifth of the time
	for _, w := range in {
		t.Run(w.name, func(t *testing.T) {
			all := slices.DeleteFunc(choose(w), func(s story) bool { return !strings.Contains(s.String(), *storyMatch) })
			t.Log(len(all), "stories")
			for some := range slices.Chunk(all, perFleet) {
				t.Run("fleet", func(t *testing.T) { playInOneFleet(t, w, some...) })
			}
		})
	}
}

func playInOneFleet(t *testing.T, w world, all ...story) {
	withStoryFleet(t, func(f *storyFleet) {
		var plays sync.WaitGroup
		for i, s := range all {
			p := &play{storyFleet: f, truth: newTruth(w), number: i, used: map[string]uint64{}}
			plays.Go(func() {
				time.Sleep(time.Duration(i) * time.Microsecond) // virtual; no two stories act at the same instant
				p.perform(func() { p.tell(s) })
			})
		}
		plays.Wait()
	})
}

func (p *play) tell(s story) {
	p.newOrder()
	p.startCron()
	for i, step := range s {
		if step.pause > 0 {
			p.pause(step.pause)
		}
		if !step.happensWhileOff() {
			p.powerOn()
		}
		if step.pause == 0 && p.pending {
			p.pause(p.catchUpTime())
		}
		if p.live() && !p.pending && !p.off {
			p.use(1 << i)
		}
		if p.electionDue {
			p.elect()
		}
		client := p.client
		p.truth, p.electionDue = p.after(step.storyEvent), false
		p.told = p.told && p.client == client
		step.do(p)
		p.work()
		p.record(step.name)
		p.checkNewcomerIsOnline("after " + step.name)
		if i == 0 {
			p.checkPremise()
		}
	}
	p.powerOn()
	p.startNewcomer()
	p.pause(35 * time.Minute)
	p.check("after 35 minutes")
	p.pause(2*oneDay + time.Hour)
	p.check("after two days")
	if p.live() {
		p.use(1 << len(s))
	}
	p.checkCustomers()
	p.trySuspension()
	if len(p.faults) > 0 {
		p.t.Errorf("WRONG %s: %s => %s\n%s", p.name, s, strings.Join(p.faults, "; "), strings.Join(p.trace, "\n"))
	}
}

func (p *play) pause(d time.Duration) {
	p.idle(d)
	p.pending = p.pending && (d < p.catchUpTime() || p.off) // a VM that is off gets no other owner
	if p.off {
		p.stayOff(d)
	}
	p.told = p.told || p.tellStaff && p.namedIn("vm_sold_blocked", "vm_changed_client")
	if time.Now().Month() != time.January {
		p.leaveOpen("spent") // the quota has begun another period
	}
	if !p.exists && d > 29*oneDay {
		p.leaveOpen(machineFacts...) // the fleet waits only 30 days for a deleted VM
	}
}
