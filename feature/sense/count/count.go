// Package count counts the packets of VMs in the kernel, by eBPF programs on their interfaces. No packet is copied to user space.
package count

import (
	"bytes"
	_ "embed"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/link"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/internal/state/addrscope"
)

//go:generate bpf/generate.sh

//go:embed bpf/count.o
var object []byte

// Direction counts the packets that go one way. All but Remotes are totals that never fall. After Meter.SetNetworks, private traffic
// counts only in Packets, Bytes and TCPNew.
type Direction struct {
	Packets, Bytes uint64 // as on a wire, with Ethernet headers: a large packet that is split later counts as its parts
	TCPNew         uint64 // connections that begin: SYN without ACK, once for each connection
	// Unanswered is how many of TCPNew got no SYN/ACK back. It includes connections that are still waiting for one. So it is too high by at
	// most the largest number of connections that have ever waited at the same time.
	Unanswered uint64
	Repeated   uint64 // SYNs that a kernel sends again because nobody answers; TCPNew leaves them out
	Targets    uint64 // of TCPNew: to an address and port that was not tried before in this minute
	UDP, ICMP  uint64 // packets, also fragments
	Fragments  uint64 // packets that are fragments, also the first of a packet
	MailNew    uint64 // TCPNew to ports 25, 465 and 587; a server that does not answer counts once in a minute
	LoginNew   uint64 // the same to the ports of SSH and RDP, 22 and 3389
	Reflected  uint64 // UDP packets from a port in Reflectors
	Queries    uint64 // UDP packets to a port in Reflectors
	Strays     uint64 // SYN/ACKs that answer no SYN, also repeated ones
	Replies    uint64 // packets that a kernel sends only as an answer: TCP resets, SYN/ACKs, answers to pings, errors by ICMP
	Remotes    uint64 // about how many different addresses at the other end since the last reading: a few nearly exactly, many within 20 %

	PrivatePackets, PrivateBytes, PrivateTCPNew uint64 // the share of private traffic in Packets, Bytes and TCPNew

	DatagramBytes uint64 // the share of UDP and ICMP in Bytes
	TCPPayload    uint64 // bytes behind TCP headers
	// Acknowledged is how much of TCPPayload the receiver has acknowledged. It is too low if tens of thousands of connections are active.
	Acknowledged uint64
	SMTPNew      uint64 // the share of port 25 in MailNew; it can be too low for a server that answers

	// These are like MailNew, LoginNew and SMTPNew, but count every connection to a server that does not answer.
	MailTried, LoginTried, SMTPTried uint64
}

// Counts has the counts of an interface since it was attached, from the VM's point of view.
type Counts struct {
	In  Direction // to the VM
	Out Direction // from the VM
}

// Meter counts packets on interfaces. Its methods are safe for concurrent use, and must be called in the network namespace of the
// interfaces.
type Meter struct {
	log *slog.Logger

	mu         sync.Mutex
	kernel     *ebpf.Collection // nil when closed
	memory     memory
	latest     map[int]*Counts         // what Read returns; nil if the next reading must build it anew
	attached   map[int]*meterInterface // by ifindex
	sharers    map[int]*sharer         // by the number that Share returned
	splits     map[Split]*split
	lastSharer int // splits get their numbers from the same sequence
	method     method
	closer     closer
	pinDir     string          // see PinIn; empty if nothing is pinned
	pinFailed  bool            // a failure was logged
	scopes     addrscope.Table // what the kernel has
}

type meterInterface struct {
	kind   Kind
	links  []link.Link // only with byTCX
	socket *socket     // only with bySocket
	slot               // not used for a Shared interface

	passed, counted [2]uint64 // packets to and from the VM at the last Keep
}

// slot is where the programs count the packets of a VM.
type slot struct {
	number  int    // see bpf/count.c
	raw     []byte // its counts on each CPU at the last reading
	in, out totals // of public traffic

	privateIn, privateOut totals

	atPeriod uint64 // packets in both directions when the period began
	last     Counts // the last reading
}

