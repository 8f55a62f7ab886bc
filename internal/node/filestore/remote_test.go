package filestore

import "testing"

func TestARemoteNodeKeepsOnlyItsOwnFiles(t *testing.T) {
	f := newFleet(t, 3)
	remote := f.nodes[2]
	for _, n := range f.nodes {
		f.must(f.dirOf(n, n.ID).Put("day", []byte("1")))
	}
	hasReplica := func() bool {
		f.rounds()
		_, _, err := f.dirOf(remote, "n0").read("day")
		return err == nil
	}
	f.rounds()
	remote.Remote, f.nodes[1].Alive = true, false
	if !hasReplica() {
		t.Fatal("it has deleted a replica while another holder was down")
	}
	f.start(f.nodes[1])
	if hasReplica() {
		t.Fatal("it keeps a replica that all other nodes have")
	}
	f.join("n3")
	if hasReplica() {
		t.Fatal("it has got a replica again")
	}
	f.want("a file of another node", "n0", "day", "1")
	f.want("its own file", remote.ID, "day", "1")
}
