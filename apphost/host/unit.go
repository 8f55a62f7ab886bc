package host

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/apphost/placement"
	"github.com/palisade/palisade/internal/util/loop"
)

const (
	startTime = 20 * time.Second // for the process of a unit, on a busy machine
	retryUnit = 5 * time.Second
)

// unit is the process of a back or of all fronts, as the service sees it.
type unit struct {
	dir     string
	command []string // that runs placement.Serve, without the folder
	// prepare returns the orders for the process. It is called again after an error, and when wake is called.
	prepare func(ctx context.Context) (placement.Orders, error)
	report  func(places []hostapi.Place)
	failed  func(err error)
	woken   chan struct{}
	done    chan struct{}   // closed when run has returned
	stop    context.Context //nolint:containedctx // ends when end is called
	end     func()          // tells the process to stop, after which run returns
}

// prepareError is a failure of unit.prepare.
type prepareError struct{ error }

func (e prepareError) Unwrap() error { return e.error }

func newUnit(dir string, command []string) *unit {
	stop, end := context.WithCancel(context.Background())
	u := &unit{dir: dir, command: command, woken: make(chan struct{}, 1), done: make(chan struct{}), stop: stop}
	u.end = func() {
		end()
		u.wake()
	}
	return u
}

func (u *unit) wake() { loop.Wake(u.woken) }

// run starts the process if it does not run, and gives it its orders. It returns true when the process has ended after a call of end. When
// ctx ends, the process goes on by itself.
func (u *unit) run(ctx context.Context) bool {
	defer close(u.done)
	pause := loop.Backoff{First: 50 * time.Millisecond, Longest: retryUnit}
	for ctx.Err() == nil {
		begin := time.Now()
		ended, err := u.talk(ctx)
		if ended {
			return true
		}
		if err != nil && ctx.Err() == nil {
			u.failed(err)
		}
		slow := time.Since(begin) > retryUnit
		if slow {
			pause.Reset() // the process ran well for a while
		}
		wait := pause.Next()
		if slow && errors.As(err, new(prepareError)) { // the leader must see the failure before the next download replaces that report
			wait = retryUnit
		}
		select {
		case <-time.After(wait):
		case <-u.woken:
		case <-ctx.Done():
		}
	}
	return false
}

// talk sends orders to the process and receives its reports. It returns true when the process has ended as ordered.
func (u *unit) talk(ctx context.Context) (bool, error) {
	orders, err := u.orders(ctx)
	if err != nil {
		return false, err
	}
	c, err := u.dial()
	if err != nil && orders.Stop {
		return true, nil // it does not run
	}
	if err != nil {
		c, err = u.start(ctx)
	}
	if err != nil {
		return false, err
	}
	defer c.Close()
	gone, levelKnown := make(chan struct{}), make(chan struct{}, 1)
	isReplica := orders.Back != nil // a new process for the proxies would interrupt all apps of the entry host
	var level atomic.Int64          // of the process; negative until it has reported
	level.Store(-1)
	go func() {
		defer close(gone)
		d := json.NewDecoder(c)
		for {
			var places []hostapi.Place
			if d.Decode(&places) != nil {
				return // the process has ended, or this connection
			}
			u.report(places)
			if isReplica && len(places) > 0 && level.Swap(int64(places[0].Level)) < 0 {
				loop.Wake(levelKnown)
			}
		}
	}()
	to, replace := json.NewEncoder(c), false
	for {
		if tooOldFor(int(level.Load()), orders.Back) {
			u.stopApp(ctx, orders.Back)
			orders, replace = placement.Orders{Stop: true}, true
		}
		if err := to.Encode(orders); err != nil {
			return false, fmt.Errorf("the app's process has ended: %w", err)
		}
		if orders.Stop {
			select {
			case <-gone:
				return !replace, nil
			case <-ctx.Done():
				return false, nil
			}
		}
		select {
		case <-gone:
			return false, errors.New("the app's process has ended unexpectedly and is started again")
		case <-ctx.Done():
			return false, nil
		case <-levelKnown: // a process that is new enough gets the same orders again, which changes nothing
		case <-u.woken:
			if orders, err = u.orders(ctx); err != nil {
				return false, err
			}
		}
	}
}

func (u *unit) orders(ctx context.Context) (placement.Orders, error) {
	ctx, cancel := context.WithCancel(ctx) // end cancels the download of an image
	defer cancel()
	defer context.AfterFunc(u.stop, cancel)() //nolint:contextcheck // u.stop only ends an image that is on its way
	if u.stop.Err() == nil {
		o, err := u.prepare(ctx)
		switch {
		case u.stop.Err() != nil:
		case err != nil:
			return o, prepareError{err}
		default:
			return o, nil
		}
	}
	return placement.Orders{Stop: true}, nil
}

func (u *unit) dial() (net.Conn, error) {
	return net.Dial("unix", filepath.Join(u.dir, placement.Socket)) //nolint:noctx // it does not block
}

// start starts the process and waits until it listens.
func (u *unit) start(ctx context.Context) (net.Conn, error) {
	if err := os.MkdirAll(u.dir, folderMode); err != nil {
		return nil, err
	}
	c := exec.Command(u.command[0], append(u.command[1:len(u.command):len(u.command)], u.dir)...) //nolint:noctx // it outlives this process
	c.Stderr = os.Stderr
	c.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := c.Start(); err != nil {
		return nil, fmt.Errorf("start the app's process: %w", err)
	}
	ended := make(chan error, 1)
	go func() { ended <- c.Wait() }()
	for deadline := time.Now().Add(startTime); time.Now().Before(deadline); {
		if c, err := u.dial(); err == nil {
			return c, nil
		}
		select {
		case err := <-ended:
			return nil, fmt.Errorf("the app's process did not start: %w", err)
		default:
		}
		if !loop.Sleep(ctx, 5*time.Millisecond) {
			return nil, ctx.Err()
		}
	}
	return nil, errors.New("the app's process does not answer")
}
