package libvirt

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	golibvirt "github.com/digitalocean/go-libvirt"
	"github.com/digitalocean/go-libvirt/socket/dialers"
)

var (
	errNoDomain   = errors.New("no such domain")
	errConnection = errors.New("libvirt")
)

// ref identifies a domain in calls to libvirt.
type ref struct {
	id, name string
	dom      golibvirt.Domain
}

func refOf(d golibvirt.Domain) ref { return ref{id: uuid(d.UUID), name: d.Name, dom: d} }

// connection is one connection to libvirt. One goroutine makes all calls, except those for job statistics (see question). If a call takes
// longer than the timeout, the connection is closed. The library can miss that a connection was lost while it was being made, so the socket
// itself is watched (see watchedConn).
type connection struct {
	rpc     *golibvirt.Libvirt
	sock    *watchedConn
	timeout time.Duration
	detach  func() bool // stops the context from closing the socket
	lost    <-chan struct{}
	events  chan ref
	asked   map[string]*question // open questions about the jobs of domains, by id
	ended   context.Context      // of the subscriptions; ends after the socket was closed, so that libvirt is not called to end them
	end     context.CancelFunc
	group   sync.WaitGroup
}

// dial connects to libvirt. The connection is closed when ctx ends.
func dial(ctx context.Context, o Options) (*connection, error) {
	dialer := net.Dialer{Timeout: o.Timeout}
	raw, err := dialer.DialContext(ctx, "unix", o.Socket)
	if folder, name := filepath.Split(o.Socket); err != nil && strings.HasPrefix(name, "libvirt-sock") {
		// If libvirt runs as several daemons, only the optional virtproxyd offers the sockets of libvirtd.
		var modularErr error
		if raw, modularErr = dialer.DialContext(ctx, "unix", folder+"virtqemud"+strings.TrimPrefix(name, "libvirt")); modularErr == nil {
			err = nil
		}
	}
	if err != nil {
		return nil, err
	}
	sock := &watchedConn{Conn: raw, lost: make(chan struct{})}
	c := &connection{
		rpc: golibvirt.NewWithDialer(dialers.NewAlreadyConnected(sock)), sock: sock, timeout: o.Timeout, lost: sock.lost,
		events: make(chan ref), asked: map[string]*question{},
	}
	c.ended, c.end = context.WithCancel(context.Background())
	c.detach = context.AfterFunc(ctx, func() { _ = raw.Close() })
	if err := c.call("connect", func() error { return c.rpc.ConnectToURI(golibvirt.QEMUSystem) }); err != nil {
		c.close()
		return nil, err
	}
	return c, nil
}

// close ends the connection. The library's goroutines end soon afterwards.
func (c *connection) close() {
	c.detach()
	_ = c.sock.Close()
	c.end()
	c.group.Wait()
}

// call makes one call within the timeout, and classifies its error.
func (c *connection) call(what string, f func() error) error {
	timer := time.AfterFunc(c.timeout, func() { _ = c.sock.Close() })
	err := f()
	if !timer.Stop() && err != nil {
		return fmt.Errorf("%w: no answer to %s within %v", errConnection, what, c.timeout)
	}
	return sorted(what, err)
}

// sorted marks the errors that callers distinguish: errNoDomain if libvirt does not know the domain, and errConnection if libvirt has not
// answered. Other errors are from libvirt's answer.
func sorted(what string, err error) error {
	var answer golibvirt.Error
	switch {
	case err == nil:
		return nil
	case golibvirt.IsNotFound(err):
		return errNoDomain
	case errors.As(err, &answer):
		return fmt.Errorf("%s: %w", what, err)
	}
	return fmt.Errorf("%w: %s: %w", errConnection, what, err)
}

// subscribe subscribes to all events after which the known domains may have changed.
func (c *connection) subscribe() error {
	for _, id := range []golibvirt.DomainEventID{
		golibvirt.DomainEventIDLifecycle, golibvirt.DomainEventIDDeviceAdded, golibvirt.DomainEventIDDeviceRemoved,
	} {
		var stream <-chan any
		err := c.call("subscribe", func() (err error) {
			stream, err = c.rpc.SubscribeEvents(c.ended, id, nil)
			return err
		})
		if err != nil {
			return err
		}
		c.group.Go(func() { c.forward(stream) })
	}
	return nil
}

// forward reads a stream until the library closes it, even when nobody needs the events any more. Otherwise the library's goroutine would
// never end.
func (c *connection) forward(stream <-chan any) {
	for e := range stream {
		var d golibvirt.Domain
		switch m := e.(type) {
		case *golibvirt.DomainEventCallbackLifecycleMsg:
			d = m.Msg.Dom
		case *golibvirt.DomainEventCallbackDeviceAddedMsg:
			d = m.Dom
		case *golibvirt.DomainEventCallbackDeviceRemovedMsg:
			d = m.Msg.Dom
		default:
			continue
		}
		select {
		case c.events <- refOf(d):
		case <-c.ended.Done():
		}
	}
}

