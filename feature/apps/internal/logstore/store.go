// Package logstore keeps the output of apps on a node's disk.
package logstore

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/filestore"
)

const (
	keepLogs = 7 * 24 * time.Hour // after the last line
)

// Line is a line of an app's output on this node.
type Line struct {
	Place string `json:"place"`
	Host  string `json:"host,omitempty"` // its name when the line came; empty in the files of release 0.11.0
	hostapi.Line
}

// compare orders the lines of all places of an app.
func (l Line) compare(other Line) int {
	return cmp.Or(l.Time.Compare(other.Time), cmp.Compare(l.Place, other.Place), cmp.Compare(l.Number, other.Number))
}

// Cursor returns the position of the line in the order of compare, as a text for callers of the API.
func (l Line) Cursor() string { return fmt.Sprintf("%d.%d.%s", l.Time.UnixNano(), l.Number, l.Place) }

// ParseCursor returns a line without text at the position of a cursor, or nil if the cursor is not valid.
func ParseCursor(cursor string) *Line {
	parts := strings.SplitN(cursor, ".", 3)
	if len(parts) < 3 {
		return nil
	}
	nanoseconds, timeErr := strconv.ParseInt(parts[0], 10, 64)
	number, numberErr := strconv.ParseUint(parts[1], 10, 64)
	if timeErr != nil || numberErr != nil {
		return nil
	}
	return &Line{Place: parts[2], Line: hostapi.Line{Number: number, Time: time.Unix(0, nanoseconds)}}
}

// Query selects the newest lines of an app.
type Query struct {
	App    string
	Since  time.Time
	Limit  int
	Place  string // "": all
	Prefix string // of the ids of the places, see App.Tenure
	Before *Line  // only lines before this one; nil: all
}

// Matches reports whether a line is within Prefix, Since and Before.
func (q Query) Matches(l Line) bool {
	return strings.HasPrefix(l.Place, q.Prefix) && !l.Time.Before(q.Since) && (q.Before == nil || l.compare(*q.Before) < 0)
}

// AskLines asks a node for the newest lines of an app that hosts have sent to it.
const AskLines fsm.Question[Query, []Line] = "app_lines"

// Store keeps what apps write, on the disk of the node that their hosts report to. So the lines outlive the hosts.
type Store struct {
	dir  string
	lock sync.Mutex
	last map[string]hostapi.Line // the last line by place, as far as this node has read or written it
}

// New returns a store with a folder for each app below dir.
func New(dir string) *Store { return &Store{dir: dir, last: map[string]hostapi.Line{}} }

// of returns the folder of an app, as it is now. The caller holds the lock.
func (l *Store) of(app string) *filestore.Dir {
	return filestore.NewDir(filepath.Join(l.dir, app), filestore.Limits{Bytes: keepLogBytes + maxLogFile, Expendable: expendableLogs})
}

// Add stores the lines of a place that this node does not have yet. host is the name of the place's host.
func (l *Store) Add(app, place, host string, lines []hostapi.Line, now time.Time) error {
	if len(lines) == 0 {
		return nil
	}
	l.lock.Lock()
	defer l.lock.Unlock()
	dir := l.of(app)
	if _, read := l.last[place]; !read {
		for _, known := range readLines(dir, currentLog(place)) {
			l.last[place] = known.Line
		}
	}
	var text bytes.Buffer
	encode := json.NewEncoder(&text)
	last := l.last[place]
	for _, line := range lines {
		if line.Number <= last.Number {
			continue
		}
		if line.Time.After(now) || now.Sub(line.Time) > keepLogs { // the host's clock is wrong
			line.Time = now
		}
		if line.Time.Before(last.Time) { // its clock was set back; answer relies on newer files having newer lines
			line.Time = last.Time
		}
		last = line
		if err := encode.Encode(storedLine{Line: line, Host: host}); err != nil {
			return err
		}
		host = ""
	}
	if text.Len() == 0 {
		return nil
	}
	if err := appendLog(dir, place, l.last[place].Number, text.Bytes()); err != nil {
		return err
	}
	l.last[place] = last
	return nil
}

// Answer answers AskLines. It returns nil if the app's name is not valid.
func (l *Store) Answer(_ context.Context, q Query) *[]Line {
	if !state.AppName.MatchString(q.App) { // it becomes a path
		return nil
	}
	l.lock.Lock()
	defer l.lock.Unlock()
	all := []Line{}
	found := map[string]int{} // by place
	dir := l.of(q.App)
	for _, file := range slices.Backward(logFiles(dir)) {
		if q.Place != "" && q.Place != file.place || found[file.place] >= q.Limit {
			continue
		}
		for _, entry := range readLines(dir, file.Name) {
			if candidate := (Line{Place: file.place, Host: entry.Host, Line: entry.Line}); q.Matches(candidate) {
				all = append(all, candidate)
				found[file.place]++
			}
		}
	}
	all = Newest(all, q.Limit)
	return &all
}

// Newest sorts lines and returns the last ones. Lines that several nodes have are returned once.
func Newest(all []Line, limit int) []Line {
	slices.SortFunc(all, Line.compare)
	all = slices.CompactFunc(all, func(a, b Line) bool { return a.Place == b.Place && a.Number == b.Number })
	return all[max(0, len(all)-limit):]
}

// Clean deletes the files of places that have written nothing for long.
func (l *Store) Clean(now time.Time) error {
	l.lock.Lock()
	defer l.lock.Unlock()
	before := now.Add(-keepLogs)
	maps.DeleteFunc(l.last, func(_ string, last hostapi.Line) bool { return last.Time.Before(before) }) // add reads it again if need be
	apps, err := os.ReadDir(l.dir)
	if errors.Is(err, fs.ErrNotExist) { // no app has written anything here
		return nil
	}
	for _, app := range apps {
		err = errors.Join(err, l.of(app.Name()).Expire(before))
	}
	return err
}

// KeepOnly deletes the files of an app's places unless their ids have this prefix.
func (l *Store) KeepOnly(app, prefix string) (failed error) {
	l.lock.Lock()
	defer l.lock.Unlock()
	dir := l.of(app)
	for _, file := range logFiles(dir) {
		if !strings.HasPrefix(file.place, prefix) {
			failed = errors.Join(failed, dir.Remove(file.Name))
			delete(l.last, file.place)
		}
	}
	return failed
}
