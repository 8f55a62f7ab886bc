package report

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/internal/node/filestore"
)

// original is what was handed in, byte for byte. Of a notice of child abuse, it is only the subject and the text.
type original struct {
	Data       []byte `json:"data"`
	AdminsOnly bool   `json:"admins_only,omitempty"`
}

// noticeText returns all that is kept of a notice of child abuse.
func noticeText(subject, text string) *original {
	return &original{Data: []byte(strings.TrimSpace(subject+"\n\n"+text) + "\n"), AdminsOnly: true}
}

// originals keeps the originals of reports. They have a store of their own, so that large mails push out no report.
type originals struct {
	files   *filestore.Store
	reports *store

	mu      sync.Mutex
	evictor evictor
}

func newOriginals(n *feature.Node, reports *store) *originals {
	o, limit := &originals{reports: reports}, reports.limit
	limits := filestore.Limits{Bytes: limit, Unit: diskBlock, Slack: limit / 20, Expendable: o.expendable}
	o.files = n.Store(filestore.Spec{Name: "report-originals", Limits: limits})
	return o
}

// expendable implements filestore.Limits.Expendable. It is called while mu is held.
func (o *originals) expendable(all []filestore.File) []filestore.File {
	return o.evictor.order(all, o.reports.importanceOfOriginals())
}

// sizes returns the space that each of this node's originals takes, by its id.
func (o *originals) sizes() (map[string]int64, error) {
	own, err := o.files.Own()
	if err != nil {
		return nil, err
	}
	all, err := own.List()
	sizes := make(map[string]int64, len(all))
	for _, f := range all {
		sizes[strings.TrimSuffix(f.Name, fileSuffix)] = onDisk(f.Size)
	}
	return sizes, err
}

// put stores or replaces an original. The error is errFull if all room is taken by originals that are needed.
func (o *originals) put(dir *filestore.Dir, id string, content *original, noise bool) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.evictor.forNoise = noise
	defer o.evictor.recordLoss(dir, &o.reports.overflow)
	_, err := write(dir, id, content)
	return err
}

// get returns an original, or nil if the directory does not have it.
func (o *originals) get(dir *filestore.Dir, id string) (*original, error) {
	data, err := dir.Read(id + fileSuffix)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	content := &original{}
	if err == nil {
		err = json.Unmarshal(data, content)
	}
	if err != nil {
		return nil, fmt.Errorf("read the original of report %s: %w", id, err)
	}
	return content, nil
}

// expire deletes the originals that came before a time, including those of failed nodes, unless they are needed.
func (o *originals) expire(before time.Time, needed map[string]bool) error {
	own, err := o.files.Own()
	if err != nil {
		return err
	}
	orphans, err := o.files.Orphans()
	for _, dir := range append(slices.Collect(maps.Values(orphans)), own) {
		all, failed := dir.List()
		err = errors.Join(err, failed)
		for _, f := range all {
			if f.Time().Before(before) && !needed[strings.TrimSuffix(f.Name, fileSuffix)] {
				err = errors.Join(err, dir.Remove(f.Name))
			}
		}
	}
	return err
}
