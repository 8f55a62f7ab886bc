package main

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"golang.org/x/sys/unix"
)

// A turn takes about a millisecond, so that the machine's speed is the same for the turns that are compared.
const (
	packetsPerTurn = 2 * batchSize
	bytesPerTurn   = 16 * chunkSize
	chunkSize      = 4 * 45 * 1448 // four segments of the largest size, and no small rest
)

// In a comparison, each node has two turns in each round of each flow.
const (
	flowCount, warmUpRounds, timedRounds = 8, 2, 16
	streamBytes                          = flowCount * (warmUpRounds + timedRounds) * 2 * bytesPerTurn
	smallPacketCount                     = flowCount * (warmUpRounds + timedRounds) * 2 * packetsPerTurn
)

// turn sends some traffic through a node, and returns the CPU time that this took. The time is valid only on a locked thread.
type turn func() (time.Duration, error)

// traffic opens the sockets for turns on a node.
type traffic func(*costNode) (turn, error)

// until calls step until the steps have done the given amount of work, and keeps the frames on taps moving.
func (n *costNode) until(total int, step func() (int, error)) error {
	deadline := time.Now().Add(5 * time.Second)
	for done := 0; done < total; {
		if time.Now().After(deadline) {
			return fmt.Errorf("traffic is lost: only %d of %d arrived", done, total)
		}
		if err := n.vhost.forward(); err != nil {
			return err
		}
		more, err := step()
		if err != nil {
			return err
		}
		done += more
	}
	return nil
}

// smallPackets sends UDP, and times only the sender: over veths and bridges, its call carries a packet to the receiver's socket.
func (w way) smallPackets(n *costNode) (turn, error) {
	sender, source, err := n.socket(n.endpoint(w.from, w.ipv6), unix.SOCK_DGRAM)
	receiver, destination, failed := n.socket(n.endpoint(w.to, w.ipv6), unix.SOCK_DGRAM)
	if err := errors.Join(err, failed); err != nil {
		return nil, err
	}
	if err := errors.Join(unix.Connect(sender, destination), unix.Connect(receiver, source)); err != nil {
		return nil, err
	}
	batch := newPacketBatch()
	send := func(from, to int) (time.Duration, error) {
		begin := threadTime()
		_, err := batch.call(unix.SYS_SENDMMSG, from)
		took := threadTime() - begin
		if err != nil {
			return 0, err
		}
		if w.to != blockedGuest {
			return took, n.until(batchSize, func() (int, error) { return batch.call(unix.SYS_RECVMMSG, to) })
		}
		count, err := batch.call(unix.SYS_RECVMMSG, to)
		if count > 0 {
			return 0, errors.New("packets reach the blocked VM")
		}
		return took, err
	}
	if w.to != blockedGuest { // quotas count only UDP that the VM has asked for
		if _, err := send(receiver, sender); err != nil {
			return nil, err
		}
	}
	return func() (sum time.Duration, _ error) {
		for range packetsPerTurn / batchSize {
			took, err := send(sender, receiver)
			if err != nil {
				return 0, err
			}
			sum += took
		}
		return sum, nil
	}, nil
}

// smallSegments sends requests and answers of one small TCP packet each, and times only the sending. Each carries the ACK of the previous
// one. Several connections are written in a row, so that reading the clock adds little.
func (w way) smallSegments(n *costNode) (turn, error) {
	const connections = 16
	var ends [2][connections]int
	for i := range connections {
		var err error
		if ends[0][i], ends[1][i], err = w.connect(n); err != nil {
			return nil, err
		}
	}
	payload := make([]byte, smallPayload)
	return func() (sum time.Duration, _ error) {
		for i := range packetsPerTurn / connections {
			begin := threadTime()
			for _, fd := range ends[i%2] {
				if _, err := unix.Write(fd, payload); err != nil {
					return 0, err
				}
			}
			sum += threadTime() - begin
			for _, fd := range ends[1-i%2] {
				if err := n.until(len(payload), func() (int, error) { return unlessBusy(unix.Read(fd, payload)) }); err != nil {
					return 0, err
				}
			}
		}
		return sum, nil
	}, nil
}

