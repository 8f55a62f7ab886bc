// Package boot stores on disk what a node's kernel enforces, so that the same rules are in force after a reboot before any packet can pass,
// without daemon, fleet or quorum. It reads and writes files, and does not access the kernel.
//
// Blocks are in `blocks.N`: the complete content at one time, followed by a frame for each change. Lists are in `lists.N`, complete. N
// grows with each new file. The previous file is kept in case the newest is damaged. See DESIGN.md.
package boot

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/palisade/palisade/internal/util/files"
)

// ErrNone is returned if nothing was ever saved.
var ErrNone = errors.New("no ruleset was saved yet")

// DamagedError lists files that could not be read, newest first.
type DamagedError struct {
	Files  []string
	Causes []error
}

func (e *DamagedError) Error() string {
	text := make([]string, len(e.Files))
	for i, f := range e.Files {
		text[i] = fmt.Sprintf("%s: %v", f, e.Causes[i])
	}
	return strings.Join(text, "; ")
}

func (e *DamagedError) Unwrap() []error { return e.Causes }

const (
	magic     = "palisade boot 1\n"
	frameHead = 8 // length and checksum
	// mostBytes is the size of the largest file that is read. Two million IPv6 prefixes take 40 MB.
	mostBytes = 1 << 30
)

// framed returns a payload behind its length and checksum.
func framed(payload []byte) []byte {
	b := binary.LittleEndian.AppendUint32(nil, uint32(len(payload)))
	b = binary.LittleEndian.AppendUint32(b, crc32.Checksum(payload, crc32.MakeTable(crc32.Castagnoli)))
	return append(b, payload...)
}

var (
	errEnd     = errors.New("the end")
	errTorn    = errors.New("it ends in the middle")
	errSum     = errors.New("its checksum is wrong")
	errMagic   = errors.New("it is not a file of Palisade, or a newer version wrote it")
	errTooLong = fmt.Errorf("it has more than %d bytes", mostBytes)
)

// cutFrame returns the payload of the first frame, and the frames after it. The error is errEnd if nothing is left.
func cutFrame(b []byte) (payload, rest []byte, err error) {
	if len(b) == 0 {
		return nil, nil, errEnd
	}
	if len(b) < frameHead {
		return nil, nil, errTorn
	}
	n := binary.LittleEndian.Uint32(b)
	sum := binary.LittleEndian.Uint32(b[4:])
	if b = b[frameHead:]; uint64(n) > uint64(len(b)) {
		return nil, nil, errTorn
	}
	if payload, rest = b[:n], b[n:]; crc32.Checksum(payload, crc32.MakeTable(crc32.Castagnoli)) != sum {
		return nil, nil, errSum
	}
	return payload, rest, nil
}

// generations returns the numbers of the files of a kind, newest first; none if the directory does not exist.
func generations(dir, kind string) ([]uint64, error) {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	var list []uint64
	for _, e := range entries {
		number, ours := strings.CutPrefix(e.Name(), kind+".")
		if n, err := strconv.ParseUint(number, 10, 64); ours && err == nil && strconv.FormatUint(n, 10) == number {
			list = append(list, n)
		}
	}
	slices.Sort(list)
	slices.Reverse(list)
	return list, nil
}

func nameOf(dir, kind string, generation uint64) string {
	return filepath.Join(dir, fmt.Sprintf("%s.%d", kind, generation))
}

// newest calls read with the content of the newest file of a kind. If that file is damaged, it goes on with the previous one. The error is
// ErrNone if there is no file, and a *DamagedError if none could be read. Otherwise damaged lists the newer files that could not be read;
// it is nil if there are none.
func newest(dir, kind string, read func(content []byte) error) (file string, damaged, err error) {
	numbers, err := generations(dir, kind)
	if err != nil {
		return "", nil, err
	}
	if len(numbers) == 0 {
		return "", nil, ErrNone
	}
	var bad DamagedError
	for _, n := range numbers {
		file := nameOf(dir, kind, n)
		content, err := readFile(file)
		if err == nil {
			err = read(content)
		}
		if err == nil {
			return file, damaged, nil
		}
		bad.Files, bad.Causes = append(bad.Files, file), append(bad.Causes, err)
		damaged = &bad
	}
	return "", nil, damaged
}

func readFile(name string) ([]byte, error) {
	info, err := os.Stat(name)
	if err != nil {
		return nil, err
	}
	if info.Size() > mostBytes {
		return nil, errTooLong
	}
	return os.ReadFile(name)
}

// create writes the next file of a kind, which appears complete or not at all, and removes all older files but the previous one. It returns
// the new file, open at its end.
func create(dir, kind string, content []byte) (_ *os.File, err error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	numbers, err := generations(dir, kind)
	if err != nil {
		return nil, err
	}
	next := uint64(1)
	if len(numbers) > 0 {
		next = numbers[0] + 1
	}
	draft := filepath.Join(dir, kind+".new")
	f, err := os.OpenFile(draft, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			_ = f.Close()
			_ = os.Remove(draft)
		}
	}()
	if _, err := files.InParts(f, f.Sync).Write(content); err != nil {
		return nil, err
	}
	if err := f.Sync(); err != nil {
		return nil, err
	}
	if err := os.Rename(draft, nameOf(dir, kind, next)); err != nil {
		return nil, err
	}
	if err := files.SyncDir(dir); err != nil {
		return nil, err
	}
	for _, n := range numbers[min(1, len(numbers)):] {
		if err := os.Remove(nameOf(dir, kind, n)); err != nil {
			return nil, err
		}
	}
	return f, nil
}
