package feature

import (
	"path/filepath"

	"github.com/palisade/palisade/internal/node/filestore"
)

// Dir returns a directory in the data directory, for files that may be lost with this node. Call it once for each name. The name "" is for
// small files that have a feature's state.
func (n *Node) Dir(name string, limits filestore.Limits) *filestore.Dir {
	return filestore.NewDir(filepath.Join(n.DataDir, name), limits).Fenced(n.Scope.Err)
}

// Store returns a store for files that must outlive this node. It must be listed in Parts.Stores.
func (n *Node) Store(spec filestore.Spec) *filestore.Store {
	return filestore.NewStore(n.DataDir, n.ID, spec)
}
