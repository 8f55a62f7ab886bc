package apps

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/palisade/palisade/feature/apps/hostapi"
)

// The folder of an app has a current file for each place, PLACE.log, and full ones, PLACE.NUMBER.log.old, with the number of their last
// line. Earlier versions have kept one full file, PLACE.log.old.
const (
	maxLogFile   = 1 << 20  // the size at which a file is full
	keepLogBytes = 10 << 20 // of an app
)

// logFile is a file with lines of one place.
type logFile struct {
	path, place string
	order       uint64 // among the files of the place: higher if the file is newer
	size        int64
	modified    time.Time
}

const orderOfCurrent = math.MaxUint64

func currentLog(dir, place string) string { return filepath.Join(dir, place+".log") }

// logFiles returns the files in the folder of an app. Those of one place are sorted from old to new.
func logFiles(dir string) (files []logFile) {
	entries, _ := os.ReadDir(dir) // an app that has written nothing has no folder
	for _, entry := range entries {
		info, err := entry.Info()
		if err != nil {
			continue
		}
		place, suffix, _ := strings.Cut(entry.Name(), ".")
		file := logFile{path: filepath.Join(dir, entry.Name()), place: place, size: info.Size(), modified: info.ModTime()}
		if suffix == "log" {
			file.order = orderOfCurrent
		} else if number, err := strconv.ParseUint(strings.TrimSuffix(suffix, ".log.old"), 10, 64); err == nil {
			file.order = number
		}
		files = append(files, file)
	}
	slices.SortFunc(files, func(a, b logFile) int { return cmp.Or(cmp.Compare(a.place, b.place), cmp.Compare(a.order, b.order)) })
	return files
}

// appendLog adds encoded lines to the current file of a place, whose last line has the number last. It begins a new file if they don't fit.
func appendLog(dir, place string, last uint64, text []byte) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	name := currentLog(dir, place)
	info, err := os.Stat(name)
	full := err == nil && info.Size()+int64(len(text)) > maxLogFile
	if full {
		if err := os.Rename(name, filepath.Join(dir, fmt.Sprintf("%s.%d.log.old", place, last))); err != nil {
			return err
		}
	}
	f, err := os.OpenFile(name, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(text)
	if err = errors.Join(err, f.Close()); err != nil || !full {
		return err
	}
	return trimLogs(dir)
}

// trimLogs deletes the oldest files of an app, as long as keepLogBytes remain. The last two files of each place stay in any case, so that a
// host that sends many lines can't push out those of the others.
func trimLogs(dir string) error {
	files := logFiles(dir)
	var total int64
	var spare []logFile
	for i, file := range files {
		total += file.size
		if i+2 < len(files) && files[i+2].place == file.place {
			spare = append(spare, file)
		}
	}
	slices.SortStableFunc(spare, func(a, b logFile) int { return a.modified.Compare(b.modified) })
	for _, file := range spare {
		if total -= file.size; total < keepLogBytes {
			break
		}
		if err := os.Remove(file.path); err != nil {
			return err
		}
	}
	return nil
}

// readLines returns what a file has. A line that was cut off by a full disk or a crash is left out.
func readLines(name string) (lines []hostapi.Line) {
	f, err := os.Open(name)
	if err != nil {
		return nil
	}
	defer f.Close()
	s := bufio.NewScanner(f)
	s.Buffer(nil, 1<<20)
	for s.Scan() {
		var line hostapi.Line
		if json.Unmarshal(s.Bytes(), &line) == nil {
			lines = append(lines, line)
		}
	}
	return lines
}
