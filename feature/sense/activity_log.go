package sense

import (
	"bytes"
	"context"
	"encoding/gob"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/internal/usage"
	"github.com/palisade/palisade/internal/node/nodereport"
)

const (
	activityFile = "activity.json"
	// peaksFor is how long the peak of a day is kept: long enough to include a monthly newsletter.
	peaksFor = 35 * usage.DayLength
)

// activityLog keeps the connections by which abuse reports are checked, also through a restart of the agent. VMs that have left the node
// stay in it, so that the nodes together know the past of a VM that migrates. Its methods are safe for concurrent use.
type activityLog struct {
	suppressed func(vm string) bool // see isSuppressed; may be nil

	mu sync.Mutex
	of map[string]*vmActivity
}

// connectionCounts has the columns from mailOut to scannedOut.
type connectionCounts [scannedOut - mailOut + 1]uint32

// vmActivity is the log of one VM. Times are Unix seconds by this node's clock, and the oldest entries come first.
type vmActivity struct {
	Periods []countedPeriod // of the last coarseSpan
	Days    []countedDay
	minute  countedPeriod // the current one
}

// countedPeriod was counted without a gap. It lies within one coarse step, unless it has no connections: an idle VM needs only one.
type countedPeriod struct {
	Begin, End int64
	Counts     connectionCounts
}

type countedDay struct {
	Begin, Seconds int64            // Seconds is how much of the day was counted
	Peaks          connectionCounts // in a minute
}

// savedActivity is the content of activityFile.
type savedActivity struct {
	VMs []byte `json:"vms"` // activityLog.of as a gob, because a busy VM has hundreds of periods
}

// keep reads the log of the agent's last run, and saves the log until ctx ends.
func (l *activityLog) keep(ctx context.Context, n feature.Node) error {
	return keep(ctx, n, activityFile, "connections of VMs", func(old savedActivity) {
		var of map[string]*vmActivity
		if err := gob.NewDecoder(bytes.NewReader(old.VMs)).Decode(&of); err != nil {
			n.Log.Warn("the connections of VMs from before the start can't be read; beginning anew", "err", err)
			return
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		l.of = of
	}, func() savedActivity {
		l.mu.Lock()
		defer l.mu.Unlock()
		var data bytes.Buffer
		_ = gob.NewEncoder(&data).Encode(l.of) // plain data can always be encoded
		return savedActivity{data.Bytes()}
	})
}

// add stores the fine step that ends at a time.
func (l *activityLog) add(end time.Time, now map[string]volume) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.of == nil {
		l.of = map[string]*vmActivity{}
	}
	for id, v := range now {
		if !v.knows(mailOut) {
			continue
		}
		if l.of[id] == nil {
			l.of[id] = &vmActivity{}
		}
		latest := countedPeriod{Begin: end.Add(-fineStep).Unix(), End: end.Unix()}
		for i := range latest.Counts {
			latest.Counts[i] = uint32(math.Round(float64(v.values[mailOut+column(i)]) * fineStep.Seconds()))
		}
		l.of[id].addPeriod(latest)
		l.of[id].addToDay(latest, l.suppressed != nil && l.suppressed(id))
	}
	if !end.Truncate(coarseStep).Equal(end) {
		return
	}
	oldestPeriod, oldestDay := end.Add(-coarseSpan).Unix(), end.Add(-peaksFor).Unix()
	for id, a := range l.of {
		a.Periods = slices.DeleteFunc(a.Periods, func(p countedPeriod) bool { return p.End < oldestPeriod })
		a.Days = slices.DeleteFunc(a.Days, func(d countedDay) bool { return d.Begin < oldestDay || d.Begin > end.Add(peaksFor).Unix() })
		if len(a.Days) == 0 {
			delete(l.of, id)
		}
	}
}

func (p *countedPeriod) extend(next countedPeriod) {
	p.End = next.End
	for i, n := range next.Counts {
		p.Counts[i] += n
	}
}

func (p *countedPeriod) idle() bool { return p.Counts == connectionCounts{} }

// slot returns the beginning of the minute, step or day in which the period begins.
func (p *countedPeriod) slot(length time.Duration) int64 {
	return p.Begin - p.Begin%int64(length/time.Second)
}

func (a *vmActivity) addPeriod(latest countedPeriod) {
	for len(a.Periods) > 0 && a.Periods[len(a.Periods)-1].End > latest.Begin { // the clock was set back
		a.Periods = a.Periods[:len(a.Periods)-1]
	}
	if len(a.Periods) > 0 {
		last := &a.Periods[len(a.Periods)-1]
		if last.End == latest.Begin && (last.slot(coarseStep) == latest.slot(coarseStep) || last.idle() && latest.idle()) {
			last.extend(latest)
			return
		}
	}
	a.Periods = append(a.Periods, latest)
}

// addToDay adds a period to its day. A suppressed one does not count as known: it says nothing about what the VM normally does.
func (a *vmActivity) addToDay(latest countedPeriod, suppressed bool) {
	if begin := latest.slot(time.Minute); a.minute.Begin != begin {
		a.minute = countedPeriod{Begin: begin}
	}
	a.minute.extend(latest)
	if begin := latest.slot(usage.DayLength); len(a.Days) == 0 || a.Days[len(a.Days)-1].Begin != begin {
		a.Days = append(a.Days, countedDay{Begin: begin})
	}
	if suppressed {
		return
	}
	today := &a.Days[len(a.Days)-1]
	today.Seconds += latest.End - latest.Begin
	for i, n := range a.minute.Counts {
		today.Peaks[i] = max(today.Peaks[i], n)
	}
}

// complete adds the days to an answer, and the periods before its first step. behind is as in past.steps.
func (l *activityLog) complete(answer *usage.Activity, span *usage.Span, c column, behind time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	a := l.of[span.VM]
	if a == nil {
		return
	}
	var earlier []usage.Step
	for _, p := range a.Periods {
		s := usage.Step{Begin: time.Unix(p.Begin, 0).Add(behind), End: time.Unix(p.End, 0).Add(behind), Count: float64(p.Counts[c-mailOut])}
		if s.End.After(span.From) && s.Begin.Before(span.To) && (len(answer.Steps) == 0 || !s.End.After(answer.Steps[0].Begin)) {
			earlier = append(earlier, s)
		}
	}
	answer.Steps = append(earlier, answer.Steps...)
	for _, d := range a.Days {
		answer.Days = append(answer.Days, usage.Day{
			Begin: time.Unix(d.Begin, 0).Add(behind), Counted: time.Duration(d.Seconds) * time.Second, Peak: float64(d.Peaks[c-mailOut]),
		})
	}
}

// keysExcept returns the VMs in the log, without those that the caller knows.
func (l *activityLog) keysExcept(known map[string]*memory) (keys []nodereport.Key) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for vm := range l.of {
		if known[vm] == nil {
			keys = append(keys, nodereport.VMKey(vm))
		}
	}
	return keys
}
