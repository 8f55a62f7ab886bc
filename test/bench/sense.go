package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/feature/sense"
)

const (
	floodThreshold = 10_000 // packets a second to a VM; one slow core must be able to send twice as many
	floodRate      = 2 * floodThreshold
	floodSpan      = 12 * time.Second
	floods         = 3 // each at a different guest
)

// sense measures how much CPU time it takes to count packets and to evaluate the counts, and how long it takes to detect a flood. It
// compares this with FastNetMon, which gets the same packets.
func (b *bench) sense(ctx context.Context) (err error) {
	costs, err := b.counting(ctx)
	if err != nil {
		return err
	}
	b.say("flooding a guest, with FastNetMon beside the agent")
	if _, err := exec.LookPath("fastnetmon"); err != nil {
		return fmt.Errorf("%w (deploy/install-deps.sh bench installs it)", err)
	}
	b.fleet, err = fleet.Up(ctx, fleet.Options{Dir: filepath.Join(b.dir, "sense"), Binary: b.binary, Nodes: 1, Prefix: "palsense",
		GuestsPerNode: floods, LogLevel: "warn"})
	if err != nil {
		return errors.Join(err, b.down(ctx))
	}
	defer func() { err = errors.Join(err, b.down(ctx)) }()
	return b.beside(ctx, costs)
}

const (
	countingPrefix   = "counting a packet (empty: the kernel's share), "
	countingWith1000 = countingPrefix + "udp/interfaces=1000"
	copying          = "copying a packet to a program, as FastNetMon lets the kernel do"
)

// counting runs the benchmarks of feature/sense, and returns their figures by name.
func (b *bench) counting(ctx context.Context) (map[string]float64, error) {
	figures := map[string]float64{}
	for _, part := range []struct {
		say, dir, run, time string
		figure              *regexp.Regexp
		name, unit, target  string
	}{
		{
			"counting packets in the kernel", "./feature/sense/count", "^BenchmarkPacket$/^(udp|one-source|empty)$", "2000x",
			regexp.MustCompile(`(?m)^BenchmarkPacket/(\S+?)(?:-\d+)?\s.*?([-\d.]+) ns/packet-cost`),
			countingPrefix, "ns", "",
		},
		{
			"copying packets", "./feature/sense/count", "^BenchmarkCopy$", "2000x",
			regexp.MustCompile(`(?m)^BenchmarkCopy()(?:-\d+)?\s.*?([-\d.]+) ns/packet-cost`),
			copying, "ns", "",
		},
		{
			"reading and judging the counts of a node", "./feature/sense", "^BenchmarkLooking$", "20x",
			regexp.MustCompile(`(?m)^BenchmarkLooking/(\S+?)(?:-\d+)?\s.*?([-\d.]+) %core`),
			"reading and judging, ", "% of core", "<= 0.5 idle, <= 1 with 500",
		},
	} {
		b.say("%s", part.say)
		cmd := exec.CommandContext(ctx, "unshare", "--net", "go", "test", "-count=1", "-timeout=10m", "-run=^$", "-bench="+part.run,
			"-benchtime="+part.time, part.dir)
		out, err := cmd.CombinedOutput()
		if err != nil {
			return nil, fmt.Errorf("%s: %w\n%s", cmd, err, out)
		}
		found := part.figure.FindAllSubmatch(out, -1)
		for _, m := range found {
			v, err := strconv.ParseFloat(string(m[2]), 64)
			if err != nil {
				return nil, err
			}
			name := part.name + string(m[1])
			figures[name] = v
			b.report(name, v, part.unit, part.target)
		}
		if len(found) == 0 {
			return nil, fmt.Errorf("%s gave no figures:\n%s", cmd, out)
		}
	}
	return figures, nil
}