// drain returns the domains of all waiting events, each once.
func (c *connection) drain(first ref) []ref {
	refs := []ref{first}
	for {
		select {
		case r := <-c.events:
			if !slices.ContainsFunc(refs, func(o ref) bool { return o.id == r.id }) {
				refs = append(refs, r)
			}
		default:
			return refs
		}
	}
}

func (c *connection) ping() error {
	return c.call("ping", func() error { _, err := c.rpc.ConnectGetLibVersion(); return err })
}

// domains lists all domains, or only the active ones.
func (c *connection) domains(active bool) ([]ref, error) {
	var flags golibvirt.ConnectListAllDomainsFlags
	if active {
		flags = golibvirt.ConnectListDomainsActive
	}
	var refs []ref
	err := c.call("list domains", func() error {
		doms, _, err := c.rpc.ConnectListAllDomains(1, flags)
		for _, d := range doms {
			refs = append(refs, refOf(d))
		}
		return err
	})
	if err != nil && !errors.Is(err, errConnection) {
		err = fmt.Errorf("%w: %w", errConnection, err) // nothing can be done without the list
	}
	return refs, err
}

// state returns the state of a domain. If needsJob returns true for it, the state also has the direction of the migration.
func (c *connection) state(r ref, needsJob func(state) bool) (state, error) {
	var s state
	err := c.call("get state", func() (err error) {
		s.state, s.reason, err = c.rpc.DomainGetState(r.dom, 0)
		return err
	})
	if err != nil {
		return s, err
	}
	if golibvirt.DomainState(s.state) == golibvirt.DomainShutoff {
		err = c.call("get persistence", func() error {
			yes, err := c.rpc.DomainIsPersistent(r.dom)
			s.persistent = yes != 0
			return err
		})
		return s, err
	}
	if needsJob(s) {
		s.receiving, err = c.receiving(r)
	}
	return s, err
}

const (
	// jobPatience is how long the method receiving waits for libvirt's answer about a job. On a busy node, that can take a while.
	jobPatience = time.Second
	// maxAsked limits the open questions. libvirt reads at most five requests of one client at a time, of any kind.
	maxAsked = 3
)

// question is a call for the statistics of a domain's job. libvirt answers it only when the domain is no longer busy.
type question struct {
	result  chan error  // buffered
	settled atomic.Bool // answered or given up: whichever comes first sets it
}

// receiving reports whether the domain is being received by a migration. libvirt has no query for that, but it refuses the statistics of
// such a job at once, with a special error code ("available only on the source"). If the domain takes long to start or to leave, libvirt
// answers only afterwards. The other domains must not wait for this answer, so after jobPatience the result is false.
func (c *connection) receiving(r ref) (bool, error) {
	open := 0
	for id, q := range c.asked {
		if len(q.result) > 0 {
			delete(c.asked, id) // that answer was about an earlier state
		} else {
			open++
		}
	}
	if c.asked[r.id] != nil || open >= maxAsked {
		return false, nil
	}
	q := &question{result: make(chan error, 1)}
	c.group.Go(func() {
		_, _, err := c.rpc.DomainGetJobStats(r.dom, 0)
		q.result <- err
		if !q.settled.CompareAndSwap(false, true) { // the answer came late: read the domain again
			select {
			case c.events <- r:
			case <-c.ended.Done():
			}
		}
	})
	var err error
	select {
	case err = <-q.result:
	case <-time.After(jobPatience):
		if q.settled.CompareAndSwap(false, true) {
			c.asked[r.id] = q
			return false, nil
		}
		err = <-q.result
	}
	err = sorted("get job", err)
	var answer golibvirt.Error
	if errors.As(err, &answer) {
		return golibvirt.ErrorNumber(answer.Code) == golibvirt.ErrOperationUnsupported, nil
	}
	return false, err
}

func (c *connection) xml(r ref) (text string, err error) {
	err = c.call("get XML", func() (err error) {
		text, err = c.rpc.DomainGetXMLDesc(r.dom, 0)
		return err
	})
	return text, err
}

// watchedConn closes lost when reading from the connection has failed.
type watchedConn struct {
	net.Conn
	once sync.Once
	lost chan struct{}
}

func (w *watchedConn) Read(p []byte) (int, error) {
	n, err := w.Conn.Read(p)
	if err != nil {
		w.once.Do(func() { close(w.lost) })
	}
	return n, err
}
