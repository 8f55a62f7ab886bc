package sense

import (
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/palisade/palisade/feature/sense/count"
	"github.com/palisade/palisade/feature/sense/internal/detect"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/linux/netdump"
	"github.com/palisade/palisade/internal/util/manual"
)

// reading has the counters of one spot, where a VM's packets are counted. In is to the VM, and Out is from it.
type reading struct {
	index int // of the interface, or the number of a VM that shares one; another index means that the counters began at zero
	// whole is false if only Packets and Bytes are known.
	whole bool
	blind string // why nothing is counted there; empty if something is
	count.Counts
}

// readings has the readings of all spots at one time.
type readings struct {
	place map[string]int // by the key of a spot: the index of its reading in the slice all; later readings share the map
	all   []reading
}

// of returns the reading of a spot, or nil if there is none.
func (r *readings) of(key string) *reading {
	if i, there := r.place[key]; there {
		return &r.all[i]
	}
	return nil
}

func (r *readings) add(key string, latest reading) {
	r.place[key] = len(r.all)
	r.all = append(r.all, latest)
}

// meter reads the counters of the VMs' spots: those of an eBPF program where possible, else the statistics that the kernel keeps for
// every interface.
type meter struct {
	log      *slog.Logger
	view     func() *fsm.View
	counter  *count.Meter       // nil: there are only the statistics of interfaces
	why      string             // why counter is nil
	attached map[int]attachment // by ifindex
	sharers  map[string]sharer  // by the key of their spot
	splits   map[string]int     // keys of counts, by the key of a spot; 0 if it is not counted
	counts   map[int]*count.Counts
	listed   time.Time // when all interfaces were listed
	layout   *layout   // that was read last
	last     *readings
	uplinks  map[string]int // ifindex by name
	pinDir   string         // where the programs are pinned; empty if they end with the agent
	sweepAt  time.Time      // when unused pins of an earlier agent are removed; zero afterwards
	searched time.Time      // when uplinks were looked for
}

// attachment says how the packets of an interface are counted.
type attachment struct {
	kind  count.Kind
	err   error // why they are not; nil if they are
	tried time.Time
}

// listAgain is the interval at which all interfaces are listed, even if the VMs are the same. An interface may have been deleted and
// created again with the same name, or have lost its eBPF programs. And where they could not be attached, for example because an agent that
// was ending still had its own there, it may work now.
const listAgain = 10 * time.Second

// pinsKept is how long the programs of an earlier agent stay on interfaces that no VM is known to have. The hypervisor reports sooner.
const pinsKept = time.Minute

// sharer is a VM that shares an interface.
type sharer struct {
	detect.Spot
	number int   // the key of its counts, from count.Meter
	err    error // why it is not counted; nil if it is
}

func newMeter(log *slog.Logger, view func() *fsm.View, counters string) *meter {
	m := &meter{log: log, view: view, attached: map[int]attachment{}, sharers: map[string]sharer{}, uplinks: map[string]int{}}
	m.pinDir, m.sweepAt = os.Getenv("PALISADE_PIN_DIR"), time.Now().Add(pinsKept) // the packaged unit sets the variable
	if counters == byInterface {
		m.removePins()
		m.why = `sense.counters is "interfaces"`
		return m
	}
	counter, err := count.Open(log, counters == byTC)
	if err != nil {
		m.giveUp(err)
		return m
	}
	m.counter = counter
	if m.pinDir != "" {
		if err := counter.PinIn(m.pinDir); err != nil {
			log.Warn("can't pin packet counters, so a restart of the agent takes longer with each running VM", "err", err)
		}
	}
	return m
}

// removePins takes pinned programs off all interfaces.
func (m *meter) removePins() {
	if err := count.RemovePins(m.pinDir); err != nil {
		m.log.Warn("the packet counter is still on some interfaces", "err", err)
	}
}

