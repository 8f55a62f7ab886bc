// Package nfnetlink speaks the netlink protocol of nf_tables: attributes, messages, transactions and queries.
package nfnetlink

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce"
)

const (
	// readBytes is the size of the read buffer. The kernel makes dump messages of up to 32 KiB if the reader has that much space. Large
	// messages are better, because the kernel walks through the set from the start for each one.
	readBytes = 64 << 10
	// ElementsPerMessage keeps a list of elements below 64 KiB, the limit of an attribute.
	ElementsPerMessage = 400
	// queriesInFlight is the largest number of queries in one write. Each answer takes about 1 KiB of the receive buffer.
	queriesInFlight = 256
	// BufferBytesMost limits how far buffers grow after ENOBUFS or EMSGSIZE.
	BufferBytesMost = 64 << 20
	// ExchangeTimeout limits one exchange with the kernel.
	ExchangeTimeout = 10 * time.Second
)

// Conn is a netlink socket that stays open. One goroutine uses it at a time. After any error it must be closed, because answers may be lost
// or still to come.
type Conn struct {
	nl      *netlink.Conn
	raw     syscall.RawConn // of nl
	in, out []byte          // buffers for answers and requests
}

// Dial opens a socket in a network namespace (0: that of this process), with buffers of this size.
func Dial(netNS, bufferBytes int) (*Conn, error) {
	nl, err := netlink.Dial(unix.NETLINK_NETFILTER, &netlink.Config{NetNS: netNS, MessageBufferSize: readBytes})
	if err != nil {
		return nil, fmt.Errorf("open a netlink socket: %w", err)
	}
	// Error messages do not repeat the request, which can have 64 KiB.
	err = nl.SetOption(netlink.CapAcknowledge, true)
	// SetReadBuffer and SetWriteBuffer first try SO_RCVBUFFORCE and SO_SNDBUFFORCE, which may exceed the system's limit of about 208 KiB.
	if err == nil {
		err = nl.SetReadBuffer(bufferBytes)
	}
	if err == nil {
		err = nl.SetWriteBuffer(bufferBytes)
	}
	var raw syscall.RawConn
	if err == nil {
		raw, err = nl.SyscallConn()
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("set up a netlink socket: %w", err), nl.Close())
	}
	return &Conn{nl: nl, raw: raw, in: make([]byte, readBytes)}, nil
}

// Close closes the socket.
func (w *Conn) Close() error { return w.nl.Close() }

// Deadline limits one exchange. The kernel answers before the write returns, so the deadline only passes if an answer was lost.
func (w *Conn) Deadline(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	return w.nl.SetDeadline(time.Now().Add(ExchangeTimeout))
}

// Message returns a request to a subsystem of netfilter.
func Message(subsystem, typ uint16, flags netlink.HeaderFlags, f Family, attrs []byte) netlink.Message {
	data := append(make([]byte, 0, attrHeader+len(attrs)), byte(f), unix.NFNETLINK_V0, 0, 0)
	return netlink.Message{
		Header: netlink.Header{
			Type:  netlink.HeaderType(subsystem<<8 | typ),
			Flags: netlink.Request | flags,
		},
		Data: append(data, attrs...),
	}
}

// Batch is one transaction: the kernel applies all of it or nothing.
type Batch struct {
	Data []byte   // all messages so far; the first, which begins the transaction, has sequence number 0, the next 1, and so on
	last int      // where the last message begins
	What []string // describes each message, for errors

	Invalid error // why the batch must not be committed; nil if it may be
}

// Add appends a message. what describes it in errors.
func (b *Batch) Add(typ uint16, flags netlink.HeaderFlags, f Family, what string, attrs []byte) {
	if len(b.Data) == 0 {
		b.Data = appendEdge(b.Data, unix.NFNL_MSG_BATCH_BEGIN, 0)
	}
	b.last, b.What = len(b.Data), append(b.What, what)
	b.Data = appendMessage(b.Data, typ, flags, uint32(len(b.What)), f, attrs)
}

// Len returns the number of messages.
func (b *Batch) Len() int { return len(b.What) }

// RefusedError is returned when the kernel refuses a transaction because of one message.
type RefusedError struct {
	Message int
	error
}

