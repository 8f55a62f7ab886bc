package proxmox

import (
	"bufio"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/palisade/palisade/internal/inventory"
)

// guest is a guest with its config file.
type guest struct {
	id, node string
	kind     string // qemu or lxc
	conf     []byte
}

// errMoved says that a config file disappeared while the files were read, as happens at the end of a migration.
var errMoved = errors.New("a config file has moved away")

var (
	// Proxmox VE numbers guests from 100 on, and ignores other files.
	confForm = regexp.MustCompile(`^([1-9][0-9]{2,8})\.conf$`)
	// The sockets at which running guests listen: QEMU's monitor, and the command socket of LXC (abstract).
	socketForm = regexp.MustCompile(` (?:(?:/var)?/run/(qemu-server)/([1-9][0-9]{2,8})\.qmp|@/var/lib/(lxc)/([1-9][0-9]{2,8})/command)$`)
)

// guests returns the guests whose config files are this node's, and those that run here although their file is still another node's: they
// are migrating to this node. It reads directories instead of the list of all guests (.vmlist). That list can be a second old, because it
// is only renewed when the kernel asks for its size.
func (n node) guests(self string, active map[string]string) ([]guest, error) {
	var list []guest
	own := make(map[string]bool)
	for _, kind := range []string{qemu, lxc} {
		files, err := os.ReadDir(filepath.Join(n.dir, "nodes", self, kind))
		if err != nil {
			return nil, err
		}
		for _, f := range files {
			m := confForm.FindStringSubmatch(f.Name())
			if m == nil {
				continue
			}
			g := guest{id: m[1], node: self, kind: kind}
			found, err := n.load(&g)
			if err != nil {
				return nil, err
			}
			if !found {
				return nil, fmt.Errorf("%w: %s/%s", errMoved, kind, f.Name())
			}
			list, own[g.id] = append(list, g), true
		}
	}
	for id, kind := range active {
		if own[id] {
			continue
		}
		g := guest{id: id, kind: kind}
		if found, err := n.find(&g, self); err != nil {
			return nil, err
		} else if found { // else it has just been destroyed
			list = append(list, g)
		}
	}
	return list, nil
}

// find reads the config file of a guest whose file this node did not have, from the node that has it. It looks at this node last, because
// the file may just have moved here.
func (n node) find(g *guest, self string) (found bool, err error) {
	nodes, err := os.ReadDir(filepath.Join(n.dir, "nodes"))
	if err != nil {
		return false, err
	}
	for _, other := range nodes {
		if g.node = other.Name(); g.node == self {
			continue
		}
		if found, err := n.load(g); found || err != nil {
			return found, err
		}
	}
	g.node = self
	return n.load(g)
}

// load reads the config file of a guest. found is false if it is not there.
func (n node) load(g *guest) (found bool, err error) {
	g.conf, err = inventory.ReadFile(filepath.Join(n.dir, "nodes", g.node, g.kind, g.id+".conf"), maxConf)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// active returns the numbers of the guests whose processes run here, each with its kind. It finds them by their sockets, because the kernel
// removes a socket with the last process that has it open, while pid files can be wrong.
func (n node) active() (map[string]string, error) {
	f, err := os.Open(n.sockets)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	active := make(map[string]string)
	lines := bufio.NewScanner(f)
	for lines.Scan() {
		if m := socketForm.FindStringSubmatch(strings.TrimSpace(lines.Text())); m != nil {
			active[m[2]+m[4]] = m[1] + m[3]
		}
	}
	return active, lines.Err()
}
