package proxmox

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/palisade/palisade/internal/inventory"
)

var errNoQuorum = errors.New("this node has no corosync quorum, so its guests' configs may be out of date; see pvecm status")

// checkQuorum returns errNoQuorum if this node's replica of the cluster's files is frozen. The files can still be read then.
func (n node) checkQuorum() error {
	path := filepath.Join(n.dir, ".members")
	data, err := inventory.ReadFile(path, maxShared)
	if errors.Is(err, fs.ErrNotExist) { // Config.Dir may be a plain directory
		return nil
	}
	if err != nil {
		return err
	}
	var members struct {
		Cluster *struct { // nil on a standalone node
			Quorate int `json:"quorate"`
		} `json:"cluster"`
	}
	if err := json.Unmarshal(data, &members); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	if members.Cluster != nil && members.Cluster.Quorate == 0 {
		return errNoQuorum
	}
	return nil
}
