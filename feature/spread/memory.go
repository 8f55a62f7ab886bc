package spread

import (
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"slices"

	"github.com/palisade/palisade/internal/linux/cores"
	"github.com/palisade/palisade/internal/node/filestore"
)

// memory stores which masks the agent has set. A mask says over which cores the packets of a queue are spread. Even after a restart, the
// agent must never change a mask that somebody else has set.
type memory struct {
	dir *filestore.Dir
	// masks has two masks for each queue: the one after the last change, and the one before it. Both count, because the agent may have been
	// killed before it made the change.
	masks map[string][]string
}

const memoryFile = "spread.json"

// Load reads what was stored. After an error, no mask counts as the agent's.
func (m *memory) Load() error {
	m.masks = map[string][]string{}
	var masks map[string][]string
	if err := m.dir.ReadJSON(memoryFile, &masks); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	maps.Copy(m.masks, masks)
	return nil
}

// Ours reports whether a queue's packets are spread over these cores because the agent has set that.
func (m *memory) Ours(id string, set []int) bool {
	return len(set) > 0 && slices.Contains(m.masks[id], cores.Mask(set))
}

// Note stores that the agent is about to change the cores of a queue.
func (m *memory) Note(id string, before, after []int) error {
	masks := []string{cores.Mask(after)}
	if len(before) > 0 {
		masks = append(masks, cores.Mask(before))
	}
	if slices.Equal(masks, m.masks[id]) {
		return nil // an attempt that failed has stored it
	}
	m.masks[id] = masks
	return m.save()
}

// Forget stores that the agent no longer sets the cores of a queue.
func (m *memory) Forget(id string) error {
	delete(m.masks, id)
	return m.save()
}

func (m *memory) save() error {
	b, err := json.Marshal(m.masks)
	if err != nil {
		return err
	}
	return m.dir.Put(memoryFile, b)
}
