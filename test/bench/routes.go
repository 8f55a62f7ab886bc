package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"syscall"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/internal/linux/routes"
	"github.com/palisade/palisade/internal/testutil/cputime"
	"github.com/palisade/palisade/internal/testutil/nstest"
	"github.com/palisade/palisade/internal/util/loop"
)

const (
	fullTable    = 1_000_000 // a fifth of the routes are for IPv6
	routeChanges = 20        // a second
	routesSpan   = time.Minute
)

// routes compares two idle nodes that run at the same time. One has a full BGP table, which keeps changing.
func (b *bench) routes(ctx context.Context) (err error) {
	sides := [2]*bench{{options: b.options}, {options: b.options}}
	for i, prefix := range []string{"palroutes", "palplain"} {
		defer func() { err = errors.Join(err, sides[i].down(ctx)) }()
		if err := sides[i].upOf(ctx, fleet.Options{Nodes: 1, Prefix: prefix, GuestsPerNode: -1}); err != nil {
			return err
		}
	}
	netns := sides[0].fleet.Nodes()[0].Netns
	b.say("loading %d routes", fullTable)
	if err := loadFullTable(ctx, netns); err != nil {
		return err
	}
	var agents [2]int
	for i, side := range sides { // so that the peak of memory includes a start with the table, and the CPU time excludes its loading
		f := side.fleet
		if err := errors.Join(f.KillAgent(ctx, "node-1", syscall.SIGTERM), f.StartAgent(ctx, "node-1"), f.AwaitReady(ctx)); err != nil {
			return err
		}
		agents[i] = f.Nodes()[0].Agent.PID
	}
	dump, err := costOfDump(netns)
	if err != nil {
		return err
	}
	time.Sleep(idleSettle)
	shares, memory, err := watchAgents(agents, func() error { return changeRoutes(ctx, netns) })
	if err != nil {
		return err
	}
	shares[0] += 100 * dump.Seconds() / (fullTable * routes.PausePerRoute).Seconds() // dumps are too rare to fall into the span
	b.duration("one dump of a million routes, CPU", dump, "")
	for i, node := range []string{"with a million routes", "without them"} {
		b.report("agent "+node+", CPU", shares[i], "% of core", "")
		b.report("agent "+node+", peak memory", memory[i], "MiB", "")
	}
	b.report("a million routes, CPU of the agent", shares[0]/shares[1], "times", "< 1.5")
	b.report("a million routes, memory of the agent", memory[0]/memory[1], "times", "< 1.2")
	return nil
}

// watchAgents returns the agents' shares of a core during some work, in percent, and their peak memory in MiB.
func watchAgents(pids [2]int, work func() error) (shares, memory [2]float64, err error) {
	var before [2]schedStat
	for i, pid := range pids {
		if before[i], err = readSchedStat(pid); err != nil {
			return shares, memory, err
		}
	}
	began := time.Now()
	err = work()
	for i, pid := range pids {
		after, statErr := readSchedStat(pid)
		peak, memoryErr := mostMemory(pid)
		shares[i], memory[i] = 100*(after.cpu-before[i].cpu).Seconds()/time.Since(began).Seconds(), float64(peak)/(1<<20)
		err = errors.Join(err, statErr, memoryErr)
	}
	return shares, memory, err
}

// costOfDump returns the CPU time in which the agent's code reads all routes.
func costOfDump(netns string) (time.Duration, error) {
	var tracker routes.Tracker
	before := cputime.Used()
	err := nstest.NS{Name: netns}.Do(func() error { _, err := tracker.Summary(); return err })
	return cputime.Used() - before, errors.Join(err, tracker.Close())
}

// bgpRoute returns the arguments of "ip route" for one route of the table.
func bgpRoute(i int) string {
	if i%5 == 0 {
		return fmt.Sprintf("3fff:%x:%x::/48 via fd99::%d proto bgp", i>>16, i&0xffff, 1+i%2)
	}
	return fmt.Sprintf("%d.%d.%d.0/24 via 100.64.0.%d proto bgp", 20+i>>16, i>>8&0xff, i&0xff, 1+i%2)
}

// loadFullTable adds routes to an interface that leads nowhere.
func loadFullTable(ctx context.Context, netns string) error {
	const batch = 20_000 // the memory of ip grows with each line
	lines := bytes.NewBufferString("link add transit up type veth peer name unplugged\nlink set unplugged up\n" +
		"addr add 100.64.0.9/24 dev transit\naddr add fd99::9/64 dev transit nodad\n")
	for i := range fullTable {
		fmt.Fprintln(lines, "route add", bgpRoute(i))
		if (i+1)%batch == 0 {
			if err := runIPBatch(ctx, netns, lines); err != nil {
				return err
			}
		}
	}
	return nil
}

// changeRoutes withdraws and announces routes for routesSpan.
func changeRoutes(ctx context.Context, netns string) error {
	for second := range int(routesSpan / time.Second) {
		var lines bytes.Buffer
		for i := range routeChanges / 2 {
			fmt.Fprintf(&lines, "route del %s\nroute add %[1]s\n", bgpRoute(second*routeChanges+i))
		}
		if err := runIPBatch(ctx, netns, &lines); err != nil {
			return err
		}
		loop.Sleep(ctx, time.Second)
	}
	return nil
}

func runIPBatch(ctx context.Context, netns string, lines io.Reader) error {
	cmd := exec.CommandContext(ctx, "ip", "-n", netns, "-batch", "-")
	cmd.Stdin = lines
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("ip: %w: %s", err, out)
	}
	return nil
}
