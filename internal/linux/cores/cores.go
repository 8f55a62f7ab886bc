// Package cores reads from /proc how busy each core of this machine is. It also reads and writes the kernel's notations for sets of cores.
package cores

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// Time is the time of one core since the boot, in ticks.
type Time struct {
	Core                         int
	Busy, SoftIRQ, Steal, Passed uint64 // Busy includes SoftIRQ; Passed is all time, also idle
}

// ParseStat reads the cores from /proc/stat. Cores that are offline have no line there.
func ParseStat(b []byte) ([]Time, error) {
	const user, idle, iowait, softirq, steal = 0, 3, 4, 6, 7
	var out []Time
	for line := range bytes.Lines(b) {
		name, rest, _ := strings.Cut(string(line), " ")
		number, isCPU := strings.CutPrefix(name, "cpu")
		if !isCPU {
			break // the cores come first, and the lines after them are long
		}
		if number == "" {
			continue // the sum of all cores
		}
		id, err := strconv.Atoi(number)
		ticks, bad := numbers(strings.Fields(rest), 10)
		if err != nil || bad != nil || len(ticks) <= steal {
			return nil, fmt.Errorf("unexpected line %.80q", line)
		}
		t := Time{Core: id, SoftIRQ: ticks[softirq], Steal: ticks[steal]}
		for i := user; i <= steal; i++ { // what follows is the time of guests, which is part of user and nice
			t.Passed += ticks[i]
		}
		t.Busy = t.Passed - ticks[idle] - ticks[iowait] - ticks[steal]
		out = append(out, t)
	}
	if out == nil {
		return nil, errors.New("it names no core")
	}
	return out, nil
}

// Backlog has the counters of one core for packets that it takes from NICs and from other cores.
type Backlog struct {
	Core                         int
	Processed, Dropped, Squeezed uint32 // since the boot; they wrap around
	Waiting                      uint32 // now
}

// ParseSoftnet reads /proc/net/softnet_stat. Linux 5.14 has 13 columns, 6.12 has 15.
func ParseSoftnet(b []byte) ([]Backlog, error) {
	const processed, dropped, squeezed, waiting, id = 0, 1, 2, 11, 12
	var out []Backlog
	for line := range bytes.Lines(b) {
		n, err := numbers(strings.Fields(string(line)), 16)
		if err != nil || len(n) <= id {
			return nil, fmt.Errorf("unexpected line %.80q", line)
		}
		out = append(out, Backlog{Core: int(n[id]), Processed: uint32(n[processed]), Dropped: uint32(n[dropped]), Squeezed: uint32(n[squeezed]),
			Waiting: uint32(n[waiting])})
	}
	if out == nil {
		return nil, errors.New("it is empty")
	}
	return out, nil
}

func numbers(fields []string, base int) ([]uint64, error) {
	out := make([]uint64, len(fields))
	for i, f := range fields {
		var err error
		if out[i], err = strconv.ParseUint(f, base, 64); err != nil {
			return nil, err
		}
	}
	return out, nil
}