func (e *RefusedError) Unwrap() error { return e.error }

// Commit sends the batch and waits for the kernel's answer. A RefusedError means that nothing has changed. After other errors the
// transaction may have been committed, unless the context had ended before.
func (w *Conn) Commit(ctx context.Context, b *Batch) error {
	if b.Len() == 0 || b.Invalid != nil {
		return b.Invalid
	}
	if err := w.Deadline(ctx); err != nil {
		return err
	}
	// The last message is acknowledged after the commit, and after the errors of all other messages.
	last := uint32(b.Len())
	binary.NativeEndian.PutUint16(b.Data[b.last+6:], binary.NativeEndian.Uint16(b.Data[b.last+6:])|uint16(netlink.Acknowledge))
	if err := w.Send(appendEdge(b.Data, unix.NFNL_MSG_BATCH_END, last+1)); err != nil {
		return fmt.Errorf("send a transaction of %d messages: %w", last, err)
	}
	return w.Answers("commit", func(h netlink.Header, data []byte) (done bool, err error) {
		if h.Type != netlink.Error {
			return false, nil
		}
		switch refusal := ErrorIn(data); {
		case refusal == nil:
			return h.Sequence == last, nil
		case h.Sequence >= 1 && h.Sequence <= last:
			return true, &RefusedError{int(h.Sequence) - 1, fmt.Errorf("%s: %w", b.What[h.Sequence-1], refusal)}
		default:
			return true, fmt.Errorf("commit: %w", refusal)
		}
	})
}

