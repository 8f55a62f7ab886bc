package state

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/fsm"
)

const (
	// MaxFileBytes limits the size of all files of an app together.
	MaxFileBytes = 64 << 10
	maxFiles     = 16
	maxFilePath  = 200      // bytes
	partBytes    = 11 << 10 // in base64, a part must fit into fsm.MaxObjectBytes
)

// File is a read-only file in an app's containers. Its content is encrypted with a random key, which is sealed with the app's variables.
// The content never changes, so all versions and replicas that have the file share its parts.
type File struct {
	ID    string `json:"id"`
	Path  string `json:"path"`
	Size  int    `json:"size"`  // bytes of the plain content
	Parts int    `json:"parts"` // how many objects of FileParts have the encrypted content
}

// FilePart is a piece of the encrypted content of a File.
type FilePart struct {
	Data []byte `json:"data"`
}

// PartIDs returns the ids of the file's parts, in the order of its content.
func (f File) PartIDs() (ids []string) {
	for i := range f.Parts {
		ids = append(ids, fmt.Sprintf("%s.%d", f.ID, i))
	}
	return ids
}

// fileKeyPrefix marks the entries of a sealed environment that are keys of files. No variable's name can start with it.
const fileKeyPrefix = "/"

func (f File) keyName() string { return fileKeyPrefix + f.ID }

// FilePaths returns the paths of the app's files, sorted.
func (a *App) FilePaths() (paths []string) {
	for _, f := range a.Files {
		paths = append(paths, f.Path)
	}
	return paths
}

// UnsetFile removes the file at a path, and reports whether the app had one there.
func (a *App) UnsetFile(name string) bool {
	i := slices.IndexFunc(a.Files, func(f File) bool { return f.Path == name })
	if i < 0 {
		return false
	}
	a.Unset = append(slices.Clip(a.Unset), a.Files[i].keyName())
	a.Files = slices.Concat(a.Files[:i], a.Files[i+1:]) // the decoded app shares its slices with other readers
	return true
}

// SetFile adds or replaces a file. The caller must commit App.NewParts together with the app.
func (a *App) SetFile(name string, content []byte) error {
	encrypted, key, err := hostapi.EncryptFile(content)
	if err != nil {
		return err
	}
	parts := slices.Collect(slices.Chunk(encrypted, partBytes))
	f := File{ID: NewID("f"), Path: name, Size: len(content), Parts: len(parts)}
	for i, id := range f.PartIDs() {
		a.NewParts = append(a.NewParts, FileParts.Put(id, FilePart{Data: parts[i]}, nil))
	}
	a.UnsetFile(name)
	a.Files = append(slices.Clip(a.Files), f)
	slices.SortFunc(a.Files, func(x, y File) int { return strings.Compare(x.Path, y.Path) })
	if a.FileKeys == nil {
		a.FileKeys = map[string]string{}
	}
	a.FileKeys[f.keyName()] = key
	return nil
}

// keepUnchangedFiles undoes the replacement of a file by one with the same content, so that a repeated command does not restart the app.
// keys has the keys of the previous files. The new parts are then unused, and the leader deletes them.
func (a *App) keepUnchangedFiles(previous []File, keys map[string]string) {
	for _, old := range previous {
		for i, f := range a.Files {
			if key, isNew := a.FileKeys[f.keyName()]; isNew && f.Path == old.Path && hostapi.SameContent(key, keys[old.keyName()]) {
				a.Files[i] = old
			}
		}
	}
}

// FilesFault validates the files of an app, given as sizes by path. It returns the reason for a refusal, or "" if they are valid.
func FilesFault(sizes map[string]int) string {
	if len(sizes) > maxFiles {
		return fmt.Sprintf("would give the app %d files; at most %d are allowed", len(sizes), maxFiles)
	}
	total := 0
	for _, name := range slices.Sorted(maps.Keys(sizes)) {
		if why := filePathFault(name); why != "" {
			return fmt.Sprintf("has the path %.80q, which %s", name, why)
		}
		for other := range sizes {
			if strings.HasPrefix(other, name+"/") {
				return fmt.Sprintf("has %q both as a file and as the folder of another file", name)
			}
		}
		total += sizes[name]
	}
	if total > MaxFileBytes {
		return fmt.Sprintf("would give the app %d bytes of files; all of them together may have %d KiB", total, MaxFileBytes>>10)
	}
	return ""
}

func filePathFault(name string) string {
	top, _, _ := strings.Cut(strings.TrimPrefix(name, "/"), "/")
	switch {
	case !path.IsAbs(name), path.Clean(name) != name, name == "/", name == "/etc":
		return `is not the full path of a file in the container, such as "/etc/shop.conf"`
	case len(name) > maxFilePath:
		return fmt.Sprintf("is longer than %d bytes", maxFilePath)
	case strings.ContainsFunc(name, unicode.IsControl), strings.ContainsRune(name, utf8.RuneError):
		return "has a control character, or is not UTF-8"
	case slices.Contains([]string{"proc", "sys", "dev"}, top):
		return "is in a folder of the kernel"
	case slices.Contains([]string{"/etc/hosts", "/etc/hostname", "/etc/resolv.conf"}, name):
		return "is written by Palisade"
	}
	return ""
}

// AssignedFiles returns the files of a place for its host. If a part is missing, the host fails to decrypt the file, and says so.
func (c *Catalog) AssignedFiles(p *Placement) (files []hostapi.ConfigFile) {
	for _, f := range p.Files {
		assigned := hostapi.ConfigFile{ID: f.keyName(), Path: f.Path}
		for _, id := range f.PartIDs() {
			assigned.Content = append(assigned.Content, c.FileParts[id]...)
		}
		files = append(files, assigned)
	}
	return files
}

func (c *Catalog) readFileParts(v *fsm.View) {
	c.FileParts = map[string][]byte{}
	for o, part := range FileParts.All(v) {
		c.FileParts[o.ID] = part.Data
	}
}
