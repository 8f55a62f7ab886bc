package passive

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/palisade/palisade/enforce/nft"
)

// Empty files in the data directory say that the node is passive, also at boot and without an agent.
const (
	bypassFile = "bypass"       // made by root; its time is the begin of the bypass
	endedFile  = "bypass.ended" // the same file after the end, until the audit has the bypass
	watchFile  = "watch-only"   // made by the agent while the fleet only watches
)

// Files are the marks of a node in its data directory. Root writes there although the directory is the agent's, so no link is followed out
// of it.
type Files struct {
	Dir       string
	WatchOnly bool // the node's config says so
}

func (f Files) since(name string) (time.Time, bool) {
	info, err := os.Lstat(f.Dir + "/" + name)
	if err != nil {
		return time.Time{}, false
	}
	return info.ModTime().UTC().Truncate(time.Millisecond), true
}

func (f Files) has(name string) bool {
	_, is := f.since(name)
	return is
}

func (f Files) in(do func(*os.Root) error) error {
	root, err := os.OpenRoot(f.Dir)
	if err != nil {
		return err
	}
	return errors.Join(do(root), root.Close())
}

// set makes or removes a file, so that this survives a loss of power.
func (f Files) set(name string, wanted bool) error {
	if f.has(name) == wanted {
		return nil
	}
	return f.in(func(root *os.Root) error {
		if !wanted {
			return errors.Join(root.Remove(name), syncDir(root))
		}
		file, err := root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
		if err != nil {
			return err
		}
		return errors.Join(file.Close(), syncDir(root))
	})
}

func syncDir(root *os.Root) error {
	dir, err := root.Open(".")
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

// Dormant reports whether the tables must be dormant, as far as the disk knows.
func (f Files) Dormant() bool { return f.WatchOnly || f.has(bypassFile) || f.has(watchFile) }

// OfLinks reports whether a table belongs to the links of moved VMs, or of apps. These tables stay active: a moved VM has no other way to
// its network, and what a VM answers to an app would leave the node without encryption.
func OfLinks(table string) bool {
	return table == "palisade_move" || table == "palisade_second" || table == "palisade_app_links"
}

// Bypass takes Palisade out of the packet path. If the mark can't be written, the tables become dormant all the same, for as long as no
// agent runs.
func (f Files) Bypass(ctx context.Context) error {
	marked := f.set(bypassFile, true)
	if marked != nil {
		marked = fmt.Errorf("the agent will undo the bypass, so stop it: %w", marked)
	}
	return errors.Join(marked, nft.SetDormant(ctx, nft.Options{}, true, OfLinks))
}

// EndBypass undoes Bypass. It reports whether there was one.
func (f Files) EndBypass(ctx context.Context) (was bool, err error) {
	err = f.in(func(root *os.Root) error { return errors.Join(root.Rename(bypassFile, endedFile), syncDir(root)) })
	if was = err == nil; !was && !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}
	return was, nft.SetDormant(ctx, nft.Options{}, f.Dormant(), OfLinks)
}
