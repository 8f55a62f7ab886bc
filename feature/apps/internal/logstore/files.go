package logstore

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/internal/node/filestore"
)

// The folder of an app has a current file for each place, PLACE.log, and full ones, PLACE.NUMBER.log.old, with the number of their last
// line. A full file without a number, PLACE.log.old, is the oldest.
const (
	maxLogFile   = 1 << 20  // the size at which a file is full
	keepLogBytes = 10 << 20 // of an app
)

// logFile is a file with lines of one place.
type logFile struct {
	filestore.File
	place string
	order uint64 // among the files of the place: higher if the file is newer
}

const orderOfCurrent = math.MaxUint64

func currentLog(place string) string { return place + ".log" }

// logFiles returns the files in the folder of an app. Those of one place are sorted from old to new.
func logFiles(dir *filestore.Dir) []logFile {
	all, _ := dir.List() // what can't be read has no lines
	return sortLogs(all)
}

func sortLogs(all []filestore.File) (files []logFile) {
	for _, f := range all {
		place, suffix, _ := strings.Cut(f.Name, ".")
		file := logFile{File: f, place: place}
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
func appendLog(dir *filestore.Dir, place string, last uint64, text []byte) error {
	name := currentLog(place)
	full := slices.ContainsFunc(logFiles(dir), func(f logFile) bool { return f.Name == name && f.Size+int64(len(text)) > maxLogFile })
	if full {
		if err := dir.Rename(name, fmt.Sprintf("%s.%d.log.old", place, last)); err != nil {
			return err
		}
	}
	if err := dir.Append(name, text); err != nil {
		return err
	}
	return dir.Trim()
}

// expendableLogs returns the oldest files first. The last two files of each place stay, so that a host that sends many lines can't push
// out those of the others.
func expendableLogs(all []filestore.File) (old []filestore.File) {
	files := sortLogs(all)
	for i, file := range files {
		if i+2 < len(files) && files[i+2].place == file.place {
			old = append(old, file.File)
		}
	}
	slices.SortStableFunc(old, func(a, b filestore.File) int { return cmp.Compare(a.Version, b.Version) })
	return old
}

// storedLine is a line in a file. To save room, only the first line of each write has the host. A write never spans two files.
type storedLine struct {
	hostapi.Line
	Host string `json:"host,omitempty"`
}

// readLines returns what a file has. A line that was cut off by a full disk or a crash is left out.
func readLines(dir *filestore.Dir, name string) (lines []storedLine) {
	data, _ := dir.Read(name) // what can't be read has no lines
	host := ""
	for text := range bytes.Lines(data) {
		line := storedLine{Host: host}
		if json.Unmarshal(text, &line) == nil {
			lines, host = append(lines, line), line.Host
		}
	}
	return lines
}
