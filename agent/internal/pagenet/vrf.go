// Package pagenet makes the page of redirects reachable in VRFs, and notices when its visitors get no answer.
package pagenet

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/internal/node/links"
)

// VRFListener accepts the page's connections in all VRFs. The kernel delivers a VRF's packets only to sockets that are bound to it. Its
// methods are safe for concurrent use.
type VRFListener struct {
	port     uint16
	accepted chan acceptResult
	closed   chan struct{}
	workers  sync.WaitGroup

	mu      sync.Mutex
	sockets map[int]net.Listener // by the ifindex of the VRF; nil after Close
}

type acceptResult struct {
	conn net.Conn
	err  error
}

// NewVRFListener returns a listener that has no sockets until Update is called.
func NewVRFListener(port uint16) *VRFListener {
	return &VRFListener{port: port, accepted: make(chan acceptResult), closed: make(chan struct{}), sockets: map[int]net.Listener{}}
}

// Update opens a socket for each VRF among the node's interfaces, and closes those of VRFs that are gone.
func (l *VRFListener) Update(ctx context.Context, all []links.Link) (failed error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.sockets == nil {
		return nil
	}
	var vrfs []int
	for _, link := range all {
		if link.Kind != "vrf" {
			continue
		}
		vrfs = append(vrfs, link.Index)
		if l.sockets[link.Index] != nil {
			continue
		}
		socket, err := l.listen(ctx, link.Index)
		if err != nil {
			failed = fmt.Errorf("the page of redirects can't be served in VRF %s: %w", link.Name, err)
			continue
		}
		l.sockets[link.Index] = socket
		l.workers.Go(func() { l.acceptFrom(socket) })
	}
	for index, socket := range l.sockets {
		if !slices.Contains(vrfs, index) {
			_ = socket.Close()
			delete(l.sockets, index)
		}
	}
	return failed
}

func (l *VRFListener) listen(ctx context.Context, ifindex int) (net.Listener, error) {
	config := net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) (failed error) {
		err := c.Control(func(fd uintptr) {
			failed = errors.Join(
				unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_BINDTOIFINDEX, ifindex),
				unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_REUSEPORT, 1), // page.Listen has the port outside of VRFs
				unix.SetsockoptInt(int(fd), unix.SOL_IP, unix.IP_TRANSPARENT, 1),   // to answer from the VM's address, also over IPv6
			)
		})
		return errors.Join(err, failed)
	}}
	config.SetMultipathTCP(false)
	return config.Listen(ctx, "tcp", l.Addr().String())
}

func (l *VRFListener) acceptFrom(socket net.Listener) {
	for {
		conn, err := socket.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		select {
		case l.accepted <- acceptResult{conn, err}:
		case <-l.closed:
			if conn != nil {
				_ = conn.Close()
			}
			return
		}
	}
}

// Accept implements net.Listener.
func (l *VRFListener) Accept() (net.Conn, error) {
	select {
	case r := <-l.accepted:
		return r.conn, r.err
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Addr implements net.Listener.
func (l *VRFListener) Addr() net.Addr { return &net.TCPAddr{Port: int(l.port)} }

// Close implements net.Listener. It may be called more than once.
func (l *VRFListener) Close() (err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.sockets == nil {
		return nil
	}
	close(l.closed)
	for _, socket := range l.sockets {
		err = errors.Join(err, socket.Close())
	}
	l.sockets = nil
	l.workers.Wait()
	return err
}