// beside compares the agent with FastNetMon while it floods one guest after the other, at twice the threshold of both programs. costs has
// the figures that the method counting returned.
func (b *bench) beside(ctx context.Context, costs map[string]float64) error {
	node := b.fleet.Nodes()[0]
	settled := time.Now().Add(time.Minute) // an agent grows until each of its periodic tasks has run
	if err := b.fleet.Call(ctx, node.Name, "PUT", "/v1/ceilings/fleet", sense.Thresholds{"udp_flood": floodThreshold}, nil); err != nil {
		return err
	}
	other, err := b.startFastNetMon(ctx, b.fleet, node.Name, floodThreshold)
	if err != nil {
		return err
	}
	defer other.stop()
	time.Sleep(time.Until(settled))
	_, idle, err := usage(node.Agent.PID)
	if err != nil {
		return err
	}
	var ours, theirs []time.Duration
	var perPacket []float64
	first := time.Now()
	for i, guest := range b.fleet.Status().Guests {
		// Both programs read their counters at fixed intervals, so the floods begin at different times within a second.
		time.Sleep(time.Until(first.Add(time.Duration(i) * (floodSpan + time.Second/floods))))
		b.say("flood %d of %d", i+1, floods)
		before, err := other.cpu()
		if err != nil {
			return err
		}
		f, err := b.startFlood(ctx, net.JoinHostPort(guest.Addresses[0], "9"), floodRate, floodSpan)
		if err != nil {
			return err
		}
		alarm, err := b.incident(ctx, node.Name, guest.VM, f.begin)
		if err != nil {
			return errors.Join(err, f.cmd.Process.Kill(), f.cmd.Wait())
		}
		ours = append(ours, alarm)
		sent, err := f.end()
		if err != nil {
			return err
		}
		after, err := other.cpu()
		if err != nil {
			return err
		}
		perPacket = append(perPacket, float64((after-before-other.idle(time.Since(f.begin))).Nanoseconds())/float64(sent))
		if alarm, err = other.alarm(f.begin); err != nil {
			return err
		}
		theirs = append(theirs, alarm)
	}
	b.duration("flood at twice the threshold -> incident in the API, median", quantile(ours, 0.5), "<= 0.7 s")
	b.duration("the same, slowest", slices.Max(ours), "")
	b.duration("FastNetMon's alarm, median", quantile(theirs, 0.5), "")
	b.report("time to the alarm, FastNetMon's by ours", quantile(theirs, 0.5).Seconds()/quantile(ours, 0.5).Seconds(), "times", ">= 3")
	own := median(perPacket)
	b.report("FastNetMon's own CPU time for a packet, median", own, "ns", "")
	b.report("CPU time for a packet, FastNetMon's with copying by ours with 1,000 VMs", (own+costs[copying])/costs[countingWith1000], "times",
		">= 3")
	_, mine, err := usage(node.Agent.PID)
	if err != nil {
		return err
	}
	_, its, err := usage(other.cmd.Process.Pid)
	if err != nil {
		return err
	}
	b.report("resident memory of the whole agent, idle", float64(idle)/(1<<20), "MiB", "")
	b.report("the same after the floods", float64(mine)/(1<<20), "MiB", "")
	b.report("resident memory of FastNetMon", float64(its)/(1<<20), "MiB", "")
	b.report("memory, FastNetMon's by ours", float64(its)/float64(mine), "times", ">= 3")
	return nil
}

// incident waits until the API lists an incident of a VM, and returns the time since the first packet.
func (b *bench) incident(ctx context.Context, node, vm string, first time.Time) (time.Duration, error) {
	for time.Since(first) < floodSpan {
		var all sense.Incidents
		if err := b.fleet.Call(ctx, node, "GET", "/v1/incidents?vm="+vm, nil, &all); err != nil {
			return 0, err
		}
		if len(all.Items) > 0 {
			return time.Since(first), nil
		}
		time.Sleep(5 * time.Millisecond)
	}
	return 0, errors.New("a flood of twice the ceiling is not an incident")
}
