package health

import (
	"math"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/internal/linux/cores"
)

// between computes the figures of the time between two readings. If there is no earlier reading, rates and shares are unknown.
func between(from, to *reading) *Figures {
	if from == nil {
		from = &reading{}
	}
	seconds := to.at.Sub(from.at).Seconds()
	out := &Figures{
		Until: to.at.Truncate(time.Millisecond).UTC(), CPU: cpuBetween(from.cores, to.cores), Memory: to.memory, Pressure: to.pressure,
		Backlog: backlogBetween(from.backlogs, to.backlogs, seconds), Conntrack: to.conntrack,
		Disks: []Disk{}, NICs: []NetworkCard{}, Services: []Service{}, Unknown: append([]Unknown{}, to.unknown...),
	}
	if out.CPU != nil {
		for i := range out.CPU.Cores {
			c := &out.CPU.Cores[i]
			if b, known := backlogOf(from.backlogs, to.backlogs, c.Core); known {
				c.Packets = new(round(float64(b.Processed) / seconds))
			}
		}
	}
	for _, d := range to.disks {
		var before *requests
		if i := slices.IndexFunc(from.disks, func(o disk) bool { return o.path == d.path }); i >= 0 {
			before = from.disks[i].requests
		}
		out.Disks = append(out.Disks, Disk{Path: d.path, Space: d.space, Latency: latency(before, &d)})
	}
	for name, now := range to.nics {
		if before, known := from.nics[name]; known {
			if n, ok := nicBetween(before, now, seconds); ok {
				n.Name = name
				out.NICs = append(out.NICs, n)
			}
		}
	}
	slices.SortFunc(out.NICs, func(a, b NetworkCard) int { return strings.Compare(a.Name, b.Name) })
	return out
}

// cpuBetween returns the load of the cores between two readings, or nil if it is unknown.
func cpuBetween(from, to []cores.Time) *CPU {
	var out CPU
	var all cores.Time
	var highest float32
	for _, now := range to {
		i, known := slices.BinarySearchFunc(from, now.Core, func(t cores.Time, id int) int { return t.Core - id })
		if !known || now.Passed <= from[i].Passed {
			continue // the core was offline
		}
		spent := cores.Time{
			Busy: since(from[i].Busy, now.Busy), SoftIRQ: since(from[i].SoftIRQ, now.SoftIRQ), Steal: since(from[i].Steal, now.Steal),
			Passed: now.Passed - from[i].Passed,
		}
		all = cores.Time{Busy: all.Busy + spent.Busy, SoftIRQ: all.SoftIRQ + spent.SoftIRQ, Steal: all.Steal + spent.Steal,
			Passed: all.Passed + spent.Passed}
		c := Core{Core: now.Core, Load: loadOf(spent)}
		highest = max(highest, c.Busy)
		out.Cores = append(out.Cores, c)
	}
	if out.Cores == nil {
		return nil
	}
	out.Load = loadOf(all)
	out.Imbalance = float32(round(float64(max(0, highest-out.Busy))))
	return &out
}

func loadOf(c cores.Time) Load {
	part := func(n uint64) float32 { return float32(round(min(100, share(n, c.Passed)))) }
	return Load{Busy: part(c.Busy), SoftIRQ: part(c.SoftIRQ), Steal: part(c.Steal)}
}

func backlogBetween(from, to []cores.Backlog, seconds float64) *Backlog {
	var out Backlog
	known := false
	for _, now := range to {
		b, both := backlogOf(from, to, now.Core)
		if !both {
			continue
		}
		known = true
		out.Packets += float64(b.Processed) / seconds
		out.Dropped += float64(b.Dropped) / seconds
		out.Squeezed += float64(b.Squeezed) / seconds
		out.Waiting += uint64(b.Waiting)
	}
	if !known {
		return nil
	}
	out.Packets, out.Dropped, out.Squeezed = round(out.Packets), round(out.Dropped), round(out.Squeezed)
	return &out
}

// backlogOf returns by how much the counters of a core have grown, and how many packets wait now. It returns false if a reading lacks the
// core.
func backlogOf(from, to []cores.Backlog, id int) (cores.Backlog, bool) {
	find := func(b cores.Backlog, id int) int { return b.Core - id }
	i, before := slices.BinarySearchFunc(from, id, find)
	j, now := slices.BinarySearchFunc(to, id, find)
	if !before || !now {
		return cores.Backlog{}, false
	}
	a, b := from[i], to[j]
	return cores.Backlog{Core: id, Processed: b.Processed - a.Processed, Dropped: b.Dropped - a.Dropped, Squeezed: b.Squeezed - a.Squeezed,
		Waiting: b.Waiting}, true
}

// latency returns the mean time of a request in milliseconds, or how long a request has been waiting if that is longer.
func latency(before *requests, d *disk) *float64 {
	switch {
	case d.silent > 0:
		return new(round(d.silent.Seconds() * 1000))
	case before == nil || d.requests == nil || d.requests.count <= before.count || d.requests.took < before.took:
		return nil
	}
	mean := (d.requests.took - before.took) / time.Duration(d.requests.count-before.count)
	return new(round(mean.Seconds() * 1000))
}

// nicBetween returns the rates of a NIC between two readings. It returns false if the counters were reset in between, for example
// because the driver was loaded again.
func nicBetween(from, to nicCounters, seconds float64) (NetworkCard, bool) {
	if to.packets < from.packets || to.dropped < from.dropped || to.errors < from.errors {
		return NetworkCard{}, false
	}
	good, lost := to.packets-from.packets, to.dropped-from.dropped+to.errors-from.errors
	return NetworkCard{
		Packets: round(float64(good) / seconds), Dropped: round(float64(to.dropped-from.dropped) / seconds),
		Errors: round(float64(to.errors-from.errors) / seconds),
		Lost:   round(share(lost, good+lost)),
	}, true
}

// since returns how much a counter has grown, or 0 if it went back. The kernel's idle times can go back by some ticks, and so can values
// that are computed from them.
func since(from, to uint64) uint64 {
	if to < from {
		return 0
	}
	return to - from
}

// round keeps two digits after the point, so that the API's answers stay short.
func round(v float64) float64 { return math.Round(v*100) / 100 }
