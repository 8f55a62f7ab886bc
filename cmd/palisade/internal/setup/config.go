// Package setup prepares a machine for "palisade init" and "palisade join": it fills in the config, checks the machine, and starts the
// service.
package setup

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/pelletier/go-toml/v2"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/internal/linux/hook"
)

// Values are what a new node's config needs.
type Values struct {
	ID        string
	Name      string // if it is not the id
	Address   netip.Addr
	Driver    string // of the inventory
	WatchOnly bool
}

// The usual ports.
const (
	peerPort   = 7420
	gossipPort = 7421
	apiPort    = 8440
)

// Blank is the config file of a node that has no id yet.
type Blank struct {
	Listen string // cluster.listen, if the admin has set it
	text   string
	driver any
}

// ReadBlank returns a Blank if the config file is missing or has no node.id. It returns nil otherwise, also if the file can't be read.
func ReadBlank(path string) *Blank {
	b, err := hook.ReadConfig(path)
	if errors.Is(err, fs.ErrNotExist) {
		return &Blank{}
	}
	var has struct {
		Node      struct{ ID string }
		Cluster   struct{ Listen string }
		Inventory struct{ Driver any }
	}
	if err != nil || toml.Unmarshal(b, &has) != nil || has.Node.ID != "" {
		return nil
	}
	return &Blank{Listen: has.Cluster.Listen, text: string(b), driver: has.Inventory.Driver}
}

// Filled returns the text of the file with the values. What the admin has set stays, and so do the comments.
func (b *Blank) Filled(v Values) string {
	at := func(port uint16) string { return fmt.Sprintf("%q", netip.AddrPortFrom(v.Address, port)) }
	text := set(b.text, "node", "id", `""`, fmt.Sprintf("%q", v.ID))
	text = set(text, "cluster", "listen", `""`, at(peerPort))
	text = set(text, "cluster", "gossip", `""`, at(gossipPort))
	text = set(text, "api", "listen", `""`, at(apiPort))
	if b.driver == nil || b.driver == "libvirt" { // the package's config has libvirt
		text = set(text, "inventory", "driver", `"libvirt"`, fmt.Sprintf("%q", v.Driver))
	}
	if v.Name != "" {
		text = set(text, "node", "name", `""`, fmt.Sprintf("%q", v.Name))
	}
	if v.WatchOnly {
		text = set(text, "node", "watch_only", "false", "true")
	}
	return text
}

// WithID returns the text of a config file with another node.id. It adds the name unless the file has one.
func WithID(path, id, name string) (string, error) {
	b, err := hook.ReadConfig(path)
	var has struct{ Node struct{ ID string } }
	if err := errors.Join(err, toml.Unmarshal(b, &has)); err != nil {
		return "", err
	}
	text := string(b)
	for _, quote := range []string{`"`, `'`} {
		text = set(text, "node", "id", quote+has.Node.ID+quote, fmt.Sprintf("%q", id))
	}
	return set(text, "node", "name", `""`, fmt.Sprintf("%q", name)), nil
}

// set sets a key in a section of the TOML text, if the key is missing or its present value equals blank.
func set(text, section, key, blank, value string) string {
	head := regexp.MustCompile(`(?m)^[ \t]*\[` + section + `\].*(\n|$)`).FindStringIndex(text)
	if head == nil {
		return strings.TrimLeft(fmt.Sprintf("%s\n[%s]\n%s = %s\n", text, section, key, value), "\n")
	}
	begin, end := head[1], len(text)
	if next := regexp.MustCompile(`(?m)^[ \t]*\[`).FindStringIndex(text[begin:]); next != nil {
		end = begin + next[0]
	}
	line := regexp.MustCompile(`(?m)^[ \t]*` + key + `[ \t]*=[ \t]*([^\s#]*)[^\r\n]*`).FindStringSubmatchIndex(text[begin:end])
	switch {
	case line == nil:
		return strings.TrimSuffix(text[:begin], "\n") + "\n" + key + " = " + value + "\n" + text[begin:]
	case text[begin+line[2]:begin+line[3]] == blank:
		return text[:begin+line[0]] + key + " = " + value + text[begin+line[1]:]
	}
	return text
}

// Write writes the config. A file that exists keeps its owner and mode, which let the agent's user read it.
func Write(path, text string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	// The space is reserved first, so that a full disk leaves the old text. Not every file system can do that.
	if err := unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_KEEP_SIZE, 0, int64(len(text))); errors.Is(err, unix.ENOSPC) {
		return errors.Join(err, f.Close())
	}
	if _, err := f.WriteString(text); err != nil {
		return errors.Join(err, f.Close())
	}
	return errors.Join(f.Truncate(int64(len(text))), f.Sync(), f.Close())
}

// HostID returns the first part of the machine's name, as the id of a node.
func HostID() (string, error) {
	name, err := os.Hostname()
	id, _, _ := strings.Cut(name, ".")
	if id == "" || id == "localhost" {
		return "", cmp.Or(err, errors.New("this machine has no name of its own; give the node's id with --id"))
	}
	return id, nil
}

// Hypervisor returns the inventory driver for the machine whose files are in root.
func Hypervisor(root fs.FS) string {
	for _, h := range []struct{ driver, file string }{
		{"proxmox", "usr/bin/pvesh"}, {"openvz", "usr/bin/prlctl"}, {"openvz", "usr/sbin/vzlist"},
		{"libvirt", "usr/sbin/libvirtd"}, {"libvirt", "usr/sbin/virtqemud"},
		// Ubuntu has a program named lxd even without LXD, so the daemons' databases count.
		{"incus", "var/lib/incus/database"}, {"incus", "var/lib/lxd/database"}, {"incus", "var/snap/lxd/common/lxd/database"},
	} {
		if _, err := fs.Stat(root, h.file); err == nil {
			return h.driver
		}
	}
	return "none"
}
