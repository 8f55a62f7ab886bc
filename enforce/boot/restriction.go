package boot

import (
	"bytes"
	"errors"
)

const restrictionKind = "restriction-"

// ReadRestriction returns the newest intact content that WriteRestriction has saved under a name. damaged is not nil if a newer file could
// not be read. The error is ErrNone, a *DamagedError, or that of the disk.
func ReadRestriction(dir, name string) (content []byte, damaged, err error) {
	return readDocument(dir, restrictionKind+name)
}

func readDocument(dir, kind string) (content []byte, damaged, err error) {
	_, damaged, err = newest(dir, kind, func(file []byte) error {
		payload, _, err := cutFrame(file)
		var ours bool
		if content, ours = bytes.CutPrefix(payload, []byte(magic)); !ours {
			return errors.Join(errMagic, err)
		}
		return nil
	})
	return content, damaged, err
}

// WriteRestriction saves what a feature enforces. When it returns nil, the file is on disk.
func WriteRestriction(dir, name string, content []byte) error {
	return writeDocument(dir, restrictionKind+name, content)
}

func writeDocument(dir, kind string, content []byte) error {
	f, err := create(dir, kind, framed(append([]byte(magic), content...)))
	if err != nil {
		return err
	}
	return f.Close()
}