// Open loads the programs into the kernel and attaches none. It needs CAP_BPF and CAP_NET_ADMIN. The error says what is missing.
//
// Where the kernel has no TCX (before Linux 6.6), interfaces are counted by packet sockets, which also need CAP_NET_RAW. With tc, they are
// counted by tc filters there instead. These need a qdisc, and while it is there, others may be unable to limit what the VM sends.
func Open(log *slog.Logger, tc bool) (*Meter, error) {
	return open(log, chooseMethod(tc), ebpf.NewCollection)
}

func open(log *slog.Logger, by method, create creator) (*Meter, error) {
	cpus, err := ebpf.PossibleCPU()
	if err != nil {
		return nil, fmt.Errorf("count CPUs: %w", err)
	}
	spec, err := ebpf.LoadCollectionSpecFromReader(bytes.NewReader(object))
	if err != nil {
		return nil, fmt.Errorf("read the packet counter's object file: %w", err)
	}
	if err := errors.Join(spec.Variables["seed"].Set(rand.Uint64()), spec.Variables["cpus"].Set(uint32(cpus)),
		spec.Variables["reflectors"].Set(reflectorBits())); err != nil {
		return nil, fmt.Errorf("prepare the packet counter: %w", err)
	}
	spec.Maps["counts"].MaxEntries *= uint32(cpus)
	kernel, err := load(spec, by, create)
	switch {
	case errors.Is(err, unix.EPERM):
		return nil, fmt.Errorf("the kernel does not let this process load packet counters: CAP_BPF and CAP_NET_ADMIN are needed: %w", err)
	case errors.Is(err, unix.ENOSYS):
		return nil, fmt.Errorf("the kernel has no eBPF (CONFIG_BPF_SYSCALL): %w", err)
	case err != nil:
		return nil, fmt.Errorf("the kernel does not take the packet counters (Linux 6.1 or later does): %w", err)
	}
	m := &Meter{log: log, method: by, kernel: kernel, attached: map[int]*meterInterface{}, sharers: map[int]*sharer{},
		splits: map[Split]*split{}}
	m.closer.threads = make(chan struct{}, closerThreads)
	if m.memory, err = mapMemory(kernel, cpus); err != nil {
		kernel.Close()
		return nil, fmt.Errorf("map the packet counts into memory: %w", err)
	}
	return m, nil
}

// Attach starts counting on an interface of the host. If it already counts there, it goes on, and attaches programs again that somebody has
// removed. It replaces programs that an agent left when it was killed.
func (m *Meter) Attach(ifindex int, kind Kind) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.kernel == nil {
		return errClosed()
	}
	i, known := m.attached[ifindex]
	if !known {
		i = &meterInterface{kind: kind}
		if err := m.prepare(ifindex, i); err != nil {
			return fmt.Errorf("make room for counts of interface %d: %w", ifindex, err)
		}
	}
	if err := m.hook(ifindex, i); err != nil {
		err = fmt.Errorf("count packets of interface %d: %w", ifindex, err)
		if !known {
			err = errors.Join(err, m.forget(ifindex, i))
		}
		return err
	}
	m.attached[ifindex] = i
	return nil
}

// SetMAC gives an attached interface the MAC address of its VM's NIC. Unicast frames to other addresses, which a switch floods to all its
// ports, then count only if the VM has sent from such an address. With the zero address, all frames count.
func (m *Meter) SetMAC(ifindex int, mac [6]byte) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	i, known := m.attached[ifindex]
	if !known || i.kind == Shared {
		return nil
	}
	if _, err := m.memory.nics.WriteAt(mac[:], int64(i.number*nicSize)); err != nil {
		return fmt.Errorf("set the MAC address of interface %d: %w", ifindex, err)
	}
	return nil
}

