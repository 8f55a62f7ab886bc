package quorum

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/palisade/palisade/internal/testutil/proptest"
)

const patient = 5 * time.Minute

// situation returns a random fleet with a leader and a living majority of voters, or with all nodes alive.
func situation(t *rapid.T, zones []string, well bool) []Candidate {
	n := rapid.IntRange(1, 12).Draw(t, "nodes")
	all := make([]Candidate, n)
	voters, dead := 1, 0
	for i := range all {
		c := &all[i]
		c.ID, c.Zone = fmt.Sprintf("n%02d", i), rapid.SampledFrom(zones).Draw(t, "zone")
		c.Version = rapid.SampledFrom([]string{"1", "2"}).Draw(t, "version")
		c.Role = rapid.SampledFrom([]Role{NonVoter, NonVoter, Staged, Voter}).Draw(t, "role")
		c.Barred = rapid.IntRange(0, 5).Draw(t, "barred") == 0
		c.Retired = c.Barred && rapid.Bool().Draw(t, "retired")
		if well {
			c.Alive, c.Current = true, true
		} else {
			c.Alive = rapid.IntRange(0, 3).Draw(t, "alive") > 0
			c.Current = c.Alive && rapid.IntRange(0, 5).Draw(t, "current") > 0
		}
		if !c.Alive {
			c.Dead = rapid.SampledFrom([]time.Duration{time.Minute, time.Hour}).Draw(t, "dead")
		}
		if i == 0 {
			c.Role, c.Leader, c.Alive, c.Current, c.Dead = Voter, true, true, true, 0
			continue
		}
		if c.Role == Voter {
			if voters++; !c.Alive {
				dead++
			}
			if dead > (voters-1)/2 { // the leader would have no majority
				c.Alive, c.Current, c.Dead = true, true, 0
				dead--
			}
		}
	}
	return all
}

// take applies a step to the candidates, as raft would.
func take(t *rapid.T, all []Candidate, s Step) {
	i := slices.IndexFunc(all, func(c Candidate) bool { return c.ID == s.ID })
	if i < 0 {
		t.Fatalf("step %+v names no known node", s)
	}
	c := &all[i]
	switch s.Kind {
	case Stage:
		if c.Role != NonVoter || c.Barred || !c.Alive || !c.Current {
			t.Fatalf("step %+v is not allowed for %+v", s, *c)
		}
		c.Role = Staged
	case Promote:
		if c.Role != Staged || c.Barred || !c.Alive || !c.Current {
			t.Fatalf("step %+v is not allowed for %+v", s, *c)
		}
		c.Role = Voter
	case Remove:
		if c.Role == NonVoter || c.Leader {
			t.Fatalf("step %+v is not allowed for %+v", s, *c)
		}
		c.Role = NonVoter
	case HandOver:
		heirs := selected(all, mayLead)
		if len(heirs) == 0 {
			heirs = selected(all, func(o Candidate) bool { return o.Role == Voter && o.Alive && o.ID != c.ID })
		}
		if !c.Leader || len(heirs) == 0 {
			t.Fatalf("step %+v is not allowed for %+v: %d nodes could take over", s, *c, len(heirs))
		}
		heir := rapid.SampledFrom(heirs).Draw(t, "heir").ID
		for k := range all {
			all[k].Leader = all[k].ID == heir
		}
	case None:
	}
}

func voting(all []Candidate) []Candidate {
	return selected(all, func(c Candidate) bool { return c.Role == Voter })
}

//test:norace it would take too long with the race detector
func TestPlanEndsWellFromAnywhere(t *testing.T) {
	proptest.Check(t, func(t *rapid.T) {
		zones := rapid.SampledFrom([][]string{{""}, {"a", "b", "c"}, {"a", "b"}, {"a", "b", "c", "d", "e", "f"}}).Draw(t, "zones")
		well := rapid.Bool().Draw(t, "well")
		all := situation(t, zones, well)
		want := rapid.SampledFrom([]int{1, 3, 5, 7}).Draw(t, "want")
		before := slices.Clone(all)
		fit := selected(all, func(c Candidate) bool { return c.Role == Voter && !c.Barred && c.Alive })
		steps := 0
		for s := Plan(all, want, patient); s.Kind != None; s = Plan(all, want, patient) {
			if s.Kind == Remove && slices.ContainsFunc(voting(all), func(c Candidate) bool { return c.ID == s.ID }) {
				wanted := choose(all, want, patient)
				for _, c := range all {
					if wanted[c.ID] && c.Role != Voter {
						t.Fatalf("%+v, but %s has no vote yet", s, c.ID)
					}
				}
			}
			take(t, all, s)
			if !quorate(voting(all)) {
				t.Fatalf("after %+v no majority is alive: %+v", s, all)
			}
			if steps++; steps > 40 {
				t.Fatalf("no end after %d steps", steps)
			}
		}

		end := voting(all)
		members := selected(all, func(c Candidate) bool { return !c.Retired })
		usable := selected(all, func(c Candidate) bool { return !c.Barred })
		waiting := selected(all, func(c Candidate) bool { return c.Role == Staged })
		for _, c := range waiting { // staged nodes that are not up to date yet, or that wait to be promoted together with another one
			if c.Barred || !c.Alive {
				t.Errorf("%+v is left staged", c)
			}
		}
		limit := min(want, len(members))
		if limit -= (limit + 1) % 2; well && len(usable) >= 1 {
			barred := selected(end, func(c Candidate) bool { return c.Barred })
			if len(end) > limit || len(end)%2 == 0 && len(end) > len(voting(before)) || len(waiting) > 0 {
				t.Errorf("%d vote, at most %d should: %+v, then %+v", len(end), limit, before, all)
			}
			if len(usable) >= limit && (len(end) != limit || len(barred) > 0) {
				t.Errorf("%d vote, %d should, %d of them are barred: %+v", len(end), limit, len(barred), all)
			}
		}
		left := 0
		for _, c := range fit {
			if !slices.ContainsFunc(end, func(e Candidate) bool { return e.ID == c.ID }) {
				left++
			}
		}
		if len(zones) == 1 && left > max(0, len(fit)-limit)+1 || left > 0 && len(end) < min(2, len(fit), limit) {
			t.Errorf("%d living voters lost their votes: before %+v, after %+v", left, before, all)
		}
		if len(waiting) == 0 && len(end) > len(voting(before)) && len(end)%2 == 0 {
			t.Errorf("%d voters became %d: %+v", len(voting(before)), len(end), all)
		}
		// The voters are spread over the zones: no exchange of two nodes would improve that.
		if !well || len(usable) < limit {
			return
		}
		for _, out := range end {
			for _, in := range all {
				if in.Role != Voter && in.Alive && in.Current && !in.Barred && !out.Leader &&
					crowding(append(without(end, out), in)) < crowding(end) {
					t.Errorf("%s instead of %s would spread better: %+v", in.ID, out.ID, all)
				}
			}
		}
	})
}

