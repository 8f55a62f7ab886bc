package report

import (
	"hash/fnv"
	"maps"
	"math"
	"strings"
	"time"
)

const (
	// Reports are independent evidence if they come from minReporters domains, and from one for every connectionsPerReporter in the window.
	minReporters, connectionsPerReporter = 3, 1000
	// reportersFor is how long after the first report the others may come.
	reportersFor = 24 * time.Hour
)

func reportersNeeded(count float64) int {
	return max(minReporters, int(math.Ceil(count/connectionsPerReporter)))
}

// reporterOf returns a hash of a sender's domain without its subdomains, or 0 if it has no domain.
func reporterOf(sender string) uint64 {
	at := strings.LastIndex(sender, "@")
	labels := strings.Split(strings.ToLower(strings.TrimRight(sender[at+1:], ".")), ".")
	if at < 0 || len(labels) < 2 {
		return 0
	}
	h := fnv.New64a()
	_, _ = h.Write([]byte(strings.Join(labels[len(labels)-2:], "."))) // never fails
	return h.Sum64()
}

// reporters has who has reported a count above normal, by VM, owner and kind. Only the leader's memory has it, so a new leader confirms
// later, never sooner.
type reporters map[[3]string]reporterSet

type reporterSet struct {
	since   time.Time
	domains map[uint64]bool
}

// add counts the sender of a filing that has IfReported, and reports whether there are enough senders.
func (r reporters) add(f *filing, now time.Time) bool {
	maps.DeleteFunc(r, func(_ [3]string, s reporterSet) bool { return now.Sub(s.since) > reportersFor })
	key := [3]string{f.VM, f.Owner, f.Kind}
	if r[key].domains == nil {
		r[key] = reporterSet{now, map[uint64]bool{}}
	}
	domains, needed := r[key].domains, f.IfReported.Baseline.Reporters
	if f.Reporter != 0 && len(domains) < needed {
		domains[f.Reporter] = true
	}
	return len(domains) >= needed
}
