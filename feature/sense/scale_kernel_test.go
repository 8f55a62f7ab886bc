package sense_test

import (
	"context"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/table"
	"github.com/palisade/palisade/feature/sense/count"
	"github.com/palisade/palisade/fsm"
)

const (
	bytesPerSecond = 100_000 // of each VM, in each direction
	packetBytes    = 500
	synThreshold   = 2000 // the default of syn_flood, in SYNs a second
)

// guest is a VM whose counters are a function of the time.
type guest struct {
	id, owner string
	nic       fsm.NIC
	booted    time.Time
	scanned   bool // it gets 2 to 4 % of synThreshold, changing all the time
	guessing  bool // it tries a password each second, which keeps its case open but is no incident
	flood     atomic.Pointer[synFlood]
}

type synFlood struct {
	began     time.Time
	length    time.Duration
	perSecond float64
}

func (g *guest) counts() count.Counts {
	seconds := time.Since(g.booted).Seconds()
	bytes := uint64(seconds * bytesPerSecond)
	ordinary := count.Direction{Bytes: bytes, Packets: bytes / packetBytes, TCPNew: uint64(2 * seconds)}
	c := count.Counts{In: ordinary, Out: ordinary}
	var syns uint64
	if g.scanned {
		syns = uint64(synThreshold * (0.03*seconds + 0.01*math.Sin(seconds)))
	}
	if f := g.flood.Load(); f != nil {
		syns += uint64(min(time.Since(f.began), f.length).Seconds() * f.perSecond)
	}
	c.In.Packets += syns
	c.In.TCPNew += syns
	c.In.Unanswered = syns
	if g.guessing {
		c.Out.LoginNew = uint64(seconds)
	}
	return c
}

// fakeTables stands in for the nftables tables of one feature. It keeps their sets, and counts the ordinary traffic for quotas.
type fakeTables struct {
	created time.Time

	mu   sync.Mutex
	sets map[string]table.Elements // replaced, never changed
}

func (k *fakeTables) Apply(_ context.Context, tables ...table.Table) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.sets = map[string]table.Elements{}
	for _, t := range tables {
		for _, s := range t.Sets {
			k.sets[s.Name] = s.Elements
		}
	}
	return nil
}

func (k *fakeTables) Elements(context.Context) (map[string]table.Elements, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.sets, nil
}

func (k *fakeTables) Counters(_ context.Context, set string) (map[string]enforce.Counter, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	var counter enforce.Counter
	if set == "sent_tap" || set == "got_tcp_tap" {
		counter.Bytes = uint64(time.Since(k.created).Seconds() * bytesPerSecond)
	}
	all := map[string]enforce.Counter{}
	for element := range k.sets[set].All() {
		all[element] = counter
	}
	return all, nil
}

func (*fakeTables) Check(context.Context) error                    { return nil }
func (*fakeTables) Supports(context.Context, ...table.Table) error { return nil }
func (*fakeTables) Unenforced() map[string]error                   { return nil }
