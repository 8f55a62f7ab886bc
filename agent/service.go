package agent

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"sync/atomic"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"

	"github.com/palisade/palisade/agent/enforcing"
	"github.com/palisade/palisade/cluster"
	"github.com/palisade/palisade/internal/util/loop"
)

// service tells the service manager that the agent is ready and alive, and sends it a status line. Without NOTIFY_SOCKET it does nothing.
// It resets the watchdog only after a check that passed through the agent's main loops, so an agent that hangs is restarted. The kernel
// keeps enforcing during the restart.
type service struct {
	log      *slog.Logger
	every    time.Duration // time between two checks; a check that takes longer has failed
	watchdog bool
	notify   func(state string) error
	now      atomic.Pointer[look]
}

// look finds out whether the agent is alive, and returns a status line. It is nil while the agent is not ready.
type look func(ctx context.Context) (status string, err error)

// lookEvery is the time between two updates of the status line, unless the service manager's watchdog requires more frequent checks.
const lookEvery = 20 * time.Second

// newService reads the environment variables of the service manager.
func newService(log *slog.Logger) *service {
	s := &service{log: log, every: lookEvery, notify: func(state string) error {
		_, err := daemon.SdNotify(false, state)
		return err
	}}
	switch limit, err := daemon.SdWatchdogEnabled(false); {
	case err != nil:
		log.Warn("the service manager's watchdog is not understood", "err", err)
	case limit > 0:
		const looks = 3 // number of checks within the watchdog's time limit
		s.every, s.watchdog = limit/looks, true
	}
	return s
}

// set replaces the function that checks the agent.
func (s *service) set(l look) { s.now.Store(&l) }

// run reports until ctx ends.
func (s *service) run(ctx context.Context) {
	if os.Getenv("NOTIFY_SOCKET") == "" {
		return
	}
	const soon = 50 * time.Millisecond // until the agent is ready
	ready, reported := false, ""
	for pause := soon; ; {
		if l := s.now.Load(); l != nil {
			status, err := s.look(ctx, *l)
			switch {
			case ctx.Err() != nil:
			case err != nil:
				s.log.Error("the agent does not answer itself", "err", err)
				pause = min(s.every, time.Second)
			case !ready:
				ready, reported, pause = true, status, s.every
				s.tell(daemon.SdNotifyReady + "\nSTATUS=" + status)
			default:
				pause = s.every
				if status != reported {
					reported = status
					s.tell("STATUS=" + status)
				}
			}
			if err == nil && ready && s.watchdog {
				s.tell(daemon.SdNotifyWatchdog)
			}
		}
		if !loop.Sleep(ctx, pause) {
			s.tell(daemon.SdNotifyStopping + "\nSTATUS=stopping; the kernel keeps enforcing")
			return
		}
	}
}

func (s *service) look(ctx context.Context, l look) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, s.every)
	defer cancel()
	return l(ctx)
}

func (s *service) tell(state string) {
	if err := s.notify(state); err != nil {
		s.log.Warn("can't tell the service manager", "err", err)
	}
}

// lookAround checks the loop of the enforcer, the state of the cluster, and the API on its Unix socket.
func (a *Agent) lookAround(fleet *cluster.Cluster, e *enforcing.Enforcer) look {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", a.cfg.API.Socket)
	}
	api := &http.Client{Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}
	return func(ctx context.Context) (string, error) {
		if err := e.Alive(ctx); err != nil {
			return "", fmt.Errorf("the loop that enforces blocks: %w", err)
		}
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://agent/healthz", http.NoBody)
		if err != nil {
			return "", err
		}
		res, err := api.Do(req)
		if err != nil {
			return "", fmt.Errorf("the API: %w", err)
		}
		_, err = io.Copy(io.Discard, res.Body)
		if err = errors.Join(err, res.Body.Close()); err != nil {
			return "", fmt.Errorf("the API: %w", err)
		}
		st := fleet.Status()
		enforced, problem := e.Standing()
		role := "no quorum; enforcing all known blocks"
		switch {
		case st.Quorum && st.Leader == st.Node:
			role = "leads"
		case st.Quorum:
			role = "follows " + st.Leader
		}
		text := fmt.Sprintf("%s; log index %d, enforced %d", role, st.Applied, enforced)
		if problem != "" {
			text += "; " + problem
		}
		return oneLine(text), nil
	}
}

// oneLine joins the lines of a status, because each line of a notification is a separate assignment.
func oneLine(s string) string {
	const limit = 300
	b := []byte(s[:min(len(s), limit)])
	for i := range b {
		if b[i] < ' ' {
			b[i] = ' '
		}
	}
	return string(b)
}
