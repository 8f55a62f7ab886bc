package restrict

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/table"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/links"
)

// Enforcer keeps the tables of one Definition in the kernel. Sync, Check and Count must be called one at a time, after Open. The other
// methods are safe for concurrent use.
type Enforcer[T any] struct {
	def Definition[T]
	o   Options

	dirty    atomic.Bool // the kernel may differ from what a new round would write
	relinked atomic.Bool // interfaces have changed
	last     Change      // without events
	record   record[T]
	origin   origin
	links    []Link   // of the last round; nil without measures
	away     []string // see Definition.Away
	ahead    ahead
	roster   roster
	members  memberTracker
	loading  bool // see Plan.Loading
	expires  time.Time
	timer    *time.Timer            // calls Options.Wake at expires
	families map[table.Family]error // whether the kernel has the families that may be missing

	saver   saver
	outcome atomic.Pointer[outcome[T]]
}

// New returns a restriction for feature.Parts. It starts nothing.
func New[T any](d Definition[T]) *Enforcer[T] {
	r := &Enforcer[T]{def: d, families: map[table.Family]error{}, saver: saver{wake: make(chan struct{}, 1)}}
	r.dirty.Store(true)
	r.outcome.Store(&outcome[T]{})
	return r
}

// Names returns those of the definition.
func (r *Enforcer[T]) Names() Names { return r.def.Names }

// Enforces reports whether the restriction gives the receipt of a block.
func (r *Enforcer[T]) Enforces(b *fsm.Block) bool {
	return r.def.Enforces != nil && r.def.Enforces(b)
}

// Open connects the restriction to a node. It changes nothing.
func (r *Enforcer[T]) Open(o Options) {
	r.o = o
	o.Links.SubscribeUntil(o.Done, func(changes []links.Change) {
		if slices.ContainsFunc(changes, links.Change.Rewired) {
			r.relinked.Store(true)
			o.Wake()
		}
	})
}

// Sync brings the kernel to a state, as far as that may be trusted. It takes microseconds if nothing has changed for these tables.
func (r *Enforcer[T]) Sync(ctx context.Context, c Change) error {
	if r.def.Precedes {
		r.ahead.follow(&c, r.Enforces)
	}
	relinked := r.relinked.Swap(false) && len(r.record.Measures) > 0
	dirty := r.dirty.Swap(false)
	r.roster.touched.All = r.roster.touched.All || dirty
	r.noteTouched(&c)
	due := r.def.ByReference && r.noteMembers(&c) || dirty || relinked || r.concerns(&c)
	c.Events = nil
	r.last = c
	if due {
		if err := r.round(ctx, &c); err != nil {
			r.lose(err)
			return err
		}
	}
	if now := *r.outcome.Load(); now.plan.View != nil {
		now.Index = c.View.Index()
		r.outcome.Store(&now)
	}
	return nil
}

// current reports whether measures may follow from a state: all VMs here are known, and no later state has been in the kernel.
func (r *Enforcer[T]) current(c *Change) bool {
	return c.Local.Reported && (c.CaughtUp || c.View.Index() >= max(r.o.Floor, r.record.Index, 1))
}

// localChanged reports whether a change has any news that the log does not bring.
func (r *Enforcer[T]) localChanged(c *Change) bool {
	for range r.replugged(c) {
		return true
	}
	return r.standingChanged(c)
}

// replugged iterates over the VMs for which a change has other NICs or devices.
func (r *Enforcer[T]) replugged(c *Change) iter.Seq[string] {
	return func(yield func(string) bool) {
		nics := enforce.Changed(r.last.Local.NICs, c.Local.NICs, fsm.SameNICs)
		devices := enforce.Changed(r.last.Local.Devices, c.Local.Devices, slices.Equal)
		for _, ids := range []iter.Seq[string]{nics, devices} {
			for id := range ids {
				if !yield(id) {
					return
				}
			}
		}
	}
}

// standingChanged reports whether the node has caught up, has heard from its hypervisor, or has started blocks by itself.
func (r *Enforcer[T]) standingChanged(c *Change) bool {
	return c.CaughtUp != r.last.CaughtUp || c.Local.Reported != r.last.Local.Reported || !maps.Equal(c.Local.Started, r.last.Local.Started)
}

func (r *Enforcer[T]) expired() bool { return !r.expires.IsZero() && !r.o.Now().Before(r.expires) }

