package sealed

import "github.com/palisade/palisade/fsm"

// Pair returns the two nodes of a fleet in which only two can vote, and nil for any other fleet. Only one of them votes, but both have the
// seal key, so that either can send notifications, write backups and recover the fleet.
func Pair(view *fsm.View) (ids []string) {
	for n := range view.Members() {
		if n.Remote {
			continue
		}
		if len(ids) == 2 {
			return nil
		}
		ids = append(ids, n.ID)
	}
	if len(ids) < 2 {
		return nil
	}
	return ids
}
