package peer

import (
	"errors"
	"net"
	"os"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// maxUnsent limits the bytes that wait in a socket. Calls share their connection with the log and with files, and on a slow link they
	// would time out behind a full send buffer.
	maxUnsent = 32 << 10
	// maxUnacknowledged is how long a peer may acknowledge nothing before the kernel closes the connection. It ends a stalled snapshot, for
	// which raft would wait in proportion to its size.
	maxUnacknowledged = 20 * time.Second
)

// withSocket calls f with the descriptor of a connection, unless it has none or is closed.
func withSocket(conn net.Conn, f func(fd int)) {
	if c, ok := conn.(syscall.Conn); ok {
		if raw, err := c.SyscallConn(); err == nil {
			_ = raw.Control(func(fd uintptr) { f(int(fd)) })
		}
	}
}

// tuneSocket prepares a connection for a slow link. It ignores errors, because the connection also works without these options.
func tuneSocket(conn net.Conn) {
	withSocket(conn, func(fd int) {
		_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, maxUnsent)
		_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(maxUnacknowledged.Milliseconds()))
	})
}

// roundTrip returns the shortest round-trip time that the kernel has seen on a connection, 0 if it is unknown.
func roundTrip(conn net.Conn) (d time.Duration) {
	withSocket(conn, func(fd int) {
		if info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			d = time.Duration(min(info.Min_rtt, info.Rtt)) * time.Microsecond // without a sample, Min_rtt is the maximum and Rtt is 0
		}
	})
	return d
}

// progressConn turns the deadlines of a TCP connection into limits on the time without progress: a timeout counts from the last time that
// the peer acknowledged data. That includes reads, because the wait for a response begins while the request is still in the send buffer.
// It must be below TLS, which can't continue after a timeout.
type progressConn struct {
	net.Conn
	read, write progressTimeout
}

func (c *progressConn) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

func (c *progressConn) SetReadDeadline(t time.Time) error {
	c.read.set(t)
	return c.Conn.SetReadDeadline(t)
}

func (c *progressConn) SetWriteDeadline(t time.Time) error {
	c.write.set(t)
	return c.Conn.SetWriteDeadline(t)
}

func (c *progressConn) Read(p []byte) (int, error) {
	for {
		n, err := c.Conn.Read(p)
		if !errors.Is(err, os.ErrDeadlineExceeded) || !c.read.extend(c.Conn, c.Conn.SetReadDeadline) {
			return n, err
		}
	}
}

func (c *progressConn) Write(p []byte) (int, error) {
	for written := 0; ; {
		n, err := c.Conn.Write(p[written:])
		written += n
		if !errors.Is(err, os.ErrDeadlineExceeded) || !c.write.extend(c.Conn, c.Conn.SetWriteDeadline) {
			return written, err
		}
	}
}

// progressTimeout is the timeout of one direction of a progressConn.
type progressTimeout struct {
	mu    sync.Mutex
	limit time.Duration
	acked uint64 // bytes, when the deadline last passed
}

func (t *progressTimeout) set(deadline time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.limit = max(time.Until(deadline), 0)
}

// extend sets a later deadline if the peer has acknowledged new data lately, and reports whether it did.
func (t *progressTimeout) extend(conn net.Conn, setDeadline func(time.Time) error) (extended bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	var left time.Duration
	withSocket(conn, func(fd int) {
		if info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO); err == nil && info.Bytes_acked > t.acked {
			t.acked = info.Bytes_acked
			left = t.limit - time.Duration(info.Last_ack_recv)*time.Millisecond
		}
	})
	return left > 0 && setDeadline(time.Now().Add(left)) == nil
}
