package report

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/feature/report/internal/parse"
	"github.com/palisade/palisade/feature/report/internal/record"
	"github.com/palisade/palisade/internal/filestore"
)

const (
	diskBlock  = 4 << 10 // the unit in which files take room on a disk
	fileSuffix = ".json"
)

var errFull = errors.New("this node has no room for more reports: decide those that wait, or raise report.max_bytes")

// store keeps reports, one file each, and all but their texts in memory. Its methods are safe for concurrent use. Those that take a Dir
// work on this node's reports, or on the copy of another node's.
type store struct {
	files   *filestore.Store
	limit   int64 // bytes on the disk
	waiting atomic.Int64

	mu      sync.Mutex
	indexes map[*filestore.Dir]*index
	writing *index // of the directory to which a report is being written
}

// index has the reports of one directory, by the names of their files.
type index struct {
	entries  map[string]*entry
	received uint64 // the value of Dir.Received when entries was made
	outdated bool
	// The number and total size of the reports that a person still has to decide.
	unclear, unclearBytes int64
}

type entry struct {
	record.AbuseReport
	bytes, version int64
}

func newStore(n *feature.Node, limit int64) *store {
	s := &store{limit: limit, indexes: map[*filestore.Dir]*index{}}
	limits := filestore.Limits{Bytes: limit, Unit: diskBlock, Slack: limit / 20, Expendable: s.expendable}
	s.files = n.Store(filestore.Spec{Name: "reports", Limits: limits})
	return s
}

func onDisk(size int64) int64 { return (size/diskBlock + 1) * diskBlock }

func (i *index) add(name string, e *entry) {
	i.entries[name] = e
	if e.Result == record.Unclear {
		i.unclear++
		i.unclearBytes += e.bytes
	}
}

// index returns the reports of a directory. It reads the files that have changed, and leaves out damaged ones. The caller holds mu.
func (s *store) index(dir *filestore.Dir) (*index, error) {
	old, received := s.indexes[dir], dir.Received()
	if old == nil {
		old = &index{outdated: true}
	}
	if !old.outdated && old.received == received {
		return old, nil
	}
	all, err := dir.List()
	if err != nil {
		return nil, err
	}
	i := &index{entries: make(map[string]*entry, len(all)), received: received}
	for _, f := range all {
		e := old.entries[f.Name]
		if e == nil || e.version != f.Version {
			e = &entry{bytes: onDisk(f.Size), version: f.Version}
			if dir.ReadJSON(f.Name, &e.AbuseReport) != nil || e.ID+fileSuffix != f.Name {
				continue
			}
		}
		i.add(f.Name, e)
	}
	s.indexes[dir] = i
	return i, nil
}

// expendable returns the reports that need no decision by a person, the oldest first. It is called while mu is held.
func (s *store) expendable(all []filestore.File) []filestore.File {
	entries := s.writing.entries
	s.writing.outdated = true
	all = slices.DeleteFunc(all, func(f filestore.File) bool { return entries[f.Name] == nil || entries[f.Name].Result == record.Unclear })
	slices.SortFunc(all, func(a, b filestore.File) int { return entries[a.Name].Received.Compare(entries[b.Name].Received) })
	return all
}

// add stores a new report. It returns once the report is on the disk.
func (s *store) add(dir *filestore.Dir, r *record.AbuseReport, text string) (err error) {
	defer s.countWaiting()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.writing, err = s.index(dir); err != nil {
		return err
	}
	if r.Result == record.Unclear && s.writing.unclearBytes+onDisk(int64(len(text))) > s.limit/2 { // they are never expendable
		return errFull
	}
	size, err := write(dir, &record.WholeReport{AbuseReport: *r, Text: text})
	if err == nil {
		s.writing.add(r.ID+fileSuffix, &entry{AbuseReport: *r, bytes: onDisk(size)})
	}
	return err
}

// update replaces what is known of a report. The text stays, unless the report has turned out to be about child abuse.
func (s *store) update(dir *filestore.Dir, r *record.AbuseReport) (err error) {
	defer s.countWaiting()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.writing, err = s.index(dir); err != nil {
		return err
	}
	var whole record.WholeReport
	if err := dir.ReadJSON(r.ID+fileSuffix, &whole); err != nil {
		return err
	}
	if r.Kind == string(parse.ChildAbuse) {
		r.Subject, whole.Text = "", ""
	}
	s.writing.outdated = true
	_, err = write(dir, &record.WholeReport{AbuseReport: *r, Text: whole.Text})
	return err
}

func write(dir *filestore.Dir, r *record.WholeReport) (size int64, err error) {
	data, err := json.Marshal(r)
	if err == nil {
		err = dir.Put(r.ID+fileSuffix, data)
	}
	switch {
	case errors.Is(err, filestore.ErrFull):
		return 0, errFull
	case err != nil:
		return 0, fmt.Errorf("store the report: %w", err)
	}
	return int64(len(data)), nil
}

// each calls use for each directory for which this node answers.
func (s *store) each(use func(*filestore.Dir, *index) error) error {
	own, err := s.files.Own()
	if err != nil {
		return err
	}
	orphans, failed := s.files.Orphans()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, dir := range append(slices.Collect(maps.Values(orphans)), own) {
		i, err := s.index(dir)
		if err == nil {
			err = use(dir, i)
		}
		failed = errors.Join(failed, err)
	}
	return failed
}

// countWaiting sets waiting to the number of reports that wait for a person.
func (s *store) countWaiting() {
	var count int64
	_ = s.each(func(_ *filestore.Dir, i *index) error { // expire reports a directory that can't be read
		count += i.unclear
		return nil
	})
	s.waiting.Store(count)
}

// expire deletes the reports that came before a time.
func (s *store) expire(before time.Time) error {
	defer s.countWaiting()
	return s.each(func(dir *filestore.Dir, i *index) (failed error) {
		for name, e := range i.entries {
			if e.Received.Before(before) {
				failed, i.outdated = errors.Join(failed, dir.Remove(name)), true
			}
		}
		return failed
	})
}

// get returns a report, or nil if the directory does not have it.
func (s *store) get(dir *filestore.Dir, id string) (*record.AbuseReport, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	i, err := s.index(dir)
	if err != nil || i.entries[id+fileSuffix] == nil {
		return nil, err
	}
	return new(i.entries[id+fileSuffix].AbuseReport), nil
}

// whole returns a report with its text, or nil if the directory does not have it.
func (s *store) whole(dir *filestore.Dir, id string) (*record.WholeReport, error) {
	if known, err := s.get(dir, id); known == nil { // so only ids that this package has made become names of files
		return nil, err
	}
	r := &record.WholeReport{}
	return r, dir.ReadJSON(id+fileSuffix, r)
}

// list returns the reports that pass a test, in no particular order. The test gets a copy, which it may change.
func (s *store) list(dir *filestore.Dir, wanted func(*record.AbuseReport) bool) (all []record.AbuseReport, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	i, err := s.index(dir)
	if err != nil {
		return nil, err
	}
	for _, e := range i.entries {
		if r := e.AbuseReport; wanted(&r) {
			all = append(all, r)
		}
	}
	return all, nil
}
