package sense

import (
	"errors"
	"io/fs"
	"slices"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/internal/node/filestore"
)

// keepPackets is how long the packets of an incident are kept at most: they show who communicated with whom.
const keepPackets = 30 * 24 * time.Hour

const packetsSuffix = ".pcap"

// store keeps the packets of incidents. An id begins with the time, so the oldest are deleted first.
type store struct{ *filestore.Dir }

// newStore returns a store that keeps nothing if the limit is 0.
func newStore(n *feature.Node, limit int64) store {
	return store{n.Dir("evidence", filestore.Limits{Bytes: max(limit, 1), Expendable: slices.Clone[[]filestore.File]})}
}

func (s store) save(id string, data []byte) error {
	err := s.Put(id+packetsSuffix, data)
	if errors.Is(err, filestore.ErrFull) {
		return errors.New("sense.evidence_max_bytes leaves no room for them")
	}
	return err
}

// load returns the packets of an incident, or nil if there are none.
func (s store) load(id string) ([]byte, error) {
	data, err := s.Read(id + packetsSuffix)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return data, err
}