func (r *Enforcer[T]) reads(c *Change, o *fsm.Object) bool {
	return o.Kind == fsm.ObjectNetwork || r.def.Reads != nil && r.def.Reads(&State{View: c.View, Local: &c.Local}, o)
}

// concerns reports whether the tables may have to change.
func (r *Enforcer[T]) concerns(c *Change) bool {
	plan := r.Plan()
	switch {
	case c.Reset, r.localChanged(c), r.expired():
		return true
	case plan.View == nil:
		return r.current(c)
	case slices.ContainsFunc(r.outcome.Load().kept, func(m Measure[T]) bool { return m.Index > plan.View.Index() }):
		return true // it is kept until the log reaches its index
	case r.outdated(c):
		return true
	}
	return slices.ContainsFunc(c.Events, func(e *fsm.Event) bool {
		switch {
		case len(plan.Shared) > 0 && (e.List != nil || e.Node != nil):
			return true
		case e.Block != nil:
			return r.Enforces(e.Block)
		case e.VM != nil:
			if r.ahead.outdatedBy(c.View, e.VM, r.Enforces) {
				return true
			}
			_, here := c.Local.NICs.Lookup(e.VM.ID)
			_, protected := c.View.ProtectedVMs()[e.VM.ID] // its addresses pass gates
			registered := e.VM.Node == c.Local.Node || e.VM.Destination == c.Local.Node
			return here || protected || registered || slices.Contains(r.away, e.VM.ID) || touchesGuest(c.View, e.VM, plan.Guests)
		case e.Node != nil: // a guest may have the MAC address of its gateway
			return slices.ContainsFunc(e.Node.MACs, func(mac fsm.MAC) bool { return guestHasMAC(c.View, mac, plan.Guests) })
		case e.Object != nil:
			return r.reads(c, e.Object)
		case e.Exemption != nil:
			return exemptsHere(c.View, e, plan)
		}
		return e.Guard != nil || e.Settings != nil || e.Fleet != nil
	})
}

// exemptsHere reports whether the event of an exemption can change a plan. One of a VM or an account is read only for blocks on all VMs,
// because other blocks get exceptions, and so have events of their own.
func exemptsHere[T any](view *fsm.View, e *fsm.Event, plan *Plan[T]) bool {
	subject := e.Exemption.Subject
	if subject.VM == "" && subject.Account == "" {
		return true
	}
	if !slices.ContainsFunc(plan.Measures, func(m Measure[T]) bool { return m.ForAllVMs() && m.Block != "" }) {
		return false
	}
	if _, here := plan.Guests[subject.VM]; here || e.Type == fsm.EventExemptionMoved { // the event does not name its former subject
		return true
	}
	for vm := range view.VMsOf(subject.Account) {
		if _, here := plan.Guests[vm.ID]; here {
			return true
		}
	}
	return false
}

// outdated reports whether a change of any VM or node has outdated a measure.
func (r *Enforcer[T]) outdated(c *Change) bool {
	if !slices.ContainsFunc(c.Events, func(e *fsm.Event) bool { return e.VM != nil || e.Node != nil }) {
		return false
	}
	s := &State{View: c.View, Local: &c.Local, ofAnyVM: r.def.Precedes}
	if r.def.Outdated == nil {
		return r.ahead.matchesChanged(s)
	}
	for i := range r.record.Measures {
		if r.def.Outdated(s, &r.record.Measures[i]) {
			return true
		}
	}
	return r.ahead.matchesChanged(s)
}

// touchesGuest reports whether a VM is one of the guests, or has the MAC address of one.
func touchesGuest(view *fsm.View, vm *fsm.VM, guests map[string]Guest) bool {
	if _, found := guests[vm.ID]; found || len(guests) == 0 {
		return found
	}
	return slices.ContainsFunc(vm.NICs, func(n fsm.NIC) bool { return guestHasMAC(view, n.MAC, guests) })
}

func guestHasMAC(view *fsm.View, mac fsm.MAC, guests map[string]Guest) bool {
	for vm := range view.VMsWithHardware(mac) {
		if _, found := guests[vm.ID]; found {
			return true
		}
	}
	return false
}

