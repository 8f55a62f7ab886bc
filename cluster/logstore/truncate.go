package logstore

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"
)

// DeleteRange deletes entries. If these are the last ones, as when a leader was cut off, the WAL seals their file and begins a new one. The
// sealed file would keep all of segmentBytes until the log is compacted, which can take months in a quiet fleet.
func (e *logFiles) DeleteRange(first, last uint64) error {
	end, err := e.LastIndex()
	if err != nil {
		return err
	}
	if err := e.WAL.DeleteRange(first, last); err != nil {
		return err
	}
	if first <= end && end <= last {
		_ = e.shrinkFileBefore(first) // it only saves space, and not every file system can do it
	}
	return nil
}

// shrinkFileBefore frees unused disk space in the file that holds the entry before index. It punches a hole into the zeros at the end
// of that file, so readers see no change.
func (e *logFiles) shrinkFileBefore(index uint64) error {
	names, err := fs.Glob(os.DirFS(e.dir), "*.wal") // sorted; each begins with its first index
	next, _ := slices.BinarySearch(names, fmt.Sprintf("%020d", index))
	if err != nil || next == 0 {
		return err
	}
	path := filepath.Join(e.dir, names[next-1])
	content, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer file.Close()
	const margin = 128 << 10 // so that no block with entries is written again
	from := len(bytes.TrimRight(content, "\x00")) + margin
	if from >= len(content) {
		return nil
	}
	return unix.Fallocate(int(file.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, int64(from), int64(len(content)-from))
}
