package watchdog

import (
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/text"
)

// peerLagLimit is how long a node may take to report that it has applied a change. Nodes report every 15 s, so one report may be lost.
const peerLagLimit = 35 * time.Second

// peerLags has, by node, how long the leader has waited for a report with its own log index.
type peerLags map[string]lag

// peersBehind names the nodes that are alive but make no progress. The leader reports them, because whatever keeps the log from
// a node often keeps the node's own problems from being seen.
func (v *Vitals) peersBehind(now time.Time, known *peerLags) string {
	previous, members := *known, v.Members()
	*known = peerLags{}
	if v.PeerApplied == nil || !slices.ContainsFunc(members, func(m fsm.Member) bool { return m.Self && m.Leader }) {
		return ""
	}
	var behind []string
	for _, m := range members {
		if m.Self || !m.Alive { // peersSilent names the dead
			continue
		}
		l := previous[m.ID]
		if d := l.behind(now, v.Applied(), v.PeerApplied(m.ID)); d >= peerLagLimit {
			behind = append(behind, m.ID+" for "+short(d))
		}
		if l.target != 0 {
			(*known)[m.ID] = l
		}
	}
	if len(behind) == 0 {
		return ""
	}
	const limit = 5
	return "nodes are alive but have not confirmed the latest changes: " + text.FirstFew(behind, limit, ", ")
}