// sweepPins removes the programs that an earlier agent has left and this one does not need, once that is due.
func (m *meter) sweepPins() {
	if m.counter == nil || m.sweepAt.IsZero() || time.Now().Before(m.sweepAt) {
		return
	}
	m.sweepAt = time.Time{}
	if err := m.counter.RemoveUnusedPins(); err != nil {
		m.log.Warn("the packet counter is still on interfaces that no VM uses", "err", err)
	}
}

// giveUp ends counting by eBPF programs. Only the statistics of interfaces are left.
func (m *meter) giveUp(err error) {
	m.log.Warn("only bytes and packets of VMs are counted; mail, connections and SYN floods are not",
		"err", err, "see", manual.Locate("docs/reference/detection.md"))
	m.Close()
	m.removePins()
	m.counter, m.counts, m.why = nil, nil, "its log says why"
}

// Close removes the eBPF programs from all interfaces, unless they are pinned.
func (m *meter) Close() {
	if m.counter == nil {
		return
	}
	if err := m.counter.Close(); err != nil {
		m.log.Warn("the packet counter is still on some interfaces", "err", err)
	}
}

// Read returns the counters of spots at the end of a step.
func (m *meter) Read(l *layout) (*readings, error) {
	if m.counter != nil {
		if err := m.counter.SetNetworks(m.view().Networks()); err != nil {
			return nil, err
		}
	}
	var out *readings
	var err error
	if time.Since(m.listed) < listAgain {
		out, err = m.again(l, (*count.Meter).Read)
	}
	if out == nil && err == nil {
		out, err = m.anew(l.spots)
	}
	m.layout, m.last = l, out
	return out, err
}

// ReadWithin reads the counters before a step, which is a second, has ended. It returns nil if that would take long: to list the interfaces
// of a node takes milliseconds.
func (m *meter) ReadWithin(l *layout) (*readings, error) {
	return m.again(l, (*count.Meter).ReadWithin)
}

// again reads the same spots as the last time without listing all interfaces of the node. It returns nil if the layout has changed, or if
// one of its interfaces is gone or not counted by eBPF.
func (m *meter) again(l *layout, read func(*count.Meter) (map[int]*count.Counts, error)) (*readings, error) {
	if m.counter == nil || m.last == nil || l != m.layout || len(l.spots) != len(m.last.all) {
		return nil, nil
	}
	counts, err := read(m.counter)
	if err != nil {
		return nil, err
	}
	m.counts = counts
	out := &readings{m.last.place, make([]reading, len(m.last.all))}
	for i := range out.all {
		last := &m.last.all[i]
		if last.blind != "" {
			out.all[i].blind = last.blind
			continue
		}
		c, counted := counts[last.index]
		if !last.whole || !counted {
			return nil, nil
		}
		out.all[i] = reading{index: last.index, whole: true, Counts: *c}
	}
	return out, nil
}

// anew lists the interfaces of the node, attaches eBPF programs to new ones, and reads them.
func (m *meter) anew(want map[string]detect.Spot) (*readings, error) {
	links, err := netdump.Whole(netlink.LinkList)
	if err != nil {
		return nil, fmt.Errorf("can't read the counters of interfaces: %w", err)
	}
	m.listed = time.Now()
	there := make(map[string]netlink.Link, len(links))
	for _, l := range links {
		there[l.Attrs().Name] = l
	}
	if m.counter != nil {
		if m.counts, err = m.count(want, there); err != nil {
			return nil, err
		}
	}
	m.sweepPins()
	out := &readings{make(map[string]int, len(want)), make([]reading, 0, len(want))}
	for key, s := range want {
		on, exists := there[s.On]
		if !exists {
			continue
		}
		if s.Remote.IsValid() {
			out.add(key, m.splitReading(key, s.Remote))
			continue
		}
		if s.Addresses != nil {
			if why := m.blindness(on, key); why != "" {
				out.add(key, reading{blind: "it shares the interface " + s.On + " with other VMs, and " + why})
				continue
			}
			number := m.sharers[key].number
			out.add(key, reading{index: number, whole: true, Counts: *m.counts[number]})
			continue
		}
		out.add(key, m.readingOf(on.Attrs().Index, statistics(on)))
	}
	return out, nil
}