// Answers passes every message that arrives to the callback each, until it returns true or an error. what is the prefix of receive errors.
func (w *Conn) Answers(what string, each func(h netlink.Header, data []byte) (done bool, err error)) error {
	var result error // of each; it may be an EAGAIN from the kernel's answer, for which retryCall must not wait
	// One call reads all datagrams that are there, because each element that is read back comes in a datagram of its own.
	err := retryCall(w.raw.Read, func(fd int) error {
		for in, done := []byte(nil), false; !done && result == nil; {
			if len(in) == 0 {
				n, err := unix.Read(fd, w.in)
				if err != nil {
					return err
				}
				in = w.in[:n]
			}
			h, data, rest, err := CutMessage(in)
			if err != nil {
				return err
			}
			done, result = each(h, data)
			in = rest
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	return result
}

// TouchMemory makes the kernel allocate, touch and free a block of memory, which the next transaction then gets for a new set. If the
// memory were first touched inside the transaction, no program could change rules meanwhile: 4 MiB take 8 ms in a virtual machine whose
// host provides memory page by page. The message has no effect, but the kernel copies it into a block of the same kind (measured with Linux
// 6.18). Errors can be ignored: in a container the system's limit on messages may be too low.
func (w *Conn) TouchMemory(block int) error {
	n := block - 8<<10 // room for what the kernel adds to the message
	part := make([]byte, min(n, readBytes))
	copy(part, appendHeader(nil, n, unix.NLMSG_NOOP, 0, 0))
	message := [][]byte{part}
	for left := n - len(part); left > 0; left -= len(part) {
		message = append(message, part[:min(left, len(part))])
	}
	return retryCall(w.raw.Write, func(fd int) error {
		_, err := unix.Writev(fd, message)
		return err
	})
}

// Dump calls each with the attributes of every object of a type.
func (w *Conn) Dump(ctx context.Context, typ uint16, f Family, request []byte, each func(attrs []byte)) error {
	return w.DumpOf(ctx, unix.NFNL_SUBSYS_NFTABLES, typ, f, request, each)
}

// DumpOf is Dump for any subsystem of netfilter.
func (w *Conn) DumpOf(ctx context.Context, subsystem, typ uint16, f Family, request []byte, each func(attrs []byte)) error {
	if err := w.Deadline(ctx); err != nil {
		return err
	}
	if _, err := w.nl.Send(Message(subsystem, typ, netlink.Dump, f, request)); err != nil {
		return fmt.Errorf("ask for a dump: %w", err)
	}
	for m, err := range w.nl.ReceiveIter() {
		if err != nil {
			return fmt.Errorf("read a dump: %w", err)
		}
		if err := w.Deadline(ctx); err != nil {
			return err
		}
		if len(m.Data) >= attrHeader && (f == unix.AF_UNSPEC || m.Data[0] == byte(f)) {
			each(m.Data[attrHeader:])
		}
	}
	return nil
}

// Ask returns the attributes of one object, which the next exchange overwrites. found is false if there is none.
func (w *Conn) Ask(ctx context.Context, typ uint16, f Family, request []byte) (answer []byte, found bool, err error) {
	if err := w.Deadline(ctx); err != nil {
		return nil, false, err
	}
	w.out = appendMessage(w.out[:0], typ, 0, 0, f, request)
	if err := w.Send(w.out); err != nil {
		return nil, false, fmt.Errorf("ask: %w", err)
	}
	err = w.Answers("ask", func(h netlink.Header, data []byte) (done bool, err error) {
		if h.Type != netlink.Error {
			answer, found = data, true
		} else if err := ErrorIn(data); !errors.Is(err, unix.ENOENT) {
			return true, fmt.Errorf("ask: %w", err)
		}
		return true, nil
	})
	return answer, found, err
}

// Generation returns a number that changes with every transaction of any program in this network namespace.
func (w *Conn) Generation(ctx context.Context) (uint32, error) {
	answer, _, err := w.Ask(ctx, unix.NFT_MSG_GETGEN, 0, nil)
	if err != nil {
		return 0, fmt.Errorf("ask for the generation: %w", err)
	}
	id, ok := FindAttr(answer, unix.NFTA_GEN_ID)
	if !ok {
		return 0, errors.New("ask for the generation: the answer has none")
	}
	return AttrUint32(id), nil
}

// Query is a request for one element of a set.
type Query struct {
	Family Family
	Set    string
	Key    []byte
	// Gone and Chain are the answer that the caller expects: the element is absent, or it is present and, in a verdict map, has this chain.
	Gone  bool
	Chain string
}

// Answer is the kernel's answer to a query.
type Answer struct {
	Found   bool
	Counter enforce.Counter
	Chain   string
}

// Get requests single elements, many in one write, and returns their answers in order. A missing element, set or table is an answer, not an
// error.
func (w *Conn) Get(ctx context.Context, table string, queries []Query) ([]Answer, error) {
	answers := make([]Answer, len(queries))
	for first := 0; first < len(queries); first += queriesInFlight {
		end := min(first+queriesInFlight, len(queries))
		if err := w.getSome(ctx, table, queries[first:end], answers[first:end]); err != nil {
			return nil, err
		}
	}
	return answers, nil
}

// getSome avoids the netlink package in order to allocate nothing: under load this exchange is most of the cost of a change. The kernel has
// put all answers into the receive buffer before the write returns.
func (w *Conn) getSome(ctx context.Context, table string, queries []Query, answers []Answer) error {
	if err := w.Deadline(ctx); err != nil {
		return err
	}
	w.out = w.out[:0]
	for i, q := range queries {
		w.out = AppendQuery(w.out, uint32(i), table, q)
	}
	if err := w.Send(w.out); err != nil {
		return fmt.Errorf("ask for %d elements: %w", len(queries), err)
	}
	left := len(queries)
	return w.Answers("read back elements", func(h netlink.Header, data []byte) (done bool, err error) {
		i := h.Sequence
		switch {
		case i >= uint32(len(queries)):
			return true, fmt.Errorf("read back elements: an answer to something else (type %d)", h.Type)
		case h.Type != netlink.Error:
			EachElement(data, func(e Element) { answers[i] = Answer{true, e.Counter, e.Chain} })
		default:
			if err := ErrorIn(data); !errors.Is(err, unix.ENOENT) {
				return true, fmt.Errorf("read back elements: %w", err)
			}
		}
		left--
		return left == 0, nil
	})
}

// Family is the nf_tables family of a table.
type Family uint8

func (f Family) String() string {
	switch f {
	case unix.NFPROTO_BRIDGE:
		return "bridge"
	case unix.NFPROTO_ARP:
		return "arp"
	case unix.NFPROTO_NETDEV:
		return "netdev"
	default:
		return "inet"
	}
}
