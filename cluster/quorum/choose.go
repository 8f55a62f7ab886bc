package quorum

import (
	"cmp"
	"slices"
	"time"
)

// choose returns the ids of the nodes that should vote. A voter keeps its vote unless there is a reason to replace it. A dead voter stays
// until another node can take its place: with fewer voters the fleet would survive fewer failures.
func choose(all []Candidate, want int, patience time.Duration) map[string]bool {
	fit := selected(all, func(c Candidate) bool { return !c.Barred && c.Role == Voter && (c.Alive || c.Dead < patience) })
	gone := selected(all, func(c Candidate) bool { return !c.Barred && c.Role == Voter && !c.Alive && c.Dead >= patience })
	free := selected(all, func(c Candidate) bool {
		return !c.Barred && c.Role != Voter && c.Alive && (c.Role == Staged || c.Current)
	})
	size := min(want, len(selected(all, func(c Candidate) bool { return !c.Retired && !c.Remote })))
	if size%2 == 0 {
		size--
	}
	// A barred voter stays until another node can take its place: a fleet of three must not depend on a single disk while one node is
	// drained. A retired or remote node can't stay.
	stay := slices.Concat(gone, selected(all, func(c Candidate) bool { return c.Barred && !c.Retired && !c.Remote && c.Role == Voter }))

	chosen := slices.Clone(fit)
	for len(chosen) > max(size, 1) {
		chosen = without(chosen, leastNeeded(chosen))
	}
	version := ""
	if i := slices.IndexFunc(all, func(c Candidate) bool { return c.Leader }); i >= 0 {
		version = all[i].Version
	}
	for len(chosen) < size && len(free) > 0 {
		next := mostWanted(free, chosen, version)
		chosen, free = append(chosen, next), without(free, next)
	}
	// Voters that died only a short time ago are still chosen. If most of the chosen nodes are dead, free nodes replace dead ones.
	// Otherwise no barred voter could leave.
	for i := slices.IndexFunc(chosen, dead); i >= 0 && !quorate(chosen) && len(free) > 0; i = slices.IndexFunc(chosen, dead) {
		next := mostWanted(free, without(chosen, chosen[i]), version)
		chosen, free = append(without(chosen, chosen[i]), next), without(free, next)
	}
	for len(chosen) < size && len(stay) > 0 {
		chosen, stay = append(chosen, stay[0]), stay[1:]
	}
	chosen = even(chosen)
	if len(chosen) == 0 { // no node can take the place of the present voters
		return ids(selected(all, func(c Candidate) bool { return c.Role == Voter }))
	}
	if len(chosen) < size {
		return ids(chosen)
	}
	return ids(spread(chosen, free, version))
}

// even removes a node if an even number was chosen, which happens when nodes that could vote are away. With one voter less, the fleet
// survives the same number of failures. A barred node goes first, then one that does not vote yet. Two voters remain two, because a single
// one would have the only copy of acknowledged writes.
func even(chosen []Candidate) []Candidate {
	if len(chosen)%2 == 1 {
		return chosen
	}
	for _, spare := range []func(Candidate) bool{
		func(c Candidate) bool { return c.Barred },
		func(c Candidate) bool { return c.Role != Voter },
		func(c Candidate) bool { return len(chosen) > 2 && c.ID == leastNeeded(chosen).ID },
	} {
		for _, c := range slices.Backward(chosen) { // the most wanted are in front
			if spare(c) {
				return without(chosen, c)
			}
		}
	}
	return chosen
}

// spread replaces voters by free nodes while that distributes them better over the zones. It changes nothing while a voter is dead: a
// better distribution must not cost availability.
func spread(chosen, free []Candidate, version string) []Candidate {
	for slices.IndexFunc(chosen, dead) < 0 && len(free) > 0 {
		in := mostWanted(free, chosen, version)
		best, cost := Candidate{}, crowding(chosen)
		for _, out := range chosen {
			if c := crowding(append(without(chosen, out), in)); c < cost && !out.Leader {
				best, cost = out, c
			}
		}
		if best.ID == "" {
			return chosen
		}
		chosen, free = append(without(chosen, best), in), without(free, in)
	}
	return chosen
}

// crowding is the sum of the squared numbers of nodes in each zone: the smaller, the better they are distributed.
func crowding(of []Candidate) int {
	sum := 0
	for _, n := range byZone(of) {
		sum += n * n
	}
	return sum
}

// byZone counts the nodes in each zone.
func byZone(of []Candidate) map[string]int {
	in := map[string]int{}
	for _, c := range of {
		in[c.Zone]++
	}
	return in
}

// mostWanted returns the node that should vote next. It prefers the zone with the fewest voters, then a staged node, then the leader's
// version, then the first id.
func mostWanted(free, chosen []Candidate, version string) Candidate {
	in := byZone(chosen)
	return slices.MinFunc(free, func(a, b Candidate) int {
		return cmp.Or(
			cmp.Compare(in[a.Zone], in[b.Zone]),
			cmp.Compare(order(b.Role == Staged), order(a.Role == Staged)),
			cmp.Compare(order(b.Version == version), order(a.Version == version)),
			cmp.Compare(a.ID, b.ID),
		)
	})
}

// leastNeeded returns the node that should lose its vote when there are too many voters: a dead one, then one of the most crowded zone,
// then the last by id. It is the leader only if there is no other.
func leastNeeded(chosen []Candidate) Candidate {
	in := byZone(chosen)
	return slices.MinFunc(chosen, func(a, b Candidate) int {
		return cmp.Or(
			cmp.Compare(order(a.Leader), order(b.Leader)),
			cmp.Compare(order(a.Alive), order(b.Alive)),
			cmp.Compare(in[b.Zone], in[a.Zone]),
			cmp.Compare(b.ID, a.ID),
		)
	})
}

// quorate reports whether a majority of the voters is alive.
func quorate(voters []Candidate) bool {
	alive := selected(voters, func(c Candidate) bool { return c.Alive })
	return len(alive) > len(voters)/2
}

func dead(c Candidate) bool { return !c.Alive }

func selected(of []Candidate, ok func(Candidate) bool) []Candidate {
	var out []Candidate
	for _, c := range of {
		if ok(c) {
			out = append(out, c)
		}
	}
	return out
}

func without(of []Candidate, one Candidate) []Candidate {
	return selected(of, func(c Candidate) bool { return c.ID != one.ID })
}

func ids(of []Candidate) map[string]bool {
	out := make(map[string]bool, len(of))
	for _, c := range of {
		out[c.ID] = true
	}
	return out
}

// order returns a number by which false sorts before true.
func order(b bool) int {
	if b {
		return 1
	}
	return 0
}