// Keep attaches the programs again if somebody has removed them, for example together with a qdisc. in and out are the numbers of packets
// to and from the VM that the interface itself has counted. If such a number has grown since the last call and that of our program has
// not, the program is gone. Keep also finds new bandwidth limits. Call it before Read, every few seconds.
func (m *Meter) Keep(ifindex int, in, out uint64) error {
	m.mu.Lock()
	i, known := m.attached[ifindex]
	if !known {
		m.mu.Unlock()
		return nil
	}
	m.hookLimit(ifindex, i)
	lost := false
	counted := [2]uint64{i.last.In.Packets, i.last.Out.Packets} // zeros for a Shared interface
	for _, s := range m.splits {
		if s.parent == &i.slot {
			counted[0] += s.last.In.Packets
			counted[1] += s.last.Out.Packets
		}
	}
	for way, passed := range [2]uint64{in, out} {
		lost = lost || i.passed[way] > 0 && passed > i.passed[way] && counted[way] == i.counted[way]
	}
	i.passed, i.counted = [2]uint64{in, out}, counted
	m.mu.Unlock()
	if !lost {
		return nil
	}
	return m.Attach(ifindex, i.kind)
}

// prepare tells the programs where to count the packets of an interface.
func (m *Meter) prepare(ifindex int, i *meterInterface) error {
	if i.kind == Shared {
		return m.prepareShared(ifindex)
	}
	if err := m.takeSlot(&i.slot); err != nil {
		return err
	}
	if err := m.kernel.Maps["slots"].Put(uint32(ifindex), uint32(i.number)); err != nil {
		return err
	}
	return m.memory.setNear(uint32(ifindex), uint32(i.number))
}

// takeSlot gives a VM the lowest free slot, emptied.
func (m *Meter) takeSlot(s *slot) error {
	m.latest = nil
	taken := make([]bool, m.memory.slots)
	for _, other := range m.slots() {
		taken[other.number] = true
	}
	if s.number = slices.Index(taken, false); s.number < 0 {
		return fmt.Errorf("%d interfaces are counted, no more can be", len(taken))
	}
	return m.memory.clear(s.number)
}

// slots iterates over all that is counted: interfaces by ifindex, and splits and VMs that share an interface by their numbers.
func (m *Meter) slots() iter.Seq2[int, *slot] {
	return func(yield func(int, *slot) bool) {
		for ifindex, i := range m.attached {
			if i.kind != Shared && !yield(ifindex, &i.slot) {
				return
			}
		}
		for guest, s := range m.sharers {
			if !yield(guest, &s.slot) {
				return
			}
		}
		for _, s := range m.splits {
			if !yield(s.key, &s.slot) {
				return
			}
		}
	}
}

// forget undoes prepare.
func (m *Meter) forget(ifindex int, i *meterInterface) error {
	if i.kind == Shared {
		return m.kernel.Maps["sharing"].Delete(uint32(ifindex))
	}
	if err := errors.Join(m.memory.clearNear(uint32(ifindex)), m.kernel.Maps["slots"].Delete(uint32(ifindex))); err != nil {
		return fmt.Errorf("leave the counts of interface %d: %w", ifindex, err)
	}
	return nil
}

// Detach ends counting on an interface. It is not an error if the interface is gone or was not attached.
func (m *Meter) Detach(ifindex int) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.detach(ifindex)
}

func (m *Meter) detach(ifindex int) error {
	i, known := m.attached[ifindex]
	if !known {
		return nil
	}
	if err := m.unhook(ifindex, i); err != nil {
		return fmt.Errorf("stop counting packets of interface %d: %w", ifindex, err)
	}
	delete(m.attached, ifindex)
	m.latest = nil
	return m.forget(ifindex, i)
}

// Close ends counting on all interfaces. Pinned programs stay attached, for the next Meter to take over.
func (m *Meter) Close() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.kernel == nil {
		return nil
	}
	var errs []error
	for _, ifindex := range slices.Sorted(maps.Keys(m.attached)) {
		i := m.attached[ifindex]
		for _, l := range i.links {
			errs = append(errs, l.Close()) // detaches a link without a pin
		}
		i.links = nil
		errs = append(errs, m.detach(ifindex))
	}
	m.closer.pending.Wait()
	m.kernel.Close()
	m.kernel = nil
	return errors.Join(errs...)
}

// ErrNoTCX is returned by Attach on kernels before Linux 6.6: for an Uplink, and if the process may not open a packet socket.
var ErrNoTCX = errors.New("the kernel can't count without being in the way of bandwidth limits (Linux 6.6 can)")

func errClosed() error { return errors.New("the packet counter is closed") }
