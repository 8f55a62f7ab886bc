package proxmox

import (
	"bytes"
	"slices"

	"github.com/palisade/palisade/internal/inventory"
)

// ownerTag is what one look shows of a guest's owner tag. Unlike a pool, a tag is part of the config, so a rollback brings back an old one.
type ownerTag struct {
	owner       string
	inSnapshots []string // the owners that the guest's snapshots name
	restoring   bool     // see conf.restoring
	complete    bool     // the guest was seen without that lock, so a restore is not its creation
	doubt       inventory.OwnerDoubt
}

// snapshotOwners returns the owners that the snapshots in a config file name.
func snapshotOwners(data []byte, prefix string) (owners []string) {
	for _, section := range bytes.Split(data, []byte("\n["))[1:] {
		name, settings, _ := bytes.Cut(section, []byte("]"))
		_, tags, hasTags := bytes.Cut(settings, []byte("\ntags:"))
		if !hasTags || bytes.EqualFold(name, []byte("PENDING")) || bytes.Contains(name, []byte(":")) { // [special:cloudinit], [pve:pending]
			continue
		}
		tags, _, _ = bytes.Cut(tags, []byte("\n"))
		snapshot := conf{tags: splitTags(string(bytes.TrimSpace(tags)))}
		if owner, err := snapshot.owner(prefix); err == nil && owner != "" {
			owners = append(owners, owner)
		}
	}
	return owners
}

// firstDoubt judges the tag of a guest that the previous look did not have.
func (t ownerTag) firstDoubt() inventory.OwnerDoubt {
	if slices.Contains(t.inSnapshots, t.owner) {
		return inventory.OwnerRestored
	}
	return inventory.OwnerUnobserved
}

// doubtAfter judges a tag by the previous look. A doubt lasts until the tag changes, because the customer can delete the snapshot.
func (t ownerTag) doubtAfter(previous ownerTag) inventory.OwnerDoubt {
	switch {
	case t.owner == previous.owner:
		return previous.doubt
	case previous.restoring && previous.complete, slices.Contains(previous.inSnapshots, t.owner):
		return inventory.OwnerRestored
	}
	return 0
}