// round computes the tables anew, and writes what differs.
func (r *Enforcer[T]) round(ctx context.Context, c *Change) error {
	if r.origin == unread {
		if _, err := r.adopt(ctx); err != nil {
			return err
		}
	}
	if r.origin == foreign && !r.current(c) {
		return nil // both the record and the state may be older than the kernel's tables
	}
	next, err := r.plan(c)
	if err != nil {
		return err
	}
	if r.def.Around == nil {
		return r.write(ctx, next)
	}
	err = r.def.Around(ctx, &next.plan, func() error { return r.write(ctx, next) })
	if written := r.outcome.Load() == next; err == nil || !written {
		return err
	}
	warned := *next
	warned.Warning = r.def.Title + ": " + err.Error()
	r.outcome.Store(&warned)
	if r.expires.IsZero() {
		r.expireAt(r.o.Now().Add(retryPause))
	}
	return nil
}

// expireAt asks for the next round at a time, or for none if that is zero.
func (r *Enforcer[T]) expireAt(t time.Time) {
	if r.timer != nil {
		r.timer.Stop()
	}
	r.expires = t
	if !t.IsZero() {
		r.timer = time.AfterFunc(t.Sub(r.o.Now()), r.o.Wake)
	}
}

// write brings the kernel to a plan, and publishes the outcome once the tables were read back.
func (r *Enforcer[T]) write(ctx context.Context, next *outcome[T]) error {
	rules, err := r.apply(ctx, r.o.Kernel, &next.plan, r.record.markers(r.origin))
	r.loading = err != nil
	if unfinished, ok := errors.AsType[*table.UnfinishedError](err); ok {
		rules.await(unfinished.Sets, next.plan.Now)
	} else if err != nil {
		return err
	}
	r.expireAt(rules.Expires)
	next.conclude(rules, r.o.Kernel.Unenforced(), r.families[table.Netdev])
	if next.Kept != "" && next.Kept != r.Status().Kept {
		r.o.Log.Warn(next.Kept)
	}
	r.outcome.Store(next)
	return nil
}

// await withholds the receipts of the blocks that need sets which are still being loaded, and asks for the next round at once.
func (r *Rules) await(sets []string, now time.Time) {
	open := map[string]string{}
	for _, set := range sets {
		for _, block := range r.Needs[set] {
			open[block] = "its list is still being loaded"
		}
	}
	maps.Copy(open, r.Open)
	r.Open, r.Delayed = open, true
	r.ExpireAt(now)
}

// applyAll is apply for callers without a next round: it also finishes the gradual sets.
func (r *Enforcer[T]) applyAll(ctx context.Context, k Kernel, p *Plan[T], markers []string) error {
	for {
		_, err := r.apply(ctx, k, p, markers)
		if _, unfinished := errors.AsType[*table.UnfinishedError](err); !unfinished {
			return err
		}
	}
}

// apply renders a plan, and writes those of its tables whose family the kernel has.
func (r *Enforcer[T]) apply(ctx context.Context, k Kernel, p *Plan[T], markers []string) (rules Rules, err error) {
	if len(p.Measures) == 0 {
		return rules, k.Apply(ctx)
	}
	rules = r.def.Render(p)
	var tables []table.Table
	for _, t := range rules.Tables {
		missing, asked := r.families[t.Family]
		if !asked && (t.Family == table.ARP || t.Family == table.Netdev) {
			missing = k.Supports(ctx, table.Table{Family: t.Family})
			if missing != nil && !errors.Is(missing, table.ErrUnsupported) {
				return rules, missing
			}
			r.families[t.Family] = missing
		}
		if missing == nil {
			tables = append(tables, t)
		}
	}
	return rules, k.Apply(ctx, withMarker(tables, markers)...)
}

// Check returns an error if another program has changed the tables. The next Sync repairs them.
func (r *Enforcer[T]) Check(ctx context.Context) error {
	err := r.o.Kernel.Check(ctx)
	if err != nil {
		r.lose(err)
	}
	return err
}

// lose withdraws all receipts until the next round has succeeded.
func (r *Enforcer[T]) lose(why error) {
	r.dirty.Store(true)
	now := *r.outcome.Load()
	now.broken = cmp.Or(now.broken, why.Error())
	r.outcome.Store(&now)
}

// Refresh asks for a new round, because an input of Decide other than the state has changed. Only Definition.Count may call it.
func (r *Enforcer[T]) Refresh() {
	r.dirty.Store(true)
	r.o.Wake()
}

// Recorded returns the measures of the last round, or those that an earlier process has saved. Only Definition.Decide may call it.
func (r *Enforcer[T]) Recorded() []Measure[T] { return r.record.Measures }

// Count lets the feature read counters.
func (r *Enforcer[T]) Count(ctx context.Context) {
	if r.def.Count != nil {
		r.def.Count(ctx)
	}
}