//test:norace it would take too long with the race detector
func TestPlanGrowsAndReplaces(t *testing.T) {
	all := []Candidate{{ID: "a", Role: Voter, Leader: true, Alive: true, Current: true}}
	expect := func(want int, kind Kind, id string) {
		t.Helper()
		s := Plan(all, want, patient)
		if s.Kind != kind || s.ID != id {
			t.Fatalf("step %+v, want %d of %q", s, kind, id)
		}
		for i := range all {
			if all[i].ID != s.ID {
				continue
			}
			all[i].Role = map[Kind]Role{Stage: Staged, Promote: Voter, Remove: NonVoter}[s.Kind]
		}
	}
	expect(3, None, "") // alone
	all = append(all, Candidate{ID: "b", Alive: true, Current: true})
	expect(3, None, "") // two voters tolerate no more failures than one
	all = append(all, Candidate{ID: "c", Alive: true, Current: false})
	expect(3, None, "")
	all[2].Current = true
	expect(3, Stage, "b")
	expect(3, Stage, "c")
	all[2].Current = false
	expect(3, None, "") // with b alone there would be two voters
	all[2].Current = true
	expect(3, Promote, "b")
	expect(3, Promote, "c")
	expect(3, None, "")

	all = append(all, Candidate{ID: "d", Alive: true, Current: true}, Candidate{ID: "e", Alive: true, Current: true})
	expect(3, None, "")
	all[1].Alive, all[1].Dead = false, patient-time.Second
	expect(3, None, "") // b has not been dead for long enough
	all[1].Dead = patient
	expect(3, Stage, "d")
	expect(3, Promote, "d")
	expect(3, Remove, "b")
	expect(3, None, "")
	all[1].Alive, all[1].Dead, all[1].Current = true, 0, true
	expect(3, None, "") // b is back, as a non-voter

	all[0].Barred = true // the leader is drained
	expect(3, Stage, "b")
	expect(3, Promote, "b")
	if s := Plan(all, 3, patient); s.Kind != HandOver || s.ID != "a" {
		t.Fatalf("step %+v", s)
	}
	all[0].Leader, all[1].Leader = false, true
	expect(3, Remove, "a")
	expect(3, None, "")
}

// TestADeadVoterStaysWithoutSubstitute: a dead voter keeps its vote while no other node can take its place, because with fewer voters the
// fleet would survive fewer failures.
func TestADeadVoterStaysWithoutSubstitute(t *testing.T) {
	all := []Candidate{
		{ID: "a", Role: Voter, Leader: true, Alive: true, Current: true},
		{ID: "b", Role: Voter, Alive: true, Current: true},
		{ID: "c", Role: Voter, Dead: time.Hour},
		{ID: "d", Dead: time.Hour},
	}
	if s := Plan(all, 3, patient); s.Kind != None {
		t.Errorf("step %+v", s)
	}
	all[2].Barred = true
	if s := Plan(all, 3, patient); s.Kind != None {
		t.Errorf("step %+v", s)
	}
	all[2].Retired = true // it can't vote any more in any case, and the other two go on
	if s := Plan(all, 3, patient); s.Kind != Remove || s.ID != "c" {
		t.Errorf("step %+v", s)
	}
	all[2].Role = NonVoter
	if s := Plan(all, 3, patient); s.Kind != None { // d may come back
		t.Errorf("step %+v", s)
	}
	all[3].Barred, all[3].Retired = true, true
	if s := Plan(all, 3, patient); s.Kind != Remove || s.ID != "b" { // a fleet of two nodes has one voter
		t.Errorf("step %+v", s)
	}
}
