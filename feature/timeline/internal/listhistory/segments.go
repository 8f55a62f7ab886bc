package listhistory

import (
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// Retention is how far back a node keeps the history, unless maxBytes ends it sooner.
	Retention = 7 * 24 * time.Hour
	maxBytes  = 256 << 20
	// With less than spareBytes free, nothing is written, so that the rest of the disk is left to the raft log.
	spareBytes = 256 << 20

	// A new segment begins when the changes in the last one are this old, or this many times as large as the content.
	segmentAge       = 48 * time.Hour
	segmentGrowth    = 3
	leastChangeBytes = 1 << 20

	segmentPrefix = "list-"
)

// segment is a file with a part of one list's history. It can be read without the others.
type segment struct {
	file  string
	size  int64
	first uint64    // the number of its first record
	begin time.Time // the state's time when it was created, rounded up to a second
}

func segmentName(list string, h *header) string {
	return fmt.Sprintf("%s%s,%016x,%d", segmentPrefix, url.QueryEscape(list), h.Number, h.Seen.Time.Unix()+1)
}

// segments returns the segments of each list, the oldest first.
func (j *Journal) segments() (map[string][]segment, error) {
	files, err := j.dir.List()
	byList := map[string][]segment{}
	for _, f := range files {
		name, isSegment := strings.CutPrefix(f.Name, segmentPrefix)
		parts := strings.Split(name, ",")
		if !isSegment || len(parts) != 3 {
			continue
		}
		list, badList := url.QueryUnescape(parts[0])
		first, badNumber := strconv.ParseUint(parts[1], 16, 64)
		begin, badTime := strconv.ParseInt(parts[2], 10, 64)
		if errors.Join(badList, badNumber, badTime) == nil {
			byList[list] = append(byList[list], segment{f.Name, f.Size, first, time.Unix(begin, 0)})
		}
	}
	return byList, err
}

// prune deletes the segments that are older than the retention. Above the limit of bytes, it shortens the history of the list that takes
// the most, so that a restless feed does not displace the others.
func (j *Journal) prune(now time.Time) error {
	byList, err := j.segments()
	if err != nil {
		return err
	}
	sizes, total := map[string]int64{}, int64(0)
	dropOldest := func(list string) {
		s, t := byList[list][0], j.tails[list]
		byList[list], sizes[list], total = byList[list][1:], sizes[list]-s.size, total-s.size
		err = errors.Join(err, j.dir.Remove(s.file))
		if t != nil && t.file == s.file {
			t.file = ""
		}
	}
	for list, segments := range byList {
		for _, s := range segments {
			sizes[list], total = sizes[list]+s.size, total+s.size
		}
		t := j.tails[list]
		if t != nil && t.current && t.Hash == "" && now.Sub(t.Since) > Retention { // the list was deleted
			delete(j.tails, list)
			for range segments {
				dropOldest(list)
			}
		}
		for len(byList[list]) > 1 && now.Sub(byList[list][1].begin) > Retention {
			dropOldest(list)
		}
	}
	for total > j.maxBytes {
		dropOldest(slices.MaxFunc(slices.Sorted(maps.Keys(sizes)), func(a, b string) int { return int(sizes[a] - sizes[b]) }))
	}
	return err
}

// freeBytes returns the free space of the disk with a directory. known is false if the file system does not tell.
func freeBytes(dir string) (free int64, known bool) {
	var disk unix.Statfs_t
	err := unix.Statfs(dir, &disk)
	return int64(disk.Bavail) * disk.Bsize, err == nil && disk.Blocks > 0
}
