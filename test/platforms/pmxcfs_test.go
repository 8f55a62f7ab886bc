package platforms

import (
	"fmt"
	"testing"

	"github.com/palisade/palisade/test/internal/command"
)

// pmxcfs imitates the cluster file system of Proxmox VE. Each node has a replica at /etc/pve, which applies a common log of changes.
type pmxcfs struct {
	log      [][]string // each change is a script, with its arguments from $1 on
	replicas map[*node]*replica
}

type replica struct {
	dir     string
	applied int  // how many changes of the log
	frozen  bool // the node has no quorum
}

// replaceFile writes $2 into the file $1, which only root and Debian's group www-data may read.
const replaceFile = `umask 027; printf %s "$2" > "$1.tmp"; chgrp 33 "$1.tmp"; mv "$1.tmp" "$1"`

func (r *replica) run(t *testing.T, script string, args ...string) {
	t.Helper()
	command.Must(t, append([]string{"sh", "-ec", `cd "$0"; umask 022; ` + script, r.dir}, args...)...)
}

// mount gives a node its replica, before the node boots.
func (f *pmxcfs) mount(t *testing.T, n *node) {
	t.Helper()
	r := &replica{dir: t.TempDir()}
	f.replicas[n], n.Binds = r, map[string]string{"/etc/pve": r.dir}
	r.run(t, `chmod 755 .; mkdir firewall; ln -s "nodes/$1" local`, n.name)
	f.change(t, `mkdir -p "nodes/$1/qemu-server" "nodes/$1/lxc"`, n.name)
	f.setQuorum(t, n, true)
}

// change runs a script in the replicas of all nodes that have quorum.
func (f *pmxcfs) change(t *testing.T, scriptAndArgs ...string) {
	t.Helper()
	f.log = append(f.log, scriptAndArgs)
	f.replicate(t)
}

func (f *pmxcfs) replicate(t *testing.T) {
	t.Helper()
	for _, r := range f.replicas {
		for ; !r.frozen && r.applied < len(f.log); r.applied++ {
			r.run(t, f.log[r.applied][0], f.log[r.applied][1:]...)
		}
	}
}

func (f *pmxcfs) write(t *testing.T, path, content string) {
	t.Helper()
	f.change(t, replaceFile, path, content)
}

// setQuorum freezes a node's replica, which stays readable, or lets it catch up.
func (f *pmxcfs) setQuorum(t *testing.T, n *node, quorum bool) {
	t.Helper()
	r, quorate := f.replicas[n], 0
	if quorum {
		quorate = 1
	}
	r.frozen = !quorum
	f.replicate(t)
	r.run(t, replaceFile, ".members", fmt.Sprintf(`{"nodename": %q, "cluster": {"name": "site", "quorate": %d}}`, n.name, quorate))
}

// whileStopped empties a node's /etc/pve during a call.
func (*pmxcfs) whileStopped(t *testing.T, n *node, do func()) {
	t.Helper()
	n.sh(t, "mount -t tmpfs none /etc/pve")
	do()
	n.sh(t, "umount -l /etc/pve")
}
