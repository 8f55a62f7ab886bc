package agent

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/coreos/go-systemd/v22/activation"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/agent/certs"
	"github.com/palisade/palisade/httpapi/api"
)

// activated returns the sockets that a service manager passed: those named "api", or all if they have no names. It clears the environment
// variables so that child processes do not use them. The caller closes the sockets.
func activated() []*os.File {
	if os.Getenv("LISTEN_PID") == "" { // a program that starts the agent need not set its process id
		_ = os.Setenv("LISTEN_PID", strconv.Itoa(os.Getpid()))
	}
	return slices.DeleteFunc(activation.Files(true), func(f *os.File) bool {
		if f.Name() == "api" || strings.HasPrefix(f.Name(), "LISTEN_FD_") { // package activation calls unnamed sockets LISTEN_FD_n
			return false
		}
		_ = f.Close()
		return true
	})
}

// listenAPI opens the TCP listeners of the API, which all use TLS. They stay open after ctx ends. listenAPI leaves the passed sockets open,
// so that the next call can use them.
func (w *wiring) listenAPI(ctx context.Context, conf *tls.Config) ([]net.Listener, error) {
	var lns []net.Listener
	for i, f := range w.passed {
		ln, err := net.FileListener(f)
		if err != nil {
			closeAll(lns)
			return nil, fmt.Errorf("socket %d passed by the service manager is not a listening socket: %w", i, err)
		}
		lns = append(lns, tls.NewListener(ln, conf))
	}
	if address := w.cfg.API.Listen; address != "" {
		lns = append(lns, w.optional.listen(ctx, "api.listen", address, conf))
	}
	return lns, nil
}

// listenCallers opens the listeners that features have for their own kinds of callers, such as lent machines, and returns the callers of
// all features.
func (w *wiring) listenCallers(ctx context.Context, features []callersOf, conf *tls.Config) (all []*api.Callers) {
	for _, c := range features {
		if c.address != "" {
			c.Listener = w.optional.listen(ctx, c.feature+".listen", c.address, conf)
			w.plan.undo = append(w.plan.undo, func() { _ = c.Listener.Close() })
		}
		all = append(all, c.Callers)
	}
	return all
}

// listenCustomers opens the listener for the hoster's customers, if the config file asks for one. conf is used unless the listener has a
// certificate of its own.
func (w *wiring) listenCustomers(ctx context.Context, c *api.Customers, conf *tls.Config) {
	if c == nil || c.Address == "" {
		return
	}
	if c.TLSCert != "" {
		conf = certs.TLS(w.certificate("customer", c.TLSCert, c.TLSKey).Get)
	}
	c.Listener = w.optional.listen(ctx, "customer.listen", c.Address, conf)
	w.plan.undo = append(w.plan.undo, func() { _ = c.Listener.Close() })
}

// listenSocket opens the Unix socket for the local command line, which only root can use. It replaces the socket file of a process that has
// ended, but not one that answers. The listener stays open after ctx ends.
func listenSocket(ctx context.Context, path string) (net.Listener, error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return nil, fmt.Errorf("api.socket: %w", err)
	}
	d := net.Dialer{Timeout: time.Second}
	c, err := d.DialContext(ctx, "unix", path)
	switch {
	case err == nil:
		_ = c.Close()
		return nil, fmt.Errorf("api.socket: another agent answers on %s", path)
	case errors.Is(err, os.ErrNotExist):
	case errors.Is(err, unix.ECONNREFUSED):
		if err := os.Remove(path); err != nil {
			return nil, fmt.Errorf("api.socket: %w", err)
		}
	default: // the agent there may be too busy to answer, or ctx has ended: the socket is not known to be dead
		return nil, fmt.Errorf("api.socket: %w", err)
	}
	ln, err := new(net.ListenConfig).Listen(ctx, "unix", path)
	if err != nil {
		return nil, fmt.Errorf("api.socket: %w", err)
	}
	if err := os.Chmod(path, 0o600); err != nil {
		_ = ln.Close()
		return nil, fmt.Errorf("api.socket: %w", err)
	}
	return ln, nil
}

func closeAll[C io.Closer](list []C) {
	for _, c := range list {
		_ = c.Close()
	}
}