// readingOf returns what the eBPF programs have counted on an interface, or else its statistics.
func (m *meter) readingOf(index int, statistics count.Counts) reading {
	if c, counted := m.counts[index]; counted {
		return reading{index: index, whole: true, Counts: *c}
	}
	return reading{index: index, Counts: statistics}
}

// statistics returns the packets and bytes that the kernel itself counts on every interface.
func statistics(on netlink.Link) (c count.Counts) {
	if s := on.Attrs().Statistics; s != nil { // the node receives what the VM sends, except on a macvtap
		c = count.Counts{In: count.Direction{Packets: s.TxPackets, Bytes: s.TxBytes},
			Out: count.Direction{Packets: s.RxPackets, Bytes: s.RxBytes}}
		if kindOf(on) == count.Macvtap {
			c.In, c.Out = c.Out, c.In
		}
	}
	return c
}

// kindOf returns the kind of a VM's own interface.
func kindOf(on netlink.Link) count.Kind {
	if t := on.Type(); t == "macvtap" || t == "ipvtap" {
		return count.Macvtap
	}
	return count.Tap
}

// since returns the difference to an earlier reading. It returns false if the counters were reset in between, for example by a restart of
// the VM.
func (r *reading) since(earlier *reading) (count.Counts, bool) {
	if r.index != earlier.index || r.whole != earlier.whole || r.In.Packets < earlier.In.Packets || r.Out.Packets < earlier.Out.Packets {
		return count.Counts{}, false
	}
	return count.Counts{In: minus(r.In, earlier.In), Out: minus(r.Out, earlier.Out)}, true
}

func minus(now, earlier count.Direction) count.Direction {
	return count.Direction{
		Packets: now.Packets - earlier.Packets, Bytes: now.Bytes - earlier.Bytes, TCPNew: now.TCPNew - earlier.TCPNew,
		Unanswered: now.Unanswered - earlier.Unanswered, Repeated: now.Repeated - earlier.Repeated, Targets: now.Targets - earlier.Targets,
		UDP: now.UDP - earlier.UDP, ICMP: now.ICMP - earlier.ICMP, Fragments: now.Fragments - earlier.Fragments,
		MailNew: now.MailNew - earlier.MailNew, LoginNew: now.LoginNew - earlier.LoginNew, Reflected: now.Reflected - earlier.Reflected,
		Queries: now.Queries - earlier.Queries, Strays: now.Strays - earlier.Strays, Replies: now.Replies - earlier.Replies,
		PrivatePackets: now.PrivatePackets - earlier.PrivatePackets, PrivateBytes: now.PrivateBytes - earlier.PrivateBytes,
		PrivateTCPNew: now.PrivateTCPNew - earlier.PrivateTCPNew, DatagramBytes: now.DatagramBytes - earlier.DatagramBytes,
		TCPPayload: now.TCPPayload - earlier.TCPPayload, Acknowledged: now.Acknowledged - earlier.Acknowledged,
		SMTPNew: now.SMTPNew - earlier.SMTPNew, MailTried: now.MailTried - earlier.MailTried,
		LoginTried: now.LoginTried - earlier.LoginTried, SMTPTried: now.SMTPTried - earlier.SMTPTried,
		Remotes: now.Remotes, // counts only since the last reading anyway
	}
}

// shrink divides all counts but Remotes by a number.
func shrink(d count.Direction, by float64) count.Direction {
	if by == 1 {
		return d
	}
	for _, n := range []*uint64{
		&d.Packets, &d.Bytes, &d.TCPNew, &d.Unanswered, &d.Repeated, &d.Targets, &d.UDP, &d.ICMP,
		&d.Fragments, &d.MailNew, &d.LoginNew, &d.Reflected, &d.Queries, &d.Strays, &d.Replies,
		&d.PrivatePackets, &d.PrivateBytes, &d.PrivateTCPNew, &d.DatagramBytes, &d.TCPPayload, &d.Acknowledged, &d.SMTPNew,
		&d.MailTried, &d.LoginTried, &d.SMTPTried,
	} {
		*n = uint64(float64(*n) / by)
	}
	return d
}
