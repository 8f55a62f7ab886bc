package notify

import (
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/feature/internal/kinds"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/incident"
)

// matches reports whether a rule selects an event. It does not look at the rule's recipients, days and hours.
func (r *Rule) matches(e *Occurrence) bool {
	newer := isIncident(e.Type) && slices.Contains(r.newKinds(), e.Kind)
	named := slices.Contains(r.Events, e.Type) && !newer || slices.Contains(r.Events, e.Type+":"+e.Kind) || r.includes(e)
	if e.Type == incidentFixed { // goes to everybody who is told of such incidents or blocks
		named = slices.ContainsFunc([]string{incidentBegun, blockSet}, func(t string) bool {
			return slices.Contains(r.Events, t) || slices.Contains(r.Events, t+":"+e.Kind)
		})
	}
	if !named && (!e.isResponse() || !r.wantsResponses(e.Kind)) && (!e.leaderless() || !r.wants(hourly, daily)) {
		return false
	}
	if e.customer && len(r.Owners) == 0 || e.staffOnly && len(r.Owners) > 0 {
		return false
	}
	if len(r.Owners) > 0 && (e.Former || !slices.Contains(r.Owners, e.Owner)) {
		return false
	}
	if len(r.Nodes) > 0 && !slices.Contains(r.Nodes, e.Node) && !e.isFleetProblem() { // that is announced once, for all nodes
		return false
	}
	return len(r.By) == 0 || e.By == "" || slices.ContainsFunc([]string{e.By, e.creator}, func(caller string) bool {
		kind, _, _ := strings.Cut(caller, ":")
		return slices.Contains(r.By, caller) || slices.Contains(r.By, kind)
	})
}

// newKinds returns the kinds of incidents that the rule leaves out only because they are newer than it. Its Generation must be known, see
// storedRules.
func (r *Rule) newKinds() []string {
	if r.Generation == 0 || !slices.ContainsFunc(r.Events, isIncident) {
		return nil
	}
	return slices.DeleteFunc(kinds.Later(r.Generation), func(kind string) bool {
		return kind == incident.Spread && len(r.Owners)+len(r.Nodes) > 0 // such an incident has no account and no node
	})
}

// storedRules iterates over the rules by id, each with its generation.
func storedRules(view *fsm.View) iter.Seq2[string, Rule] {
	return func(yield func(string, Rule) bool) {
		for o, r := range kindRule.All(view) {
			if r.Generation = kinds.Of(view, o, r.Generation); !yield(o.ID, r) {
				return
			}
		}
	}
}

// olderRules names a rule that leaves out new kinds of incidents, or returns "".
func olderRules(view *fsm.View) (text string) {
	more := 0
	for id, r := range storedRules(view) {
		if later := r.newKinds(); len(later) > 0 && text == "" {
			text = fmt.Sprintf("the rule %s is older than %s, and tells nobody of these", id, strings.Join(later, ", "))
		} else if len(later) > 0 {
			more++
		}
	}
	if more > 0 {
		text += fmt.Sprintf("; %d more rules are old, too", more)
	}
	return text
}

// wants reports whether a rule has an event of one of these types, of any kind.
func (r *Rule) wants(types ...string) bool {
	return slices.ContainsFunc(r.Events, func(name string) bool {
		t, _, _ := strings.Cut(name, ":")
		return slices.Contains(types, t)
	})
}

const clock = "15:04"

// between returns the minutes of the day at which the hours of a rule begin and end.
func (r *Rule) between() (from, to int, err error) {
	if r.Hours == "" {
		return 0, 0, nil
	}
	begin, end, _ := strings.Cut(r.Hours, "-")
	var at [2]int
	for i, text := range []string{begin, end} {
		t, err := time.Parse(clock, text)
		if err != nil {
			return 0, 0, errors.New("want two times of day, such as 08:00-20:00")
		}
		at[i] = minute(t)
	}
	return at[0], at[1], nil
}

func weekdays() []string { return []string{"sun", "mon", "tue", "wed", "thu", "fri", "sat"} } // as time.Weekday counts them

// on returns the days of the week on which the rule applies.
func (r *Rule) on() (days [7]bool, err error) {
	if r.Days == "" {
		return [7]bool{true, true, true, true, true, true, true}, nil
	}
	for part := range strings.SplitSeq(strings.ToLower(r.Days), ",") {
		first, last, isRange := strings.Cut(strings.TrimSpace(part), "-")
		if !isRange {
			last = first
		}
		from, to := slices.Index(weekdays(), first), slices.Index(weekdays(), last)
		if from < 0 || to < 0 {
			return days, errors.New("want days of the week, such as mon-fri or sat,sun")
		}
		for day := from; ; day = (day + 1) % len(days) {
			days[day] = true
			if day == to {
				break
			}
		}
	}
	return days, nil
}

func minute(t time.Time) int { return t.Hour()*60 + t.Minute() }

// open reports whether a time is within the days and hours of the rule. The minute at which the hours end is not included.
func (r *Rule) open(at time.Time) bool {
	from, to, err := r.between()
	now, day := minute(at), at.Weekday()
	if err == nil && from > to && now < to { // the night began on the day before
		day = (day + 6) % 7
	}
	if days, wrong := r.on(); wrong == nil && !days[day] {
		return false
	}
	switch {
	case err != nil || from == to:
		return true
	case from < to:
		return from <= now && now < to
	}
	return now >= from || now < to
}

// reportAt is when the daily message is sent if the rule has no hours.
const reportAt = 8 * 60

// lastReport returns the latest time up to now at which the rule wants a message about the state of the fleet, and its type. The time is
// zero if there was none in the last day.
func (r *Rule) lastReport(now time.Time) (at time.Time, kind string) {
	if slices.Contains(r.Events, hourly) {
		at = now.Truncate(time.Minute).Add(-time.Duration(now.Minute()) * time.Minute)
		if r.open(at) {
			return at, hourly
		}
	}
	if !slices.Contains(r.Events, daily) {
		return time.Time{}, ""
	}
	from := reportAt
	if r.Hours != "" {
		from, _, _ = r.between()
	}
	year, month, day := now.Date()
	at = time.Date(year, month, day, 0, from, 0, 0, now.Location())
	if at.After(now) {
		at = time.Date(year, month, day-1, 0, from, 0, 0, now.Location())
	}
	if days, wrong := r.on(); wrong == nil && !days[at.Weekday()] {
		return time.Time{}, ""
	}
	return at, daily
}
