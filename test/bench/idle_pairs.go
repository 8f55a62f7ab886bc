package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
)

// idlePairs compares an idle leader with that of an earlier release. Both fleets run at the same time, so that other load on the machine
// affects them alike. Fleets of one build differ too, so it reports the medians of several pairs.
func (b *bench) idlePairs(ctx context.Context) error {
	if b.earlier == "" {
		b.say("no comparison with an earlier release: that needs -earlier")
		return nil
	}
	const pairs = 5
	var shares, wakeups [2][]float64
	for range pairs {
		used, err := b.watchIdleLeaders(ctx)
		if err != nil {
			return err
		}
		b.say("CPU time in %v: %v in this build, %v in the earlier one", idleSpan, used[0].cpu, used[1].cpu)
		for i, u := range used {
			shares[i] = append(shares[i], 100*u.cpu.Seconds()/idleSpan.Seconds())
			wakeups[i] = append(wakeups[i], float64(u.timeslices)/idleSpan.Seconds())
		}
	}
	for i, build := range []string{"this build", "the earlier build"} {
		b.report("idle leader of "+build+", CPU", median(shares[i]), "% of core", "")
		b.report("idle leader of "+build+", wake-ups of threads", median(wakeups[i]), "a second", "")
	}
	return nil
}

// watchIdleLeaders brings up a fleet of this build and one of the earlier build, and returns what their leaders use in idleSpan.
func (b *bench) watchIdleLeaders(ctx context.Context) (used [2]schedStat, err error) {
	sides := [2]*bench{{options: b.options}, {options: b.options}}
	sides[1].binary = b.earlier
	var leaders [2]int
	for i, prefix := range []string{"palpair", "palearlier"} {
		defer func() { err = errors.Join(err, sides[i].down(ctx)) }()
		if err := sides[i].upOf(ctx, fleet.Options{Nodes: 3, Prefix: prefix, GuestsPerNode: -1}); err != nil {
			return used, err
		}
		if leaders[i], err = sides[i].leaderPID(ctx); err != nil {
			return used, err
		}
	}
	time.Sleep(idleSettle)
	var before [2]schedStat
	for i, pid := range leaders {
		if before[i], err = readSchedStat(pid); err != nil {
			return used, err
		}
	}
	time.Sleep(idleSpan)
	for i, pid := range leaders {
		after, err := readSchedStat(pid)
		if err != nil {
			return used, err
		}
		used[i] = schedStat{cpu: after.cpu - before[i].cpu, timeslices: after.timeslices - before[i].timeslices}
	}
	return used, nil
}

func (b *bench) leaderPID(ctx context.Context) (int, error) {
	status, err := b.clients[0].Status(ctx)
	if err != nil {
		return 0, err
	}
	for _, n := range b.fleet.Nodes() {
		if n.Name == status.Leader {
			return n.Agent.PID, nil
		}
	}
	return 0, errors.New("the fleet has no leader")
}

// schedStat has the scheduler's counters of all threads of a process. They are finer than the ticks that usage reads.
type schedStat struct {
	cpu        time.Duration
	timeslices int64 // how often a thread was put on a core
}

func readSchedStat(pid int) (sum schedStat, err error) {
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", pid))
	if len(files) == 0 {
		return sum, fmt.Errorf("process %d has ended, or the kernel lacks CONFIG_SCHED_INFO", pid)
	}
	for _, file := range files {
		line, err := os.ReadFile(file)
		if err != nil {
			return sum, err
		}
		var running, waiting, timeslices int64
		if _, err := fmt.Sscan(string(line), &running, &waiting, &timeslices); err != nil {
			return sum, fmt.Errorf("%s: %w", file, err)
		}
		sum.cpu += time.Duration(running)
		sum.timeslices += timeslices
	}
	return sum, nil
}
