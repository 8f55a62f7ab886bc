package spread

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/internal/linux/cores"
)

const (
	// step is the interval between two readings of the cores.
	step = 5 * time.Second
	// turn is the number of steps between two looks at the masks, and thus between two changes.
	turn = 6
)

// node is the name under which problems of the whole machine are reported, in place of an interface.
const node = "this node"

// steerer tells the kernel which cores process the packets of NICs.
type steerer struct {
	cfg    *Config
	log    *slog.Logger
	sys    sysfs
	meter  *meter
	memory *memory

	mu     sync.Mutex
	report Report
	failed map[string]error // why the packets of an interface are not spread as wanted
}

// Run spreads packets until ctx ends. Then everything stays as it is.
func (s *steerer) Run(ctx context.Context, n *feature.Node) error {
	if err := s.memory.Load(); err != nil {
		s.log.Warn("it is not known which masks the agent has set before; they stay as they are", "err", err)
	}
	steps := 0
	round := func(context.Context) (time.Duration, error) {
		if steps%turn == 0 {
			s.steer()
		}
		steps++
		s.read()
		return reconcile.Idle, nil
	}
	return reconcile.Loop{Node: n, Every: step, Reconcile: round}.Run(ctx)
}

// steer sets the masks of all NICs as the config wants them.
func (s *steerer) steer() {
	failed, shown := map[string]error{}, []CardCores{}
	nics, err := s.sys.NICs(s.cfg.Interfaces)
	if err != nil {
		failed[node] = err
	}
	wanted, found := map[string]bool{}, map[string]bool{}
	for _, c := range nics {
		found[c.name] = true
		for i, q := range c.queues {
			if !s.cfg.spreads(&c) {
				continue
			}
			wanted[q.id] = true
			want := s.want(&c, q.set)
			if err := s.set(q, want); err != nil {
				failed[c.name] = err
				continue
			}
			c.queues[i].set = want
		}
		shown = append(shown, s.show(&c))
	}
	for _, name := range s.cfg.Interfaces {
		if err == nil && s.cfg.Mode != off && !found[name] {
			failed[name] = errors.New("there is no such interface, or the kernel can't spread its packets")
		}
	}
	for id := range maps.Clone(s.memory.masks) {
		if err == nil && !wanted[id] {
			if err := s.release(id); err != nil {
				failed[id] = err
			}
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failed, s.report.Interfaces = failed, shown
}

// want returns the cores that should process the packets of a NIC. now are the present ones.
func (s *steerer) want(c *nic, now []int) []int {
	if s.cfg.Mode != byLoad {
		return c.near
	}
	expected := s.meter.Expect(turn)
	if len(expected) == 0 && len(now) > 0 {
		return now // the agent has just been restarted
	}
	return choose(now, c.near, expected)
}

// set spreads the packets of a queue, unless somebody else has decided that already.
func (s *steerer) set(q queue, want []int) error {
	if slices.Equal(q.set, want) {
		return nil
	}
	if len(q.set) > 0 && !s.memory.Ours(q.id, q.set) {
		return fmt.Errorf("another program or an administrator has spread the packets of %s over the cores %s, which stays",
			q.id, cores.List(q.set))
	}
	if err := errors.Join(s.memory.Note(q.id, q.set, want), s.sys.Spread(q.id, want)); err != nil {
		return err
	}
	write := s.log.Debug // in the mode "load" it changes often
	if len(q.set) == 0 {
		write = s.log.Info
	}
	write("packets are spread", "queue", q.id, "cores", cores.List(want), "before", cores.List(q.set))
	return nil
}

// release undoes what the agent has set for a queue whose packets it must not spread any more.
func (s *steerer) release(id string) error {
	set, err := s.sys.Set(id)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if s.memory.Ours(id, set) {
		if err := s.sys.Spread(id, nil); err != nil {
			return err
		}
		s.log.Info("packets are not spread any more", "queue", id, "before", cores.List(set))
	}
	return s.memory.Forget(id)
}

// read measures the cores for one step.
func (s *steerer) read() {
	packets, err := s.meter.Read(s.cfg.Mode == byLoad)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.report.Packets = packets
	if err != nil {
		s.failed[node] = fmt.Errorf("the load of its cores is unknown, so packets are spread over all: %w", err)
	}
}

// Problem returns what keeps packets from being spread as the config wants, or "".
func (s *steerer) Problem(time.Time) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	var out []string
	for _, name := range slices.Sorted(maps.Keys(s.failed)) {
		out = append(out, name+": "+s.failed[name].Error())
	}
	return strings.Join(out, "; ")
}

const (
	// busy is the expected load at which a core gets no more packets.
	busy = 0.6
	// lead is by how much the load of a core may exceed busy if the core already gets packets. Such a core is kept longer, because every
	// change of the set moves flows between cores, and packets on the way can overtake each other.
	lead = 0.2
)

// choose returns the cores that packets are spread over: those that will not be busy, but at least half of all. now are the present ones,
// expected has the expected load of each core. All sets are sorted.
func choose(now, all []int, expected map[int]float64) []int {
	load := func(core int) float64 {
		if slices.Contains(now, core) {
			return expected[core] - lead
		}
		return expected[core]
	}
	byLoad := slices.SortedStableFunc(slices.Values(all), func(a, b int) int { return cmp.Compare(load(a), load(b)) })
	n := (len(all) + 1) / 2
	for n < len(byLoad) && load(byLoad[n]) < busy {
		n++
	}
	return slices.Sorted(slices.Values(byLoad[:n]))
}
