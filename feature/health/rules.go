package health

import (
	"fmt"
	"strings"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
)

// rule finds one kind of problem.
type rule struct {
	code      string
	figure    string // name of its value for other features, see docs/monitoring.md; "" if they do not get it
	threshold Threshold
	low       bool // small values are bad
	advice    string
	// worst returns the value that is compared with the threshold, and a text that describes it. The text is empty if the value is unknown.
	worst func(f *Figures) (value float64, text string)
}

// rules returns a rule for each threshold. docs/problems.md lists their problems.
func rules(n *Thresholds) []rule {
	return []rule{
		{"cpu_busy", "cpu_busy", n.CPUBusy, false, "Move VMs to other nodes, or limit the CPU time of those that use most.", cpuBusy},
		{"cpu_pressure", "cpu_wait", n.CPUPressure, false,
			"VMs wait for cores. Move some to other nodes, or limit the CPU time of those that use most.", cpuPressure},
		{"softirq_busy", "softirq_busy", n.SoftIRQBusy, false,
			"One core handles too many packets and will lose some. Spread them over more NIC queues (ethtool -L), or with rps_cpus.",
			softIRQBusy},
		{"memory_low", "memory_left", n.MemoryLow, true,
			"When nothing is left, the kernel kills processes, VMs too. Move VMs to other nodes, or see what else uses memory (top).",
			memoryLow},
		{"memory_pressure", "memory_wait", n.MemoryPressure, false,
			"The node swaps instead of working. Move VMs to other nodes, or give them less memory.", memoryPressure},
		{"io_pressure", "disk_wait", n.IOPressure, false, "See which disk is busy (iostat -x 1), and who uses it (iotop).", ioPressure},
		{"disk_full", "disk_left", n.DiskFull, true,
			"When it is full, VMs on it stop, and an agent can't write its state. Delete what nobody needs, or enlarge it.", diskFull},
		{"disk_slow", "disk_latency", n.DiskSlow, false,
			"Look at the load of the disk (iostat -x 1) and at its health (smartctl). For a file server: look at it and at the network to it.",
			diskSlow},
		{"backlog_drops", "packets_dropped", n.BacklogDrops, false,
			"Packets come faster than the cores take them. Spread them over more cores (ethtool -L, rps_cpus), or raise net.core.netdev_max_backlog.", backlogDrops},
		{"nic_loss", "packets_lost", n.NICLoss, false,
			"Find the reason with ethtool -S. For errors, check the cable and the switch port. For drops, enlarge the receive ring (ethtool -G).", nicLoss},
		{"conntrack_full", "conntrack_used", n.ConntrackFull, false,
			"When it is full, new connections are dropped. Raise net.netfilter.nf_conntrack_max, and see who opens so many: palisade traffic --order connections.", conntrackFull},
		{"service_down", "", n.ServiceDown, false,
			"See why with journalctl -u, and start it with systemctl start. If the node does not need it, leave it out of health.services.",
			serviceDown},
	}
}

func cpuBusy(f *Figures) (float64, string) {
	if f.CPU == nil {
		return 0, ""
	}
	return float64(f.CPU.Busy), fmt.Sprintf("all cores together are busy for %.0f %% of the time", f.CPU.Busy)
}

func softIRQBusy(f *Figures) (worst float64, text string) {
	if f.CPU == nil {
		return 0, ""
	}
	for _, c := range f.CPU.Cores {
		if v := float64(c.SoftIRQ); text == "" || v > worst {
			worst, text = v, fmt.Sprintf("core %d handles packets for %.0f %% of the time", c.Core, v)
		}
	}
	return worst, text
}

func cpuPressure(f *Figures) (float64, string) {
	if f.Pressure.CPU == nil {
		return 0, ""
	}
	return f.Pressure.CPU.Some, fmt.Sprintf("tasks wait for a core for %.0f %% of the time", f.Pressure.CPU.Some)
}

func memoryPressure(f *Figures) (float64, string) { return allWait(f.Pressure.Memory, "memory") }

func ioPressure(f *Figures) (float64, string) { return allWait(f.Pressure.IO, "disks") }

func allWait(s *Stall, what string) (float64, string) {
	if s == nil || s.Full == nil {
		return 0, ""
	}
	return *s.Full, fmt.Sprintf("all tasks wait for %s for %.0f %% of the time", what, *s.Full)
}

