package agent

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/loop"
)

// optionalParts starts the listeners, files and outside services without which the agent can still block and unblock.
type optionalParts struct {
	starts  []part   // named by their keys in the config
	failing sync.Map // the last error, by key
}

// add has start called until it succeeds. It must be called before run.
func (o *optionalParts) add(key string, start func(context.Context) error) {
	o.starts = append(o.starts, part{key, start})
}

func (o *optionalParts) run(ctx context.Context) error {
	var starting sync.WaitGroup
	for _, p := range o.starts {
		starting.Go(func() { o.retry(ctx, p) })
	}
	starting.Wait()
	<-ctx.Done()
	return nil
}

func (o *optionalParts) retry(ctx context.Context, p part) {
	defer o.failing.Delete(p.name)
	backoff := loop.Backoff{First: time.Second, Longest: 15 * time.Second}
	for err := p.run(ctx); err != nil; err = p.run(ctx) {
		o.failing.Store(p.name, err)
		if !loop.Sleep(ctx, backoff.Next()) {
			return
		}
	}
}

func (o *optionalParts) problem() feature.Problem {
	return feature.Problem{
		Code: "start_incomplete", Severity: fsm.Warning,
		Advice: "Free the port, or fix the file or service that is named. The agent keeps trying, and needs no restart.",
		Look: func(time.Time) string {
			var lines []string
			for key, err := range o.failing.Range {
				lines = append(lines, fmt.Sprintf("%s does not work: %s", key, err))
			}
			slices.Sort(lines)
			return strings.Join(lines, "; ")
		},
	}
}

// listen returns a TLS listener. If its address is not available now, it accepts connections as soon as it is.
func (o *optionalParts) listen(ctx context.Context, key, address string, conf *tls.Config) net.Listener {
	l := &lateListener{address: address, decided: make(chan struct{})}
	if l.bind(ctx) != nil {
		o.add(key, l.bind)
	}
	return tls.NewListener(l, conf)
}

// lateListener is a TCP listener that can be served before it is bound.
type lateListener struct {
	address string
	decide  sync.Once
	decided chan struct{} // closed by the first successful bind, or by Close
	bound   net.Listener  // nil if Close came first
}

func (l *lateListener) bind(ctx context.Context) error {
	ln, err := new(net.ListenConfig).Listen(ctx, "tcp", l.address)
	if err != nil {
		return err
	}
	l.decide.Do(func() {
		l.bound = ln
		close(l.decided)
	})
	if l.bound != ln {
		return ln.Close()
	}
	return nil
}

func (l *lateListener) Accept() (net.Conn, error) {
	<-l.decided
	if l.bound == nil {
		return nil, net.ErrClosed
	}
	return l.bound.Accept()
}

func (l *lateListener) Close() error {
	l.decide.Do(func() { close(l.decided) })
	if l.bound == nil {
		return nil
	}
	return l.bound.Close()
}

func (l *lateListener) Addr() net.Addr {
	select {
	case <-l.decided:
		if l.bound != nil {
			return l.bound.Addr()
		}
	default:
	}
	return &net.TCPAddr{}
}
