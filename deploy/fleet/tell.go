package fleet

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"
)

// Migrate reports a light guest to the nodes in the order of a real hypervisor. The methods here do the same steps one by one, for tests in
// which reports are late, repeated, in the wrong order or missing.

// Tell makes a node's hypervisor report a light guest as "running", "incoming" or "stopped".
func (f *Fleet) Tell(vm, node, phase string) error {
	g, n, err := f.light(vm, node)
	if err != nil {
		return err
	}
	return announce(n, g, phase)
}

// TellUnnoticed is like Tell, but the node is not notified of the changed file: it finds the change when it reads all files again. The node
// must know the guest already.
func (f *Fleet) TellUnnoticed(vm, node, phase string) error {
	g, n, err := f.light(vm, node)
	if err != nil {
		return err
	}
	b, err := inventoryEntry(g, phase)
	if err != nil {
		return err
	}
	// Watchers of the directory are not notified of a write to the file by another name (a hard link).
	path := inventoryFile(n, g)
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	if pad := int(info.Size()) - len(b); pad > 0 {
		b = append(b, bytes.Repeat([]byte{' '}, pad)...)
	}
	other := filepath.Join(n.Dir, g.VM+".unnoticed")
	if err := os.Link(path, other); err != nil {
		return err
	}
	file, err := os.OpenFile(other, os.O_WRONLY, 0)
	if err == nil {
		_, err = file.WriteAt(b, 0)
		err = errors.Join(err, file.Close())
	}
	return errors.Join(err, os.Remove(other))
}

// Forget makes a node's hypervisor no longer report a light guest. It is not an error if the guest was not reported.
func (f *Fleet) Forget(vm, node string) error {
	g, n, err := f.light(vm, node)
	if err != nil {
		return err
	}
	return withdraw(n, g)
}

// MoveWire moves a light guest to another node's bridge. The bridges learn of the move, but no hypervisor reports it. Between the two
// returned times, packets of the guest may be lost because of the move itself.
func (f *Fleet) MoveWire(ctx context.Context, vm, node string) (detached, attached time.Time, err error) {
	g, to, err := f.light(vm, node)
	if err != nil {
		return detached, attached, err
	}
	if g.Node == node {
		return detached, attached, fmt.Errorf("%s is on %s already", vm, node)
	}
	from, err := f.Node(g.Node)
	if err != nil {
		return detached, attached, err
	}
	return f.moveWire(ctx, g, from, to)
}

// light returns a node and a light guest that can move to other nodes.
func (f *Fleet) light(vm, node string) (Guest, Node, error) {
	g, err := f.Guest(vm)
	if err != nil {
		return g, Node{}, err
	}
	if g.Netns == "" || g.Routed {
		return g, Node{}, fmt.Errorf("%s is not a light VM on a bridge", vm)
	}
	n, err := f.Node(node)
	return g, n, err
}

// inventoryEntry returns the content of a light guest's inventory file.
func inventoryEntry(g Guest, phase string) ([]byte, error) {
	type nic struct {
		MAC       string   `json:"mac"`
		Tap       string   `json:"tap"`
		Addresses []string `json:"addresses"`
	}
	nics := []nic{{g.MAC, g.Tap, g.Addresses}}
	for _, c := range g.PrivateNICs {
		nics = append(nics, nic{c.MAC, c.Tap, []string{c.Address}})
	}
	return json.Marshal(map[string]any{"id": g.VM, "name": g.Name, "kind": "netns", "phase": phase, "nics": nics})
}

// announce writes the inventory file of a light guest on a node.
func announce(n Node, g Guest, phase string) error {
	b, err := inventoryEntry(g, phase)
	if err != nil {
		return err
	}
	return writeFile(inventoryFile(n, g), b)
}

func withdraw(n Node, g Guest) error {
	if err := os.Remove(inventoryFile(n, g)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func inventoryFile(n Node, g Guest) string { return filepath.Join(n.Dir, vmsName, g.VM+".json") }
