package backup

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"filippo.io/age"

	"github.com/palisade/palisade/internal/util/files"
)

// keyName matches the names that AddRecipient gives to key files. Its group is the fleet.
var keyName = regexp.MustCompile(`^(.+)-\d+\.key$`)

// Leftovers describes the keys in a Home, which reveal the fleets' secrets together with the backups.
type Leftovers struct {
	// Needed says why some backup may be readable only with these keys. It is "" if an admin's key opens each one.
	Needed string
	// Fleets are those that the keys belong to. The node may have been in others before its last one.
	Fleets []string

	home Home
	keys []string // paths
}

// Leftovers examines the node's keys for all fleets. It returns nil if there are none.
func (h Home) Leftovers() (*Leftovers, error) {
	paths, err := regularFiles(h.KeyDir, "", keyExtension)
	if err != nil {
		return nil, err
	}
	l := &Leftovers{home: h}
	for _, path := range paths {
		if match := keyName.FindStringSubmatch(filepath.Base(path)); match != nil {
			l.keys, l.Fleets = append(l.keys, path), append(l.Fleets, match[1])
		}
	}
	if len(l.keys) == 0 {
		return nil, nil
	}
	l.Fleets = slices.Compact(l.Fleets)
	for _, fleet := range l.Fleets {
		if err := h.checkAdminOpensAll(fleet); err != nil {
			l.Needed = err.Error()
			break
		}
	}
	return l, nil
}

// checkAdminOpensAll returns nil if each file that the node's keys for a fleet open has another recipient too. It looks at all names,
// because admins rename the backups that they want to keep.
func (h Home) checkAdminOpensAll(fleet string) error {
	paths, err := regularFiles(h.KeyDir, fleet+"-", keyExtension)
	key, damaged := readKeys(paths)
	if err := errors.Join(err, damaged); err != nil {
		return err
	}
	var newest time.Time
	err = fs.WalkDir(os.DirFS(h.Folder), ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() || strings.HasPrefix(e.Name(), ".") { // those with a dot are unfinished
			return err
		}
		path := filepath.Join(h.Folder, name)
		own, others, err := key.countRecipients(path)
		if err != nil || own == 0 {
			return err
		}
		if others == 0 {
			return fmt.Errorf("no admin's key opens %s", path)
		}
		info, err := e.Info()
		if err == nil && info.ModTime().After(newest) {
			newest = info.ModTime()
		}
		return err
	})
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if last, _ := h.LastUse(fleet); newest.Before(last) { // the schedule may name another folder, or a share may not be mounted
		return fmt.Errorf("the latest backup is not in %s, so it is not known whether an admin's key opens it", h.Folder)
	}
	return nil
}

// headerReader is an age identity that opens nothing, and keeps the header of a file. That has one stanza for each recipient.
type headerReader struct{ stanzas []*age.Stanza }

// Unwrap implements age.Identity.
func (r *headerReader) Unwrap(stanzas []*age.Stanza) ([]byte, error) {
	r.stanzas = stanzas
	return nil, age.ErrIncorrectIdentity
}

// countRecipients returns how many recipients of a file belong to the key, and how many do not. A file that is not encrypted has none.
func (k Key) countRecipients(path string) (own, others int, _ error) {
	f, err := os.Open(path)
	if err != nil {
		return 0, 0, err
	}
	defer f.Close()
	var header headerReader
	_, _ = age.Decrypt(f, &header) // always fails
	for _, stanza := range header.stanzas {
		opens := func(id age.Identity) bool { _, err := id.Unwrap([]*age.Stanza{stanza}); return err == nil }
		if slices.ContainsFunc(k.list, opens) {
			own++
		}
	}
	return own, len(header.stanzas) - own, nil
}

// DeleteKeys deletes the keys, and leaves the backups.
func (l *Leftovers) DeleteKeys() (failed error) {
	for _, path := range l.keys {
		failed = errors.Join(failed, remove(path))
	}
	return errors.Join(failed, files.SyncDir(l.home.KeyDir))
}

// DeleteAll deletes the keys and the backups of all Fleets, as Home.Wipe does.
func (l *Leftovers) DeleteAll() (failed error) {
	for _, fleet := range l.Fleets {
		failed = errors.Join(failed, l.home.Wipe(fleet))
	}
	return failed
}
