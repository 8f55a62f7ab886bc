package notify

import "time"

const (
	// leaderless is the key of the text about a time without a leader. No messages could be sent then, so people are told afterwards.
	leaderless = "leaderless"
	// minSilence is the shortest time without a leader that people are told of. An election takes seconds.
	minSilence = time.Minute
	// maxSilenceAge is how long after its end people are still told of a time without a leader.
	maxSilenceAge = 24 * time.Hour
)

// silences returns an event for each period without a leader after the log index written. That is the index of the last write of the
// progress, so earlier periods were handled already.
func (d *decider) silences(written uint64, now time.Time) (out []*Occurrence) {
	if d.node.Leaderless == nil {
		return nil
	}
	for from, to := range d.node.Leaderless(written, minSilence) {
		if now.Sub(to) < maxSilenceAge {
			from, to = from.UTC(), to.UTC()
			key := leaderless + " " + from.Format(time.RFC3339Nano)
			out = append(out, &Occurrence{Type: problem, Kind: codeNoQuorum, At: to, Starts: from, Ends: to, key: key})
		}
	}
	return out
}

// leaderless reports whether the event is a time in which the fleet had no leader.
func (e *Occurrence) leaderless() bool {
	return e.Type == problem && e.Node == "" && e.Kind == codeNoQuorum
}