// memoryLow leaves out huge pages: they are reserved for VMs, and programs can't get them anyway.
func memoryLow(f *Figures) (float64, string) {
	if f.Memory == nil || f.Memory.Total <= f.Memory.HugePages {
		return 0, ""
	}
	left := share(f.Memory.Available, f.Memory.Total-f.Memory.HugePages)
	return left, fmt.Sprintf("%.1f %% of the memory is available (%s)", left, size(f.Memory.Available))
}

func diskFull(f *Figures) (worst float64, text string) {
	for _, d := range f.Disks {
		if d.Space != nil && (text == "" || d.Space.Left < worst) {
			worst, text = d.Space.Left, fmt.Sprintf("the file system of %s has %.1f %% of its space or inodes left", d.Path, d.Space.Left)
		}
	}
	return worst, text
}

func diskSlow(f *Figures) (worst float64, text string) {
	for _, d := range f.Disks {
		if d.Latency != nil && (text == "" || *d.Latency > worst) {
			worst, text = *d.Latency, fmt.Sprintf("a request to the file system of %s takes %.0f ms", d.Path, *d.Latency)
		}
	}
	return worst, text
}

func backlogDrops(f *Figures) (float64, string) {
	if f.Backlog == nil {
		return 0, ""
	}
	return f.Backlog.Dropped, fmt.Sprintf("the cores drop %.0f packets a second because their queues are full", f.Backlog.Dropped)
}

func nicLoss(f *Figures) (worst float64, text string) {
	// Frames of protocols that this node does not know count as dropped. On a quiet NIC, a few of them are a large share of all packets.
	const least = 100 // lost packets a second
	for _, n := range f.NICs {
		v := n.Lost
		if n.Dropped+n.Errors < least {
			v = 0
		}
		if text == "" || v > worst {
			worst, text = v, fmt.Sprintf("%s loses %.1f %% of its packets", n.Name, n.Lost)
		}
	}
	return worst, text
}

func conntrackFull(f *Figures) (float64, string) {
	if f.Conntrack == nil {
		return 0, ""
	}
	full := share(f.Conntrack.Entries, f.Conntrack.Max)
	return full, fmt.Sprintf("the kernel's table of connections is full to %.0f %%", full)
}

func serviceDown(f *Figures) (float64, string) {
	var down []string
	for _, s := range f.Services {
		if s.Down {
			down = append(down, fmt.Sprintf("%s is %s", s.Name, s.State))
		}
	}
	return float64(len(down)), strings.Join(down, ", ")
}

// judge compares a value with its threshold. A problem begins when the value has been beyond the limit for the time of the threshold, and
// ends when the value is better than Recover, so that a value near the limit does not begin and end it again and again.
type judge struct {
	rule
	since   time.Time // since when the value has been beyond the limit; zero if it is not
	lasting bool      // it has been beyond the limit for the time of the threshold
}

// problems returns a problem for each threshold. now returns the present figures.
func problems(n *Thresholds, now func() *Figures) []feature.Problem {
	var out []feature.Problem
	for _, r := range rules(n) {
		if r.threshold.Limit == 0 {
			continue
		}
		j := &judge{rule: r}
		out = append(out, feature.Problem{
			Code: r.code, Severity: fsm.Warning, After: r.threshold.For.Duration, Advice: r.advice,
			Look: func(at time.Time) string { return j.look(at, now()) },
		})
	}
	return out
}

// look returns a text about the problem as soon as the value is beyond the limit. The agent reports the problem only after it has lasted
// for Problem.After.
func (j *judge) look(at time.Time, f *Figures) string {
	value, text := 0.0, ""
	if f != nil {
		value, text = j.worst(f)
	}
	switch {
	case text != "" && j.beyond(value, j.threshold.Limit):
		if j.since.IsZero() {
			j.since = at
		}
		j.lasting = j.lasting || at.Sub(j.since) >= j.threshold.For.Duration
		return text
	case text != "" && j.lasting && j.beyond(value, j.recover()):
		return text
	}
	j.since, j.lasting = time.Time{}, false
	return ""
}

// beyond reports whether a value is as bad as a limit, or worse.
func (j *judge) beyond(value, limit float64) bool {
	if j.low {
		return value <= limit
	}
	return value >= limit
}

func (j *judge) recover() float64 {
	const fifth = 0.2
	switch {
	case j.threshold.Recover != 0:
		return j.threshold.Recover
	case j.low:
		return j.threshold.Limit * (1 + fifth)
	}
	return j.threshold.Limit * (1 - fifth)
}
