package ledger

import (
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/palisade/palisade/feature/internal/stored"
	"github.com/palisade/palisade/feature/quota/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/filestore"
	"github.com/palisade/palisade/internal/node/nodereport"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// pagesPerReport limits how many pages are read for one report, so that a year of pages does not delay the first one.
const pagesPerReport = 40

// Index finds the VMs and accounts in the ledgers that this node answers from. The node's report names them, so that a question
// about one VM need not go to all nodes.
type Index struct {
	reader *Reader

	mu       sync.Mutex
	contents map[*filestore.Dir]*ledgerContents
}

// ledgerContents lists what a ledger has. It may list too much, which only costs a call.
type ledgerContents struct {
	intact        map[filestore.File]bool // for each page that was read: false if it is damaged
	vms, accounts map[string]bool
}

// NewIndex returns the index of a reader's ledgers.
func NewIndex(rd *Reader) *Index {
	return &Index{reader: rd, contents: map[*filestore.Dir]*ledgerContents{}}
}

// Keys implements nodereport.Contribution.
func (x *Index) Keys() (keys []nodereport.Key) {
	store := x.reader.Store
	own, ownErr := store.Own()
	copies, copiesErr := store.Copies()
	orphans, orphansErr := store.Orphans()
	if errors.Join(ownErr, copiesErr, orphansErr) != nil {
		return []nodereport.Key{nodereport.AnyKey}
	}
	dirs := []*filestore.Dir{own}
	for origin, dir := range copies {
		if orphans[origin] == nil {
			keys = append(keys, stored.CopyKey(origin))
		} else {
			keys, dirs = append(keys, stored.OrphanKey(origin)), append(dirs, dir)
		}
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	maps.DeleteFunc(x.contents, func(dir *filestore.Dir, _ *ledgerContents) bool { return !slices.Contains(dirs, dir) })
	for _, dir := range dirs {
		if x.contents[dir] == nil {
			x.contents[dir] = &ledgerContents{vms: map[string]bool{}, accounts: map[string]bool{}}
		}
		if !x.contents[dir].update(dir) {
			keys = append(keys, nodereport.AnyKey)
		}
		keys = x.contents[dir].appendKeys(keys, x.reader.Node.View())
	}
	return keys
}

// update reads new and changed pages, and reports whether it knows the contents of all pages. A page is saved as soon as a VM is counted
// for an owner, so the open page in memory has no other names.
func (c *ledgerContents) update(dir *filestore.Dir) (complete bool) {
	files, err := pageFiles(dir)
	if err != nil {
		return false
	}
	before, budget := c.intact, pagesPerReport
	c.intact, complete = make(map[filestore.File]bool, len(files)), true
	for _, f := range files {
		if intact, read := before[f]; read {
			c.intact[f] = intact
		} else if budget > 0 {
			budget--
			if err := c.add(dir, f.Name); err == nil || errors.Is(err, filestore.ErrDamaged) {
				c.intact[f] = err == nil
			}
		}
		complete = complete && c.intact[f]
	}
	return complete
}

func (c *ledgerContents) add(dir *filestore.Dir, name string) error {
	var p Page
	if err := dir.ReadJSON(name, &p); err != nil {
		return err
	}
	note := func(k state.RowKey) { c.vms[k.VM], c.accounts[k.Owner] = true, true }
	for _, r := range p.Rows {
		note(r.RowKey)
	}
	for _, r := range p.Readings {
		note(r.Row)
	}
	for _, u := range p.Unbooked {
		note(u.Row)
	}
	return nil
}

func (c *ledgerContents) appendKeys(keys []nodereport.Key, view *fsm.View) []nodereport.Key {
	for vm := range c.vms {
		keys = append(keys, nodereport.VMKey(vm), nodereport.VMKey(shared.LastReplacement(view, vm)))
	}
	for account := range c.accounts {
		keys = append(keys, nodereport.AccountKey(account))
	}
	return keys
}
