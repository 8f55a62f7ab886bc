package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/hashicorp/raft"
)

const idleSettle, idleSpan = 5 * time.Second, 20 * time.Second

// gcPeriod is the longest time between two garbage collections in Go. A shorter measurement of an idle process could miss their cost.
const gcPeriod = 2 * time.Minute

// idle measures the CPU time and memory of idle agents. A group that has only the libraries raft and memberlist runs at the same time, so
// that other load on the machine affects both alike.
func (b *bench) idle(ctx context.Context) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	var agents, bare []int
	for i, n := range b.fleet.Nodes() {
		cmd := exec.CommandContext(ctx, self, "-bare-member", strconv.Itoa(i+1))
		cmd.Stderr = os.Stderr
		if err := cmd.Start(); err != nil {
			return err
		}
		defer func() { _, _ = cmd.Process.Kill(), cmd.Wait() }()
		agents, bare = append(agents, n.Agent.PID), append(bare, cmd.Process.Pid)
	}
	b.say("watching idle agents, and raft and memberlist alone, for %v", gcPeriod)
	time.Sleep(3 * idleSettle) // agents collect the garbage of their start
	shares, err := coreShares(slices.Concat(agents, bare))
	if err != nil {
		return err
	}
	_, memory, err := b.agents()
	if err != nil {
		return err
	}
	leader, bareLeader := slices.Max(shares[:len(agents)]), slices.Max(shares[len(agents):])
	b.report("idle agent, CPU of the busiest (the leader)", leader, "% of core", "")
	b.report("only raft and memberlist, CPU of the leader", bareLeader, "% of core", "")
	b.report("idle leader, ratio of the two", leader/bareLeader, "x", "<= 2")
	b.report("idle agent, resident memory of the largest", slices.Max(memory)/(1<<20), "MiB", "")
	return nil
}

// coreShares watches processes for gcPeriod, and returns the share of a core that each has used, in percent.
func coreShares(pids []int) (shares []float64, err error) {
	before := make([]time.Duration, len(pids))
	for i, pid := range pids {
		if before[i], _, err = usage(pid); err != nil {
			return nil, err
		}
	}
	time.Sleep(gcPeriod)
	for i, pid := range pids {
		cpu, _, err := usage(pid)
		if err != nil {
			return nil, err
		}
		shares = append(shares, (cpu-before[i]).Seconds()/gcPeriod.Seconds()*100)
	}
	return shares, nil
}

// bareMember runs one of three members of a raft group on this machine, with memberlist and Palisade's timeouts. It ends by itself.
func bareMember(number int) error {
	const raftPort, gossipPort = 23820, 23830
	at := func(i int) raft.ServerAddress { return raft.ServerAddress(fmt.Sprintf("127.0.0.1:%d", raftPort+i)) }
	conf := raft.DefaultConfig()
	conf.LocalID, conf.LogOutput = raft.ServerID(at(number)), io.Discard
	conf.HeartbeatTimeout, conf.ElectionTimeout, conf.LeaderLeaseTimeout, conf.CommitTimeout = 1250*time.Millisecond, 1250*time.Millisecond,
		time.Second, time.Second
	own, err := net.ResolveTCPAddr("tcp", string(at(number)))
	if err != nil {
		return err
	}
	transport, err := raft.NewTCPTransport(string(at(number)), own, 3, time.Second, io.Discard)
	if err != nil {
		return err
	}
	store := raft.NewInmemStore()
	node, err := raft.NewRaft(conf, &raft.MockFSM{}, store, store, raft.NewInmemSnapshotStore(), transport)
	if err != nil {
		return err
	}
	var group raft.Configuration
	for i := range 3 {
		group.Servers = append(group.Servers, raft.Server{ID: raft.ServerID(at(i + 1)), Address: at(i + 1)})
	}
	gossip := memberlist.DefaultLANConfig()
	gossip.Name, gossip.BindAddr, gossip.BindPort, gossip.AdvertisePort = string(at(number)), "127.0.0.1", gossipPort+number, gossipPort+number
	gossip.ProbeInterval, gossip.ProbeTimeout = 700*time.Millisecond, 350*time.Millisecond
	gossip.SecretKey, gossip.LogOutput = make([]byte, 32), io.Discard
	list, err := memberlist.Create(gossip)
	if err := errors.Join(err, node.BootstrapCluster(group).Error()); err != nil {
		return err
	}
	time.Sleep(time.Second) // until the first member listens
	if _, err := list.Join([]string{fmt.Sprintf("127.0.0.1:%d", gossipPort+1)}); err != nil {
		return err
	}
	time.Sleep(gcPeriod + time.Minute)
	return nil
}
