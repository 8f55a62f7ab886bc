package container

import (
	"cmp"
	"context"
	"encoding/json"
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// Stop sends the app its stop signal, and kills it after the grace time. Whether an app handles the signal can't be seen from outside:
// tini, for example, neither catches nor blocks it while it waits in sigtimedwait.
func (c *Container) Stop(grace time.Duration) {
	_ = c.init.Signal(stopSignal(c.o.Stop)) // it may have ended
	defer time.AfterFunc(grace, func() { _ = c.init.Kill() }).Stop()
	c.awaitEnd()
}

// awaitEnd waits until the app has ended, and keeps its volume thawed meanwhile. On a frozen volume, an app can't save its data, and
// SIGKILL does not end a process that waits to write. One thaw is not enough, because the service may begin a copy at any time.
func (c *Container) awaitEnd() {
	const thawEvery = 100 * time.Millisecond
	for {
		select {
		case <-c.done:
			return
		case <-time.After(thawEvery):
			c.o.Volume.Thaw()
		}
	}
}

// Signal sends a stop signal, as in Program, to a container that another process has created. It returns when the app or ctx has ended.
func Signal(ctx context.Context, id, dir, name string) {
	r, err := findRuntime(dir)
	if err != nil {
		return
	}
	var state struct{ Pid int }
	out, err := r.command(ctx, "state", id).Output()
	if err != nil || json.Unmarshal(out, &state) != nil || state.Pid <= 1 {
		return // it does not run
	}
	app, _ := os.FindProcess(state.Pid) // never fails on Linux
	for err = app.Signal(stopSignal(name)); err == nil && ctx.Err() == nil; err = app.Signal(unix.Signal(0)) {
		time.Sleep(20 * time.Millisecond)
	}
}

// stopSignal reads the forms of STOPSIGNAL: SIGQUIT, QUIT, 3 and SIGRTMIN+3.
func stopSignal(name string) unix.Signal {
	const firstRealTime, last = 34, 64
	name = strings.TrimPrefix(strings.ToUpper(name), "SIG")
	digits, realTime := strings.CutPrefix(name, "RTMIN")
	number, _ := strconv.Atoi(digits)
	if realTime {
		number += firstRealTime
	}
	if number > 0 && number <= last {
		return unix.Signal(number)
	}
	return cmp.Or(unix.SignalNum("SIG"+name), unix.SIGTERM)
}
