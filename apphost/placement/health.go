package placement

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/netip"
	"time"

	"github.com/palisade/palisade/apphost/container"
	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/apphost/image"
	"github.com/palisade/palisade/apphost/tunnel"
	"github.com/palisade/palisade/internal/util/loop"
)

const (
	pollEvery = 20 * time.Millisecond // until the port is open
	// patience is how long an app gets to open its port before its state says why it can't be reached.
	patience = 5 * time.Second
	// workerTime is how long an app without a port must have run until it counts as started.
	workerTime = 3 * time.Second
	// checkEvery is the pause between two requests to a healthy app, and recheckEvery that after a check has failed.
	checkEvery, recheckEvery = 5 * time.Second, time.Second
	// slowAfter is how long a request may be unanswered until other copies get the visitors. The copy may only be busy, so it is restarted
	// only after the app's timeout.
	slowAfter = 2 * time.Second
	// warmUpTime is how long an app may answer with errors after it has opened its port, and sickTime how long it may do so later.
	warmUpTime, sickTime = time.Minute, 10 * time.Second
	// lastResortAfter is when a failing copy is restarted even though no other copy is healthy. Each copy waits between one and two times
	// as long, so that they do not all restart together.
	lastResortAfter = 10 * time.Minute
)

// health is the state of a running container.
type health struct {
	state  hostapi.State // Starting until a check has passed
	sick   bool          // the last check has failed, after one had passed
	reason string
}

// check is a way to find out whether an app works.
type check struct {
	run func(context.Context) error
	// every is the pause after a check has passed, and timeout the limit of one check.
	every, timeout time.Duration
	// slow is the time after which a check that still runs makes the app sick; 0: never.
	slow time.Duration
	// An app is restarted if it has failed all checks for warmUp since it opened its port, or for sickFor since it passed one; but see
	// notReadyError.
	warmUp, sickFor time.Duration
}

// notReadyError is the result of a check that the app has answered with an error. If the app was healthy before, the cause is likely
// outside, such as its database. So it is restarted only if other copies are healthy.
type notReadyError struct{ error }

// checker checks the health of one container.
type checker struct {
	listening func() error
	check     func() check // by the present orders
	sickAlone func() bool  // see hostapi.Back
}

func newChecker(wanted func() *Replica, c *container.Container, link *tunnel.Tunnel) checker {
	first, began := wanted(), time.Now()
	listening := func() error {
		switch {
		case first.Worker && !first.Once && time.Since(began) < workerTime:
			return errors.New("it has just started")
		case first.Worker || first.Once:
			return nil
		}
		return c.Listening(first.Port)
	}
	requests := &healthRequests{dial: link.Dial}
	sickAlone := func() bool { return wanted().SickAlone }
	return checker{listening: listening, sickAlone: sickAlone, check: func() check {
		switch want := wanted(); {
		case want.Health == "" || want.Health == hostapi.HealthPort || len(want.Addresses) == 0 || want.Once,
			want.Worker && want.Config.Health == nil:
			// An app that has no other check is not restarted, because it may close its port on purpose.
			const never = 1<<63 - 1
			isOpen := func(context.Context) error { return listening() }
			return check{run: isOpen, every: checkEvery, timeout: time.Minute, warmUp: never, sickFor: never}
		case want.Health == hostapi.HealthAuto && want.Config.Health != nil:
			return commandCheck(want.Config.Health, c)
		default:
			return requests.check(want)
		}
	}}
}

