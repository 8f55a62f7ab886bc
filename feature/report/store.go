package report

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/palisade/palisade/feature/report/internal/parse"
	"github.com/palisade/palisade/feature/report/internal/record"
	"github.com/palisade/palisade/internal/files"
)

// store keeps reports in a directory, one file each, and all but their texts in memory. Its methods are safe for concurrent use.
type store struct {
	dir   string
	limit int64 // bytes on the disk

	mu           sync.Mutex
	entries      map[string]*entry // by id; nil until the directory was read
	bytes        int64
	unclearBytes int64
	unclear      atomic.Int64
}

type entry struct {
	record.AbuseReport
	bytes int64
}

// diskBlock is the unit in which files take room on a disk.
const diskBlock = 4 << 10

func onDisk(size int) int64 { return int64(size/diskBlock+1) * diskBlock }

var errFull = errors.New("this node has no room for more reports: decide those that wait, or raise report.max_bytes")

func (s *store) path(id string) string { return filepath.Join(s.dir, id+".json") }

// load reads the directory once. A file that can't be read is left alone.
func (s *store) load() error {
	if s.entries != nil {
		return nil
	}
	list, err := os.ReadDir(s.dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	s.entries = map[string]*entry{}
	for _, file := range list {
		id := strings.TrimSuffix(file.Name(), ".json")
		if r, size, err := s.read(id); err == nil && r.ID == id {
			s.remember(&r.AbuseReport, size)
		}
	}
	return nil
}

func (s *store) read(id string) (r record.WholeReport, size int, err error) {
	data, err := os.ReadFile(s.path(id))
	if err == nil {
		err = json.Unmarshal(data, &r)
	}
	return r, len(data), err
}

func (s *store) remember(r *record.AbuseReport, size int) {
	s.forget(r.ID)
	e := &entry{*r, onDisk(size)}
	s.entries[r.ID], s.bytes = e, s.bytes+e.bytes
	if r.Result == record.Unclear {
		s.unclear.Add(1)
		s.unclearBytes += e.bytes
	}
}

func (s *store) forget(id string) {
	if e := s.entries[id]; e != nil {
		s.bytes -= e.bytes
		delete(s.entries, id)
		if e.Result == record.Unclear {
			s.unclear.Add(-1)
			s.unclearBytes -= e.bytes
		}
	}
}

// waiting returns how many reports wait for a person. It does not block.
func (s *store) waiting() int64 { return s.unclear.Load() }

// add stores a new report. It returns once the report is on the disk.
func (s *store) add(r *record.AbuseReport, text string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := errors.Join(s.load(), os.MkdirAll(s.dir, 0o700)); err != nil {
		return err
	}
	if r.Result == record.Unclear && s.unclearBytes+onDisk(len(text)) > s.limit/2 { // makeRoom keeps these, so they get only half
		return errFull
	}
	if err := s.makeRoom(onDisk(len(text))); err != nil {
		return err
	}
	return s.write(&record.WholeReport{AbuseReport: *r, Text: text})
}

// update replaces what is known of a report. The text stays, unless the report has turned out to be about child abuse.
func (s *store) update(r *record.AbuseReport) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	whole, _, err := s.read(r.ID)
	if err != nil {
		return err
	}
	if r.Kind == string(parse.ChildAbuse) {
		r.Subject, whole.Text = "", ""
	}
	return s.write(&record.WholeReport{AbuseReport: *r, Text: whole.Text})
}

func (s *store) write(r *record.WholeReport) error {
	data, err := json.Marshal(r)
	if err == nil {
		err = files.ReplaceBytes(s.path(r.ID), data)
	}
	if err != nil {
		return fmt.Errorf("store the report: %w", err)
	}
	s.remember(&r.AbuseReport, len(data))
	return nil
}

// makeRoom deletes the oldest reports that need no decision by a person, a twentieth of the limit at a time.
func (s *store) makeRoom(size int64) error {
	if s.bytes+size <= s.limit {
		return nil
	}
	for _, e := range slices.SortedFunc(maps.Values(s.entries), func(a, b *entry) int { return a.Received.Compare(b.Received) }) {
		if e.Result != record.Unclear && s.bytes+size > s.limit-s.limit/20 {
			if err := s.remove(e.ID); err != nil {
				return err
			}
		}
	}
	if s.bytes+size > s.limit {
		return errFull
	}
	return nil
}

func (s *store) remove(id string) error {
	if err := os.Remove(s.path(id)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	s.forget(id)
	return nil
}

// expire deletes the reports that came before a time.
func (s *store) expire(before time.Time) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	err := s.load()
	for id, e := range s.entries {
		if e.Received.Before(before) {
			err = errors.Join(err, s.remove(id))
		}
	}
	return err
}

// get returns a report, or nil if the store does not have it.
func (s *store) get(id string) (*record.AbuseReport, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.load(); err != nil || s.entries[id] == nil {
		return nil, err
	}
	return new(s.entries[id].AbuseReport), nil
}

// whole returns a report with its text, or nil if the store does not have it.
func (s *store) whole(id string) (*record.WholeReport, error) {
	if known, err := s.get(id); known == nil { // so only ids that this package has made become names of files
		return nil, err
	}
	r, _, err := s.read(id)
	return &r, err
}

// list returns the reports that pass a test, in no particular order. The test gets a copy, which it may change.
func (s *store) list(wanted func(*record.AbuseReport) bool) (all []record.AbuseReport, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	err = s.load()
	for _, e := range s.entries {
		if r := e.AbuseReport; wanted(&r) {
			all = append(all, r)
		}
	}
	return all, err
}
