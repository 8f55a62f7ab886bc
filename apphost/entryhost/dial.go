package entryhost

import (
	"context"
	"net"
	"time"
)

const (
	// connectTimeout is how long a back may be silent until it counts as unreachable. About eight SYNs are sent in this time.
	connectTimeout = 3 * time.Second
	// firstRedial is the time until the second attempt to connect. It doubles with each attempt.
	firstRedial = 250 * time.Millisecond
)

// dialReplica connects over a line that may lose packets. Linux repeats a SYN only after 1 and 3 seconds, which is too rare to tell loss
// from a dead host in good time. So further attempts start while the first one waits, and the first result counts.
func dialReplica(ctx context.Context, dialer *net.Dialer, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	type result struct {
		conn net.Conn
		err  error
	}
	first, returned := make(chan result), make(chan struct{})
	defer close(returned)
	attempt := func() {
		conn, err := dialer.DialContext(ctx, "tcp", address)
		select {
		case first <- result{conn, err}:
		case <-returned:
			if err == nil {
				_ = conn.Close()
			}
		}
	}
	for pause := firstRedial; ; pause *= 2 {
		go attempt()
		select {
		case r := <-first:
			return r.conn, r.err
		case <-time.After(pause):
		}
	}
}
