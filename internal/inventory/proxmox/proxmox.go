// Package proxmox is the inventory of Proxmox VE nodes. It reads the files of the cluster's file system, /etc/pve. A guest counts as
// running if somebody listens at its socket. The package runs no programs.
package proxmox

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"

	"github.com/palisade/palisade/internal/inventory"
	"github.com/palisade/palisade/internal/inventory/poll"
	"github.com/palisade/palisade/internal/util/configtype"
)

// Defaults of Config.
const (
	DefaultDir    = "/etc/pve"
	DefaultPrefix = "pve-"
	DefaultAPI    = "https://127.0.0.1:8006"
)

// Config is the section [inventory.proxmox] of the config file.
type Config struct {
	Dir string `toml:"dir"` // the cluster's file system; default DefaultDir
	// Prefix precedes a guest's number in the VM's id. Numbers are only unique within one cluster of Proxmox VE. So if a fleet has several
	// clusters, give each one its own prefix. Default DefaultPrefix.
	Prefix string `toml:"prefix"`
	// OwnerTag is the beginning of the tag that names a guest's owner: with "owner-", the tag owner-acct-42 names the account acct-42. By
	// default, no tag names an owner.
	OwnerTag string              `toml:"owner_tag"`
	Interval configtype.Duration `toml:"interval"` // pause between looks; default 5 s
	// API is where Proxmox VE on this node takes requests, and TokenFile has the token for them: USER@REALM!TOKEN=SECRET. Both are only for
	// migrations that Palisade asks for. Default of API: DefaultAPI.
	API       string `toml:"api"`
	TokenFile string `toml:"token_file"`
	// OwnerPool selects the pools that name the owner of their guests. It ends in a star, which stands for the account: "*" or "clients/*".
	// A pool outranks a tag. By default, no pool names an owner.
	OwnerPool string             `toml:"owner_pool"`
	Registry  inventory.Registry `toml:"-"` // set by the agent; it shows which VMs were destroyed while the agent was down
}

var (
	prefixForm = regexp.MustCompile(`^[A-Za-z0-9._:-]{0,64}$`)
	poolForm   = regexp.MustCompile(`^([A-Za-z0-9._/-]*\*)?$`)
	tagForm    = regexp.MustCompile(`^([A-Za-z0-9_][A-Za-z0-9_.+-]*)?$`)
)

// Open implements inventory.Section.
func (c *Config) Open(n inventory.Node) (inventory.Driver, error) {
	files := node{
		dir: cmp.Or(c.Dir, DefaultDir), sockets: "/proc/self/net/unix", prefix: cmp.Or(c.Prefix, DefaultPrefix),
		devices: inventory.PCIDevices, interfaces: "/sys/class/net", ownerTag: c.OwnerTag, ownerPool: c.OwnerPool,
	}
	if !filepath.IsAbs(files.dir) {
		return nil, fmt.Errorf("proxmox inventory: dir: %q is not an absolute path", files.dir)
	}
	if !prefixForm.MatchString(files.prefix) {
		return nil, errors.New("proxmox inventory: prefix: want at most 64 of A-Z a-z 0-9 . _ : -")
	}
	if !tagForm.MatchString(c.OwnerTag) {
		return nil, fmt.Errorf(`proxmox inventory: owner_tag: %q can't begin a tag of Proxmox VE; want for example "owner-"`, c.OwnerTag)
	}
	if !poolForm.MatchString(c.OwnerPool) {
		return nil, fmt.Errorf(`proxmox inventory: owner_pool: %q must end in one star for the account, as in "*" or "clients/*"`, c.OwnerPool)
	}
	w := &watcher{files: files, registry: c.Registry}
	d, err := poll.New(poll.Options{Name: "proxmox", Look: w.look, Interval: c.Interval.Duration, Node: n})
	if err != nil {
		return nil, err
	}
	return &driver{Driver: d, watcher: w, api: api{node: files, url: cmp.Or(c.API, DefaultAPI), tokenFile: c.TokenFile}}, nil
}
