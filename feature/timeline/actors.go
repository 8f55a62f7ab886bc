package timeline

import (
	"bytes"

	"github.com/palisade/palisade/internal/state/actors"
)

// A window knows who caused each of its moments, so that a request for one actor reads no records of the others.

// recordSet is a set of the records of one window, with a bit for each.
type recordSet [windowSize / 8]byte

func (s *recordSet) add(seq uint64) { s[seq%windowSize/8] |= 1 << (seq % 8) }

func (s *recordSet) has(seq uint64) bool { return s[seq%windowSize/8]&(1<<(seq%8)) != 0 }

// addActor notes who caused the moments of a record.
func (win *window) addActor(actor string, seq uint64) {
	records := win.actors[actor]
	records.add(seq)
	win.actors[actor] = records
}

// addBanActor is addActor for a ban. Bans are most records of a busy fleet, so it decodes one only if the actor's name is escaped.
func (win *window) addBanActor(line []byte, seq uint64) error {
	fields, _, _ := bytes.Cut(line, []byte(`"action":"`)) // the block's own actor follows
	_, actor, _ := bytes.Cut(fields, []byte(`"actor":"`))
	actor, _, _ = bytes.Cut(actor, []byte(`"`))
	if bytes.IndexByte(actor, '\\') < 0 {
		win.addActor(string(actor), seq)
		return nil
	}
	r, err := readHead(line)
	win.addActor(r.Actor, seq)
	return err
}

// recordsBy returns the records whose moments were caused by an actor with this name. found is false if there are none.
func (win *window) recordsBy(name string) (all recordSet, found bool) {
	for actor := range win.actors {
		if !actors.IsCalled(actor, name) {
			continue
		}
		found = true
		for i, bits := range win.actors[actor] {
			all[i] |= bits
		}
	}
	return all, found
}
