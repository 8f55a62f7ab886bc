// Command probe sends or receives test flows in a network namespace. It prints one JSON object when it is ready, and one for every
// probe.StationOrder that it reads from standard input. It ends when standard input ends.
//
//	probe station ADDR:PORT...         send and receive many flows of numbered UDP packets or TCP records, as the orders say
//	probe wire node|outside MAC...     watch the frames of hardware addresses
//	probe tcpsink ADDR:PORT            accept one connection and count what it brings
//	probe tcpsource FROM TO:PORT RATE  open one connection and write numbered records, RATE a second, until told to stop
//
// The times of UDP packets and frames are the kernel's receive stamps (CLOCK_REALTIME), so they are right however late the process runs.
// The times of records over TCP are those at which the process read them.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/palisade/palisade/internal/testutil/probe"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "probe:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	switch {
	case len(args) > 0 && args[0] == "station":
		return runStation(args[1:])
	case len(args) > 2 && args[0] == "wire":
		return runWire(args[1], args[2:])
	case len(args) == 2 && args[0] == "tcpsink":
		return runTCPSink(args[1])
	case len(args) == 4 && args[0] == "tcpsource":
		return runTCPSource(args[1], args[2], args[3])
	}
	return errors.New("usage: probe station|wire|tcpsink|tcpsource ADDRESSES [RATE]")
}

// serve reports that the probe is ready, and answers orders until standard input ends.
func serve(obey func(probe.StationOrder) (answer any, err error)) error {
	in, out := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	if err := out.Encode(struct{}{}); err != nil {
		return err
	}
	for {
		var o probe.StationOrder
		if err := in.Decode(&o); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		answer, err := obey(o)
		if err != nil {
			return err
		}
		if err := out.Encode(answer); err != nil {
			return err
		}
	}
}

var processStart = time.Now() //nolint:gochecknoglobals // nothing changes it

// pace calls send with 0, 1, 2, … at the given rate, until send returns false or ctx ends. After a pause of the machine it catches up, so
// that the average rate stays the same.
//
// All flows of a process are due at the same moments, because waking up costs more than sending. Each process has moments of its own.
func pace(ctx context.Context, rate int, send func(seq uint64) bool) {
	tick := max(time.Millisecond, time.Second/time.Duration(rate))
	start := processStart.Add(time.Since(processStart).Truncate(tick))
	t := time.NewTimer(tick)
	defer t.Stop()
	for seq := uint64(0); ; {
		due := uint64(time.Since(start).Seconds() * float64(rate))
		for ; seq < due; seq++ {
			if ctx.Err() != nil || !send(seq) {
				return
			}
		}
		t.Reset(tick - time.Since(processStart)%tick)
		select {
		case <-ctx.Done():
			return
		case <-t.C:
		}
	}
}
