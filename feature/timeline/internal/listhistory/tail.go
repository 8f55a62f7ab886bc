package listhistory

import (
	"fmt"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/fsm"
)

// tail is the end of one list's history.
type tail struct {
	header // of the last record
	// current says that the list had the content of the last record at Journal.at. Otherwise that is only known for header.Seen.
	current bool

	file       string        // the segment to which records are appended; "" if the next record must begin a new one
	content    fsm.PrefixSet // of the last record; after a start, only once the tail is current
	begin      time.Time     // of the segment
	room       int           // how many more bytes the segment may take
	hasChanges bool          // the segment has more than one content
}

// readTail reads the end of a list's last segment. Nothing is appended to a damaged segment, because it could not be read.
func (j *Journal) readTail(s segment) *tail {
	t := &tail{header: header{Number: s.first}, begin: s.begin}
	err := readRecords(j.path(s.file), s.size, func(r *record) bool {
		if r.Number == s.first {
			t.room = roomAfter(r) + r.added.size() - int(s.size)
		} else if r.Hash != t.Hash {
			t.hasChanges = true
		}
		t.header = r.header
		return true
	})
	if err != nil {
		j.node.Log.Warn("a part of the history of a list is lost", "file", j.path(s.file), "err", err)
	} else if s.size > 0 {
		t.file = s.file
	}
	return t
}

func roomAfter(first *record) int { return max(segmentGrowth*first.added.size(), leastChangeBytes) }

// write adds a record with this content to a list's history.
func (j *Journal) write(list string, t *tail, h header, content fsm.PrefixSet) error {
	if free, known := j.freeBytes(); known && free < spareBytes {
		return fmt.Errorf("less than %d MiB are free: %w", spareBytes>>20, unix.ENOSPC)
	}
	h.Number = t.Number + 1
	r, fits := t.difference(h, content)
	if !fits {
		r = &record{header: h}
		for p := range content.All() {
			r.added.add(p)
		}
	}
	data, err := r.encode()
	if err != nil {
		return err
	}
	if fits {
		if err := j.dir.Append(t.file, data); err != nil {
			t.file = "" // it may end with a part of the record
			return err
		}
		t.room -= len(data)
		t.hasChanges = t.hasChanges || h.Hash != t.Hash
	} else {
		file := segmentName(list, &h)
		if err := j.dir.Put(file, data); err != nil {
			return err
		}
		t.file, t.begin, t.room, t.hasChanges = file, h.Seen.Time, roomAfter(r), false
	}
	t.header, t.content = h, content
	return nil
}

// difference returns the record that leads to a content. fits is false if a new segment must begin instead.
func (t *tail) difference(h header, content fsm.PrefixSet) (r *record, fits bool) {
	isOld := t.hasChanges && h.Seen.Time.Sub(t.begin) > segmentAge
	if t.file == "" || t.room <= 0 || isOld {
		return nil, false
	}
	r = &record{header: h}
	if h.Hash == t.Hash {
		return r, true
	}
	if !t.current {
		return nil, false
	}
	for p, added := range fsm.Diff(t.content, content) {
		if added {
			r.added.add(p)
		} else {
			r.removed.add(p)
		}
		if r.added.size()+r.removed.size() > t.room {
			return nil, false
		}
	}
	return r, true
}
