// Package placement runs what a host is assigned: a unit has one replica, or all proxies of an entry host. Each unit is a process of its
// own, so that apps go on while the service that gives it its orders is restarted or upgraded. The unit and the service talk over a Unix
// socket in the unit's folder.
package placement

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/palisade/palisade/apphost/entryhost"
	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/apphost/image"
	"github.com/palisade/palisade/internal/util/loop"
)

// Orders are what a unit has to run.
type Orders struct {
	Back   *Replica `json:"back,omitempty"`
	Fronts []Proxy  `json:"fronts,omitempty"`
	// BackWithFiles replaces Back. Only a service of 0.11.0 sends it, which this process meets after a downgrade.
	BackWithFiles *Replica `json:"back_with_files,omitempty"`
	// Certificates and Thumbprint are for the domains of all fronts.
	Certificates []entryhost.Certificate `json:"certificates,omitempty"`
	Thumbprint   string                  `json:"thumbprint,omitempty"`
	// Stop: the unit ends, with all that it runs. Its folder stays.
	Stop bool `json:"stop,omitempty"`
}

// Replica is an assignment with what the host adds to it.
type Replica struct {
	hostapi.Back

	Key     []byte            `json:"private_key"` // of the tunnel
	Secrets map[string]string `json:"secrets"`     // the decrypted Environment
	Files   string            `json:"files"`       // folder with the image's files
	Config  image.Config      `json:"config"`
	Idle    string            `json:"idle,omitempty"` // why the app may not run now. Then only the ID is needed
	Upload  int64             `json:"upload"`         // bytes a second that the app may send; 0: no limit

	Contents map[string][]byte `json:"contents,omitempty"` // the decrypted ConfigFiles, by their paths
}

// Proxy is an assignment with what the host adds to it.
type Proxy struct {
	hostapi.Front

	Key []byte `json:"private_key"` // of the tunnel
}

const (
	// Socket is the name of a unit's socket in its folder.
	Socket = "socket"
	// refresh is how often usage is reported while nothing else changes.
	refresh = 10 * time.Second
	// pace is the shortest time between two reports: apps can write many lines.
	pace = 50 * time.Millisecond
)

// runner is a back or the fronts.
type runner interface {
	set(o Orders)
	// places returns the state of each place, with the log lines whose numbers are higher than after.
	places(after uint64) []hostapi.Place
	// run works until ctx ends. A back returns only after its app has ended.
	run(ctx context.Context)
}

// Serve runs the unit with this folder until it is ordered to stop, or ctx ends.
func Serve(ctx context.Context, dir string, log *slog.Logger) error {
	path := filepath.Join(dir, Socket)
	if c, err := net.Dial("unix", path); err == nil { //nolint:noctx // it does not block
		return errors.Join(errors.New("this unit runs already"), c.Close())
	}
	if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	l, err := net.Listen("unix", path) //nolint:noctx // it does not block
	if err != nil {
		return err
	}
	defer l.Close()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	u := &unit{dir: dir, log: log, stop: cancel, changed: make(chan struct{}, 1)}
	go func() {
		<-ctx.Done()
		_ = l.Close()
	}()
	for {
		c, err := l.Accept()
		if err != nil {
			break
		}
		u.talk(ctx, c)
	}
	u.running.Wait()
	return nil
}

type unit struct {
	dir     string
	log     *slog.Logger
	stop    func()
	changed chan struct{}
	running sync.WaitGroup

	runner runner // nil until the first orders
	last   net.Conn
}

// talk takes orders from the service and tells it the state, until the connection or ctx ends. When ctx ends, the connection stays open
// until this process has ended, because the service takes the end of the connection for the end of the app.
func (u *unit) talk(ctx context.Context, c net.Conn) {
	u.last = c // a reference, or the garbage collector would close it
	defer func() {
		if ctx.Err() == nil {
			_ = c.Close()
		}
	}()
	orders := make(chan Orders)
	go func() {
		defer close(orders)
		d := json.NewDecoder(c)
		for {
			var o Orders
			if err := d.Decode(&o); err != nil {
				if !errors.Is(err, io.EOF) && ctx.Err() == nil {
					u.log.Warn("read the service's orders", "err", err)
				}
				return
			}
			select {
			case orders <- o:
			case <-ctx.Done():
				return
			}
		}
	}()
	var last uint64
	to := json.NewEncoder(c)
	tick := time.NewTicker(refresh)
	defer tick.Stop()
	for {
		select {
		case o, ok := <-orders:
			if !ok {
				return
			}
			u.order(ctx, o)
		case <-u.changed:
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		if u.runner == nil {
			continue
		}
		places := u.runner.places(last)
		for i := range places {
			places[i].Level = hostapi.Level
		}
		if err := to.Encode(places); err != nil {
			return // the service has gone; the next one gets the lines again
		}
		for _, p := range places {
			for _, l := range p.Log {
				last = max(last, l.Number)
			}
		}
		loop.Sleep(ctx, pace)
	}
}

func (u *unit) order(ctx context.Context, o Orders) {
	if o.Stop {
		u.stop()
		return
	}
	o.Back = cmp.Or(o.BackWithFiles, o.Back)
	if u.runner != nil {
		u.runner.set(o)
		return
	}
	notify := func() { loop.Wake(u.changed) }
	if o.Back != nil {
		u.runner = newReplica(u.dir, u.log, notify)
	} else {
		u.runner = newProxies(u.dir, u.log, notify)
	}
	u.runner.set(o)
	u.running.Go(func() { u.runner.run(ctx) })
}
