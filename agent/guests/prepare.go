package guests

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/inventory"
	"github.com/palisade/palisade/internal/util/text"
)

// preparation says how far the features are ready for a guest that migrates to this node. The mu of the Observer guards it.
type preparation struct {
	from    string // id of the node where the registry had the guest when it was first seen here
	done    bool
	problem string // the last answer of the features, "" if there is none or preparation is done
}

// admit returns nil once the kernel and all features are ready for an arriving guest. confirm waits for the kernel. The features are asked
// at the same time. If both fail, the error is that of the features: libvirt's hook may let a guest in although this node does not know all
// blocks, but not before a feature is ready.
func (o *Observer) admit(ctx context.Context, a *arrival, vm inventory.VM, confirm func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answer := make(chan error, 1)
	go func() {
		err := o.prepare(ctx, a, vm)
		if err != nil {
			cancel() // no need to wait for the kernel: the guest is refused anyway
		}
		answer <- err
	}()
	err := confirm(ctx)
	if refused := <-answer; refused != nil {
		return refused
	}
	return err
}

// prepare asks the features, unless they are ready for the guest already.
func (o *Observer) prepare(ctx context.Context, a *arrival, vm inventory.VM) error {
	o.mu.Lock()
	from, done := a.from, a.done
	o.mu.Unlock()
	if done || o.arriving == nil {
		return nil
	}
	err := o.arriving(ctx, vm, from)
	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case errors.Is(err, context.Canceled): // the agent ends, or libvirt's hook does not wait any more
	case err != nil:
		if a.problem != err.Error() {
			o.log.Warn("this node is not ready for a VM that migrates here", "vm", vm.ID, "name", vm.Name, "from", from, "err", err)
		}
		a.problem = err.Error()
	case sameTaps(a.vm.NICs, vm.NICs):
		a.done, a.problem = true, ""
		if o.landed[vm.ID] == a {
			delete(o.landed, vm.ID)
		}
	}
	return err
}

// land remembers a guest that runs here although features are not ready for it, so that they are asked again. The caller holds mu.
func (o *Observer) land(vm inventory.VM, a *arrival) {
	if o.arriving != nil && vm.Phase == fsm.PhaseRunning && !a.boots && !a.done {
		a.vm = vm
		o.landed[vm.ID] = a
	}
}

// origin returns the node where the registry has a VM, "" if that is this node or none.
func (o *Observer) origin(id string) string {
	known, ok := o.store.View().VM(id)
	if !ok || known.State == fsm.VMGone || known.Node == o.node {
		return ""
	}
	return known.Node
}

// Unprepared names the guests that migrated here and that a feature is not ready for, with the reasons.
func (o *Observer) Unprepared() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	var problems []string
	for _, guests := range []map[string]*arrival{o.expected, o.landed} {
		for _, id := range slices.Sorted(maps.Keys(guests)) {
			if problem := guests[id].problem; problem != "" {
				problems = append(problems, fmt.Sprintf("VM %s: %s", id, problem))
			}
		}
	}
	return text.FirstFew(problems, 3, "; ")
}