// commandCheck runs the HEALTHCHECK of an image, with Docker's defaults.
func commandCheck(h *image.HealthCheck, c *container.Container) check {
	const usual, retries = 30 * time.Second, 3
	every := max(time.Second, cmp.Or(h.Interval, usual))
	sickFor := every * time.Duration(min(max(cmp.Or(h.Retries, retries), 1), 100))
	return check{
		every: every, timeout: max(time.Second, cmp.Or(h.Timeout, usual)), warmUp: max(h.StartPeriod+sickFor, sickTime), sickFor: sickFor,
		run: func(ctx context.Context) error {
			err := c.Exec(ctx, h.Args)
			if err == nil {
				return nil
			}
			err = fmt.Errorf("the image's HEALTHCHECK fails: %w", err)
			if ctx.Err() != nil { // it hangs
				return err
			}
			return notReadyError{err}
		},
	}
}

// run sends the app's health to results until ctx ends. It returns an error when the app must be restarted.
func (k checker) run(ctx context.Context, results chan<- health) error {
	send := func(h health) {
		select {
		case results <- h:
		case <-ctx.Done():
		}
	}
	for began := time.Now(); ; {
		err, pause := k.listening(), pollEvery
		if err == nil {
			break
		}
		if time.Since(began) > patience {
			send(health{state: hostapi.Starting, reason: err.Error()})
			pause = recheckEvery
		}
		if !loop.Sleep(ctx, pause) {
			return nil
		}
	}
	state, lastResort := hostapi.Starting, lastResortAfter+rand.N(lastResortAfter)
	var failing, silent time.Time // since when all checks have failed, and since when none was answered
	var fastest time.Duration     // of the checks that have passed
	for {
		c, began := k.check(), time.Now()
		if c.slow > 0 {
			c.slow += 2 * fastest // with a distant database, a healthy app takes seconds
		}
		err := c.once(ctx, func() {
			send(health{state: state, sick: state == hostapi.Running, reason: "the app is slow to answer its health check"})
		})
		pause, limit := c.every, c.sickFor
		if state == hostapi.Starting {
			limit = c.warmUp
		}
		failing, silent = cmp.Or(failing, began), cmp.Or(silent, began)
		if err == nil || errors.As(err, new(notReadyError)) && k.listening() == nil {
			silent = time.Time{}
		}
		dead := !silent.IsZero() && time.Since(silent) >= limit
		restartMayHelp := state == hostapi.Starting || k.sickAlone() || time.Since(failing) >= lastResort
		switch {
		case ctx.Err() != nil:
			return nil //nolint:nilerr // a check that was interrupted says nothing about the app
		case err == nil:
			if took := time.Since(began); state == hostapi.Starting || took < fastest {
				fastest = took
			}
			state, failing = hostapi.Running, time.Time{}
			send(health{state: state})
		case dead, restartMayHelp && time.Since(failing) >= limit:
			return err
		default:
			send(health{state: state, sick: state == hostapi.Running, reason: err.Error()})
			pause = min(recheckEvery, pollEvery+time.Since(failing)/2)
		}
		if !loop.Sleep(ctx, pause) {
			return nil
		}
	}
}

// once runs the check, and calls slow if that takes long.
func (c *check) once(ctx context.Context, slow func()) error {
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	if c.slow == 0 {
		return c.run(ctx)
	}
	result := make(chan error, 1)
	go func() { result <- c.run(ctx) }()
	select {
	case err := <-result:
		return err
	case <-time.After(c.slow):
		slow()
		return <-result
	}
}

// notReadySign tells fronts that a container should get no requests, see hostapi.NotReadyPort.
type notReadySign struct {
	link     *tunnel.Tunnel
	address  netip.AddrPort
	log      *slog.Logger
	listener net.Listener // nil while the sign is not shown
	failed   bool         // an error was logged
}

func (s *notReadySign) show(shown bool) {
	if !shown && s.listener != nil {
		_ = s.listener.Close()
		s.listener = nil
	}
	if !shown || s.listener != nil {
		return
	}
	l, err := s.link.Listen(s.address)
	if err != nil {
		if !s.failed {
			s.log.Warn("entry hosts can't see that the app is not ready", "err", err)
		}
		s.failed = true
		return
	}
	s.listener = l
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			_ = c.Close()
		}
	}()
}
