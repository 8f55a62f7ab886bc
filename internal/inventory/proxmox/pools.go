package proxmox

import (
	"errors"
	"io/fs"
	"path/filepath"
	"strings"

	"github.com/palisade/palisade/internal/inventory"
)

// poolOwners returns the accounts that pools name, by the number of the guest. Lines of user.cfg have the form
// pool:NAME:COMMENT:100,101:STORAGES:, and a nested pool's name is its path.
func (n node) poolOwners() (map[string]string, error) {
	if n.ownerPool == "" {
		return nil, nil
	}
	data, err := inventory.ReadFile(filepath.Join(n.dir, "user.cfg"), maxShared)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	owners := map[string]string{}
	for line := range strings.Lines(string(data)) {
		fields := strings.Split(strings.TrimSpace(line), ":")
		if len(fields) < 4 || fields[0] != "pool" {
			continue
		}
		rest, matches := strings.CutPrefix(fields[1], strings.TrimSuffix(n.ownerPool, "*"))
		account, _, _ := strings.Cut(rest, "/")
		if !matches || inventory.CheckOwner(account) != nil {
			continue
		}
		for number := range strings.SplitSeq(fields[3], ",") {
			owners[strings.TrimSpace(number)] = account
		}
	}
	return owners, nil
}
