package listhistory

import (
	"errors"

	"github.com/palisade/palisade/fsm"
)

// recordLists brings the histories of all lists up to date, also of deleted ones.
func (j *Journal) recordLists(s *step) (err error) {
	for l := range s.view.Lists("") {
		if j.tails[l.Name] != nil {
			continue
		}
		t := &tail{}
		j.tails[l.Name] = t
		if s.complete && !s.first { // the list is new, so its first entries have entered it now
			absent := header{version: version{Since: j.at.Time, Revision: j.at.Index}, Seen: j.at}
			failed := j.write(l.Name, t, absent, fsm.PrefixSet{})
			t.current, err = failed == nil, errors.Join(err, failed)
		}
	}
	for list, t := range j.tails {
		err = errors.Join(err, j.recordList(s, list, t))
	}
	return err
}

// recordList brings the history of one list up to date.
func (j *Journal) recordList(s *step, list string, t *tail) error {
	seen := t.Seen
	if t.current {
		seen = j.at
	}
	// With all events since the content was last seen, it is known when that content ended.
	hasEvents := s.complete && seen.Index >= j.at.Index && seen.Index <= s.to.Index && seen.Epoch.Equal(s.to.Epoch)
	next, content := versionIn(s.view, list)
	h := header{version: next, Seen: s.to, PreviousUntil: seen.Time}
	changes := contentChanges(s.events, list, t.Hash, seen.Index)
	switch {
	case hasEvents && len(changes) > 0:
		last := changes[len(changes)-1]
		h.PreviousUntil, h.Since, h.Revision, h.Actor = changes[0].Time, last.Time, last.Index, last.Actor
	case next.Hash == t.Hash && (hasEvents || next.Since.Equal(t.Since)):
		t.content, t.current = content, true
		if t.file != "" && (!s.checkpoint || t.Seen.Index == s.to.Index) {
			return nil
		}
		h.version = t.version
	}
	err := j.write(list, t, h, content)
	if err != nil {
		t.Seen, t.content = seen, fsm.PrefixSet{}
	}
	t.current = err == nil
	return err
}

// versionIn returns what a state alone says about a list. A restored state does not know what the list had after its backup was made.
func versionIn(v *fsm.View, list string) (version, fsm.PrefixSet) {
	l, content, exists := v.List(list)
	if !exists {
		return version{Since: v.Time(), Revision: v.Index()}, content
	}
	if fleet, formed := v.Fleet(); formed && fleet.Since.At.After(l.LoadedAt) {
		return version{Hash: l.Hash, Since: fleet.Since.At, Revision: fleet.Since.Index}, content
	}
	return version{Hash: l.Hash, Since: l.LoadedAt, Revision: l.Revision}, content
}

// contentChanges returns the events after a log index that changed the content of a list, which had this hash before them.
func contentChanges(events []*fsm.Event, list, hash string, after uint64) (changes []*fsm.Event) {
	for _, e := range events {
		if e.List == nil || e.List.Name != list || e.Index <= after {
			continue
		}
		next := e.List.Hash
		if e.Type == fsm.EventListRemoved {
			next = ""
		}
		if next != hash {
			changes, hash = append(changes, e), next
		}
	}
	return changes
}
