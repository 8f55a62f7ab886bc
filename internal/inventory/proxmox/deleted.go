package proxmox

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
)

// deleted returns those of the missing VMs that have a config on no node of the cluster. It removes the others from missing.
func (n node) deleted(missing map[string]string) ([]string, error) {
	// A single pass would miss a config that migrates from a directory that is read late to one that was read early.
	for range 2 {
		if len(missing) == 0 {
			return nil, nil
		}
		nodes, err := os.ReadDir(filepath.Join(n.dir, "nodes"))
		if err != nil {
			return nil, err
		}
		for _, host := range nodes {
			if !host.IsDir() {
				continue
			}
			if err := errors.Join(n.dropExisting(missing, host.Name(), qemu), n.dropExisting(missing, host.Name(), lxc)); err != nil {
				return nil, err
			}
		}
	}
	if err := n.allowed(); err != nil { // all files vanish when pmxcfs stops
		return nil, err
	}
	return slices.Sorted(maps.Keys(missing)), nil
}

// dropExisting removes one node's guests of a kind from missing.
func (n node) dropExisting(missing map[string]string, host, kind string) error {
	files, err := os.ReadDir(filepath.Join(n.dir, "nodes", host, kind))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, f := range files {
		m := confForm.FindStringSubmatch(f.Name())
		if m == nil || missing[n.prefix+m[1]] == "" {
			continue
		}
		g := guest{id: m[1], node: host, kind: kind}
		found, err := n.load(&g)
		if err != nil {
			return err
		}
		if c, _ := parse(g.conf, kind, g.id); found && !c.placeholder() {
			delete(missing, n.prefix+g.id)
		}
	}
	return nil
}