// stream sends TCP. One thread writes and reads, so that the figure does not depend on where the scheduler puts two threads.
func (w way) stream(n *costNode) (turn, error) {
	sender, receiver, err := w.connect(n)
	if err != nil {
		return nil, err
	}
	chunk, received := make([]byte, chunkSize), make([]byte, chunkSize)
	_, _ = rand.NewChaCha8([32]byte{}).Read(chunk) // never fails
	return func() (sum time.Duration, _ error) {
		for range bytesPerTurn / chunkSize {
			written, read, begin := 0, 0, threadTime()
			err := n.until(chunkSize, func() (int, error) {
				out, err := unlessBusy(unix.Write(sender, chunk[written:]))
				in, failed := unlessBusy(unix.Read(receiver, received[read:]))
				written, read = written+out, read+in
				return in, errors.Join(err, failed)
			})
			sum += threadTime() - begin
			if err != nil {
				return 0, err
			}
			if !bytes.Equal(chunk, received) {
				return 0, errors.New("the received data differs from the sent data")
			}
		}
		return sum, nil
	}, nil
}

// connect returns both ends of a TCP connection. Its buffers are fixed, and Reno does not pace, so segments are alike on all nodes.
func (w way) connect(n *costNode) (sender, receiver int, err error) {
	sender, _, err = n.socket(n.endpoint(w.from, w.ipv6), unix.SOCK_STREAM)
	listener, destination, failed := n.socket(n.endpoint(w.to, w.ipv6), unix.SOCK_STREAM)
	if err := errors.Join(err, failed); err != nil {
		return 0, 0, err
	}
	if err := errors.Join(
		unix.SetsockoptString(sender, unix.IPPROTO_TCP, unix.TCP_CONGESTION, "reno"),
		unix.SetsockoptInt(sender, unix.IPPROTO_TCP, unix.TCP_NODELAY, 1),
		unix.SetsockoptInt(listener, unix.IPPROTO_TCP, unix.TCP_NODELAY, 1),
		unix.SetsockoptInt(sender, unix.SOL_SOCKET, unix.SO_SNDBUFFORCE, bytesPerTurn),
		unix.SetsockoptInt(listener, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, bytesPerTurn),
		unix.Listen(listener, 1),
	); err != nil {
		return 0, 0, err
	}
	if err := unix.Connect(sender, destination); err != nil && !errors.Is(err, unix.EINPROGRESS) {
		return 0, 0, err
	}
	err = n.until(1, func() (_ int, err error) {
		if receiver, _, err = unix.Accept4(listener, unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC); err == nil {
			n.fds = append(n.fds, receiver)
		}
		return unlessBusy(1, err)
	})
	return sender, receiver, err
}

// comparison has the medians of the turns on two nodes.
type comparison struct {
	with, without time.Duration
	ratio         float64 // of turns that follow each other
}

// compare lets two nodes take turns, in alternating order. It opens new sockets several times, because their place in memory and in hash
// tables makes some a little faster than others.
func compare(with, without *costNode, open traffic) (comparison, error) {
	var times [2][]time.Duration
	var ratios []float64
	for range flowCount {
		first, err := open(with)
		second, failed := open(without)
		if err := errors.Join(err, failed); err != nil {
			return comparison{}, err
		}
		turns := [2]turn{first, second}
		err = onOneCPU(func() (err error) {
			for round := range warmUpRounds + timedRounds {
				var took [2]time.Duration
				for _, i := range []int{0, 1, 1, 0} {
					spent, err := turns[(i+round)%2]()
					if err != nil {
						return err
					}
					took[(i+round)%2] += spent / 2
				}
				if round >= warmUpRounds {
					times[0], times[1] = append(times[0], took[0]), append(times[1], took[1])
					ratios = append(ratios, float64(took[0])/float64(took[1]))
				}
			}
			return nil
		})
		if err := errors.Join(err, with.closeSockets(), without.closeSockets()); err != nil {
			return comparison{}, err
		}
	}
	return comparison{with: median(times[0]), without: median(times[1]), ratio: median(ratios)}, nil
}
