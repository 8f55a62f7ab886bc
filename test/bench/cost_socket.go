package main

import (
	"errors"
	"fmt"
	"net/netip"
	"runtime"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// onOneCPU runs f on a thread of its own, which stays on the last CPU that this process may use.
func onOneCPU(f func() error) error {
	done := make(chan error)
	go func() {
		runtime.LockOSThread() // never unlocked, so that no other goroutine inherits the affinity
		var cpus unix.CPUSet
		err := unix.SchedGetaffinity(0, &cpus)
		for cpu := 0; cpus.Count() > 1; cpu++ {
			cpus.Clear(cpu)
		}
		if err = errors.Join(err, unix.SchedSetaffinity(0, &cpus)); err == nil {
			err = f()
		}
		done <- err
	}()
	return <-done
}

// threadTime returns the CPU time of the calling thread.
func threadTime() time.Duration {
	var t unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &t) // every Linux has this clock
	return time.Duration(t.Nano())
}

// endpoint is an address in a network namespace.
type endpoint struct {
	netns   string
	address netip.Addr
}

// socket opens a non-blocking socket on a free port. It is closed with the node. Package net would add it to Go's poller, and packets
// would then wake a thread on another CPU at the sender's expense.
func (n *costNode) socket(e endpoint, kind int) (fd int, bound unix.Sockaddr, err error) {
	family := unix.AF_INET6
	bound = &unix.SockaddrInet6{Addr: e.address.As16()}
	if e.address.Is4() {
		family, bound = unix.AF_INET, &unix.SockaddrInet4{Addr: e.address.As4()}
	}
	fd, err = inNetns(e.netns, func() (int, error) { return unix.Socket(family, kind|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0) })
	if err != nil {
		return 0, nil, err
	}
	n.fds = append(n.fds, fd)
	if err := unix.Bind(fd, bound); err != nil {
		return 0, nil, fmt.Errorf("bind to %s: %w", e.address, err)
	}
	bound, err = unix.Getsockname(fd)
	return fd, bound, err
}

const (
	batchSize    = 64
	smallPayload = 18 // bytes; with UDP and IPv4, they fill the smallest Ethernet frame
)

// packetBatch is the argument of sendmmsg and recvmmsg.
type packetBatch [batchSize]struct {
	header unix.Msghdr
	_      uint32 // bytes transferred
}

func newPacketBatch() *packetBatch {
	var batch packetBatch
	payload := make([]byte, smallPayload)
	vector := &unix.Iovec{Base: &payload[0]}
	vector.SetLen(len(payload))
	for i := range batch {
		batch[i].header = unix.Msghdr{Iov: vector, Iovlen: 1}
	}
	return &batch
}

// call makes one of the two system calls, and returns the number of datagrams.
func (b *packetBatch) call(trap uintptr, fd int) (int, error) {
	count, _, errno := unix.RawSyscall6(trap, uintptr(fd), uintptr(unsafe.Pointer(b)), batchSize, 0, 0, 0)
	if errno != 0 {
		return unlessBusy(0, errno)
	}
	return int(count), nil
}

// unlessBusy turns the result of a call that would have blocked into a count of 0.
func unlessBusy(count int, err error) (int, error) {
	if errors.Is(err, unix.EAGAIN) {
		return 0, nil
	}
	return count, err
}
