package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"strconv"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/hashicorp/raft"
)

const idleSettle, idleSpan = 5 * time.Second, 20 * time.Second

// idle measures the CPU time and memory of idle agents. For comparison it also measures the CPU time of the libraries raft and memberlist
// alone.
func (b *bench) idle(ctx context.Context) error {
	var agents []int
	for _, n := range b.fleet.Nodes() {
		agents = append(agents, n.Agent.PID)
	}
	b.say("watching idle agents for %v", idleSettle+idleSpan)
	share, memory, err := busiest(agents)
	if err != nil {
		return err
	}
	b.report("idle agent, CPU of the busiest (the leader)", share, "% of core", "< 1")
	b.report("idle agent, resident memory of the largest", memory, "MiB", "")
	if err := b.down(ctx); err != nil { // nothing else may run
		return err
	}
	b.say("watching raft and memberlist alone for %v", idleSettle+idleSpan)
	if share, err = bareShare(ctx); err != nil {
		return err
	}
	b.report("only raft and memberlist, CPU of the leader", share, "% of core", "")
	if b.only != "" {
		return nil
	}
	return b.up(ctx) // for the parts that follow
}

// busiest returns the largest share of a core, in percent, and the largest memory, in MiB, of some processes that have just started.
func busiest(pids []int) (share, memory float64, err error) {
	time.Sleep(idleSettle)
	before := make([]time.Duration, len(pids))
	for i, pid := range pids {
		if before[i], _, err = usage(pid); err != nil {
			return 0, 0, err
		}
	}
	time.Sleep(idleSpan)
	for i, pid := range pids {
		cpu, rss, err := usage(pid)
		if err != nil {
			return 0, 0, err
		}
		share = max(share, (cpu-before[i]).Seconds()/idleSpan.Seconds()*100)
		memory = max(memory, float64(rss)/(1<<20))
	}
	return share, memory, nil
}

// bareShare returns the share of a core, in percent, that the leader needs in a group that only runs raft and memberlist.
func bareShare(ctx context.Context) (share float64, err error) {
	self, err := os.Executable()
	if err != nil {
		return 0, err
	}
	var pids []int
	for i := range 3 {
		cmd := exec.CommandContext(ctx, self, "-bare-member", strconv.Itoa(i+1))
		cmd.Stderr = os.Stderr
		if err := cmd.Start(); err != nil {
			return 0, err
		}
		defer func() { _, _ = cmd.Process.Kill(), cmd.Wait() }()
		pids = append(pids, cmd.Process.Pid)
	}
	share, _, err = busiest(pids)
	return share, err
}

// bareMember runs one of three members of a raft group on this machine, with memberlist and Palisade's timeouts. It ends after a minute.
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
	time.Sleep(time.Minute)
	return nil
}
