package report

import (
	"github.com/palisade/palisade/feature/report/internal/parse"
	"github.com/palisade/palisade/internal/state/incident"
)

const (
	// maxOpen limits the open cases. The last reservedCases are for staff, and as many before those for urgent notices.
	maxOpen, reservedCases = 2000, 100
	// maxUnfounded limits the cases that nobody has confirmed, apart from urgent ones. So forged reports leave room for confirmed ones.
	maxUnfounded = 500
)

// whyNoCase marks a report that waits because no case could be opened. It is stored, so its words must not change.
const whyNoCase = "no case was opened, because too many are open, in total or from this sender"

func isUrgentCase(kind string) bool { return kind == kindOfCase(string(parse.ChildAbuse)) }

// hasRoom reports whether a filing may open another case. It also forgets the senders of cases that no longer count against a share.
func (c *cases) hasRoom(all []*storedCase, f *filing) bool {
	var open, unfounded, bySender int
	urgent, openedBy := isUrgentCase(f.Kind), map[string]string{}
	for _, known := range all {
		if known.Ended != nil {
			continue
		}
		open++
		if known.Founded() {
			continue
		}
		openedBy[known.id] = c.openedBy[known.id]
		if isUrgentCase(known.Kind) == urgent {
			unfounded++
			if f.Sender != "" && f.Sender == openedBy[known.id] {
				bySender++
			}
		}
	}
	c.openedBy = openedBy
	switch {
	case f.ByStaff:
		return open < maxOpen
	case urgent:
		return open < maxOpen-reservedCases && bySender*shareDivisor < reservedCases-unfounded
	case open >= maxOpen-2*reservedCases:
		return false
	}
	return f.Measurement.Check == incident.Confirmed || bySender*shareDivisor < maxUnfounded-unfounded
}
