package test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
)

const (
	// steadyNode keeps its agent for the whole soak, because a restart would hide a leak.
	steadyNode = "node-1"
	// smallDiskNode has its data on a file system that the soak can fill.
	smallDiskNode = "node-3"
)

// soakFault is something that happens to a node.
type soakFault struct {
	name        string
	nodes       []string                        // to which it can happen
	role        string                          // that the node is given first; "" for any
	suffer      func(t *testing.T, node string) // checks progress, and returns when the cause is gone
	stopsGuests bool
}

func (s *soakRun) faults() []soakFault {
	all, restartable := s.but(), s.but(steadyNode)
	return append([]soakFault{
		{name: "is killed", nodes: restartable, suffer: s.killOne},
		{name: "loses all other nodes", nodes: []string{steadyNode}, suffer: s.killOthers},
		{name: "pauses", nodes: all, suffer: s.pause},
		{name: "is cut off", nodes: all, suffer: s.cut},
		{name: "has a full disk", nodes: []string{smallDiskNode}, suffer: s.fillDisk},
		{name: "reboots", nodes: restartable, suffer: s.reboot, stopsGuests: true},
	}, s.partialFaults()...)
}

func (s *soakRun) signal(t *testing.T, node string, signal syscall.Signal) {
	t.Helper()
	if err := s.KillAgent(t.Context(), node, signal); err != nil {
		t.Fatal(err)
	}
}

func (s *soakRun) killOne(t *testing.T, node string) {
	s.kill(t, node)
	s.goOnWithout(t, node)
	s.start(t, node)
}

func (s *soakRun) killOthers(t *testing.T, node string) {
	others := s.but(node)
	s.kill(t, others...)
	since := time.Now()
	for _, other := range others { // no block can be made without a quorum
		s.inTime(t, since, "a problem names "+other, func(ctx context.Context) error { return s.problemNames(ctx, t, node, other) })
	}
	s.bill.transfer(t)
	s.Eventually(t, "the quorum is lost", func() error {
		status, err := s.Clients[node].Status(t.Context())
		return errors.Join(err, errorUnless(status.Leader == "", "there is a leader"))
	})
	s.start(t, others...)
}

func (s *soakRun) pause(t *testing.T, node string) {
	s.signal(t, node, syscall.SIGSTOP)
	defer s.signal(t, node, syscall.SIGCONT)
	s.goOnWithout(t, node)
}

func (s *soakRun) cut(t *testing.T, node string) {
	if err := s.CutNode(t.Context(), node); err != nil {
		t.Fatal(err)
	}
	s.goOnWithout(t, node)
	if err := s.HealNode(t.Context(), node); err != nil {
		t.Fatal(err)
	}
}

// goOnWithout makes billed traffic and a write that a node misses, and waits until another node has noticed its silence.
func (s *soakRun) goOnWithout(t *testing.T, node string) {
	t.Helper()
	other := s.but(node)[0]
	s.checkProgress(t, node, time.Now())
	s.bill.transfer(t)
	s.Eventually(t, other+" misses "+node, func() error {
		status, err := s.Clients[other].Status(t.Context())
		return errors.Join(err, errorUnless(status.Counts.Alive < len(s.Nodes()), "it is said to be alive"))
	})
}

// blockAndLift blocks and unblocks an address that no flow uses. It repeats requests that fail during an election.
func (s *soakRun) blockAndLift(t *testing.T, node string) {
	t.Helper()
	api := s.Clients[node]
	request := client.BlockRequest{Target: client.Target{Prefix: "192.0.2.99/32"}, Reason: "attack"}
	s.Eventually(t, node+" accepts writes", func() error {
		b, err := api.AddBlock(t.Context(), request, client.Write{})
		if err == nil {
			_, err = api.LiftBlock(t.Context(), b.Block.ID, client.Write{})
		}
		return err
	})
}

// reboot stops the agent, takes the links down, and removes Palisade's tables. The links are back before the agent, so for a while only
// the saved rules block.
func (s *soakRun) reboot(t *testing.T, node string) {
	m := s.machine(t, node)
	for _, g := range slices.DeleteFunc(s.Guests(), func(g fleet.Guest) bool { return g.Node != node }) {
		for _, nic := range g.PrivateNICs {
			m.links = append(m.links, nic.Tap)
		}
	}
	since := time.Now()
	s.signal(t, node, syscall.SIGTERM)
	for _, link := range m.links {
		m.exec(t, "ip", "link", "set", link, "down")
	}
	for table := range strings.Lines(m.exec(t, "nft", "list", "tables")) {
		if strings.Contains(table, "palisade") {
			m.exec(t, "nft", "delete "+table)
		}
	}
	m.boot(t)
	m.on(t)
	s.checkProgress(t, node, since)
	s.start(t, node)
}

// mountSmallDisk moves the data of smallDiskNode to a file system that only this node sees. Its agent must not run.
func (s *soakRun) mountSmallDisk(t *testing.T) {
	m := s.machine(t, smallDiskNode)
	m.exec(t, "sh", "-ec", `cd "$0"; mount -t tmpfs -o size=4g none "$0"; tar -c . | tar -x -C "$0"`, m.dir("data"))
}

// keepSmallDisk copies the data of smallDiskNode to where the evidence of a failure is collected.
func (s *soakRun) keepSmallDisk(t *testing.T) {
	if t.Failed() {
		m := s.machine(t, smallDiskNode)
		m.exec(t, "sh", "-c", `rm -f "$0/filler"; cp -a "$0" "$0-on-small-disk"`, m.dir("data"))
	}
}

// fillDisk keeps the disk full until the agent has failed to write.
func (s *soakRun) fillDisk(t *testing.T, node string) {
	m := s.machine(t, node)
	filler, logged := m.dir("data", "filler"), len(s.log(t, node))
	// The disk is small only for now, because a node takes replicas of images only while 2 GiB are free.
	m.exec(t, "mount", "-o", "remount,size=1g", m.dir("data"))
	defer m.exec(t, "mount", "-o", "remount,size=4g", m.dir("data"))
	s.Eventually(t, "the agent can't write", func() error {
		m.exec(t, "sh", "-c", `cat /dev/zero >> "$0" || true`, filler)
		s.blockAndLift(t, steadyNode)
		return errorUnless(strings.Contains(s.log(t, node)[logged:], "no space left"), "its log does not say so")
	})
	s.checkProgress(t, node, time.Now())
	s.bill.transfer(t)
	m.exec(t, "rm", filler)
}
