package filestore

import (
	"errors"
	"time"
)

// ErrFull is the error for a file for which the limits leave no room.
var ErrFull = errors.New("the limit of bytes is reached")

// Limits say how much a Dir may have. The zero value has no limit.
type Limits struct {
	Bytes int64
	Unit  int64 // sizes are rounded up to it, as by the blocks of a disk
	// Expendable returns those of the files that may be deleted to make room, in the order in which they go. It gets them sorted by name, and
	// must not call the Dir. nil: none may.
	Expendable func([]File) []File
	Slack      int64 // how many more bytes are freed, so that the next files fit too
}

func roundUp(size, unit int64) int64 {
	unit = max(unit, 1)
	return (size + unit - 1) / unit * unit
}

// Trim deletes expendable files while the directory is above its limit.
func (d *Dir) Trim() error {
	d.writing.Lock()
	defer d.writing.Unlock()
	if err := d.makeRoom(0); !errors.Is(err, ErrFull) {
		return err
	}
	return nil
}

// makeRoom deletes expendable files until a new one fits. The caller holds writing.
func (d *Dir) makeRoom(size int64) error {
	fits := func(slack int64) bool { return d.summary().bytes+roundUp(size, d.limits.Unit)+slack <= d.limits.Bytes }
	if d.limits.Bytes == 0 || fits(0) {
		return nil
	}
	if d.limits.Expendable == nil || size > d.limits.Bytes {
		return ErrFull
	}
	all, err := d.List()
	if err != nil {
		return err
	}
	for _, f := range d.limits.Expendable(all) {
		if err := d.remove(f); err != nil || fits(d.limits.Slack) {
			return err
		}
	}
	if !fits(0) {
		return ErrFull
	}
	return nil
}

// Expire deletes the files that were last written before a time.
func (d *Dir) Expire(before time.Time) error {
	d.writing.Lock()
	defer d.writing.Unlock()
	all, err := d.List()
	for _, f := range all {
		if f.Time().Before(before) {
			err = errors.Join(err, d.remove(f))
		}
	}
	return err
}
