package filestore

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/palisade/palisade/internal/util/files"
)

// recordsDir has a record for each file of a durable Dir: an empty file named NAME@VERSION@SUM@LOST. A name can't be half written, and
// damage to one record affects no other.
const recordsDir = ".checksums"

func checksum(data []byte) string {
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:])
}

// matches reports whether data is the content of this version. Without a checksum, only the syntax can be checked.
func (f File) matches(data []byte) bool {
	if f.Sum == "" {
		return json.Valid(data)
	}
	return f.Sum == checksum(data)
}

func (d *Dir) recordPath(f File) string {
	return filepath.Join(d.path, recordsDir, recordName(f.versioned(), f.Sum, f.Lost))
}

func recordName(versioned, sum string, lost int64) string {
	return fmt.Sprintf("%s@%s@%d", versioned, sum, lost)
}

// addRecord records a version, if it has a checksum. It does not wait for the disk.
func (d *Dir) addRecord(f File) error {
	if f.Sum == "" {
		return nil
	}
	if err := os.MkdirAll(filepath.Join(d.path, recordsDir), 0o700); err != nil {
		return err
	}
	return os.WriteFile(d.recordPath(f), nil, 0o600)
}

func (d *Dir) removeRecord(f File) error {
	if f.Sum == "" {
		return nil
	}
	return removeFile(d.recordPath(f))
}

func (d *Dir) syncRecords() error { return files.SyncDir(filepath.Join(d.path, recordsDir)) }

// readRecords returns the recorded versions by name. A file has more than one after a crash in a write.
func (d *Dir) readRecords() (map[string][]File, error) {
	entries, err := os.ReadDir(filepath.Join(d.path, recordsDir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	records := map[string][]File{}
	for _, e := range entries {
		fields := strings.Split(e.Name(), "@")
		if len(fields) != 4 || !validName(fields[0]) {
			continue
		}
		version, versionErr := strconv.ParseInt(fields[1], 10, 64)
		lost, lostErr := strconv.ParseInt(fields[3], 10, 64)
		if versionErr == nil && lostErr == nil {
			records[fields[0]] = append(records[fields[0]], File{Name: fields[0], Version: version, Sum: fields[2], Lost: lost})
		}
	}
	return records, nil
}
