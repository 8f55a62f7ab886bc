package enforcing

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/fsm"
)

// unknownElements has elements in the kernel that the state does not know.
type unknownElements map[enforce.Element]struct{}

// keep adds the elements of leftover that block something, and returns the others. Interfaces of guests are not kept, because the host
// reuses their names. Fixed taps are never reused, and may be all that blocks a VM.
func (h unknownElements) keep(leftover map[enforce.Element]struct{}) (rest []enforce.Element) {
	for el := range leftover {
		if el.Tap != "" && !fsm.FixedTap(el.Tap) || helps(el.Treatment) {
			rest = append(rest, el)
			continue
		}
		h[el] = struct{}{}
	}
	return rest
}

// helps reports whether a treatment blocks nothing itself, but only marks what the kernel must know to answer for a guest, such as bridge
// ports.
func helps(treatment enforce.Treatment) bool {
	t, known := treatment.Terms()
	return known && (t.Kind == enforce.Page || t.Kind == enforce.Bridge || t.Kind == enforce.Here)
}

// problem describes the elements for people, "" if there are none.
func (h unknownElements) problem(from, until string) string {
	const shown = 5
	n := 0
	var first []enforce.Element // sorted
	for el := range h {
		if el == (enforce.Element{Treatment: el.Treatment}) {
			continue // the chain of a treatment, which blocks nothing by itself
		}
		n++
		if i, _ := slices.BinarySearchFunc(first, el, enforce.Element.Compare); i < shown {
			first = slices.Insert(first, i, el)
			first = first[:min(len(first), shown)]
		}
	}
	if n == 0 {
		return ""
	}
	some, more, noun := make([]string, len(first)), "", "elements"
	for i, el := range first {
		some[i] = el.String()
	}
	if n == 1 {
		noun = "element"
	}
	if n > shown {
		more = fmt.Sprintf(" and %d more", n-shown)
	}
	return fmt.Sprintf("the kernel blocks %d %s %s that the state does not have: %s%s; kept %s", n, noun, from,
		strings.Join(some, ", "), more, until)
}

// compare compares the elements that the kernel had at the start with those that the state wants. Elements that both have are not written
// again. Other elements in the kernel, which an earlier agent process left, are scheduled for removal, unless they must stay.
func (e *Enforcer) compare(p *pending) {
	e.mu.Lock()
	defer e.mu.Unlock()
	needed := func(el enforce.Element) {
		if _, present := p.leftover[el]; present {
			delete(p.leftover, el)
		} else {
			p.want[el] = true
		}
	}
	for el := range e.compiler.Elements() {
		needed(el)
	}
	for _, el := range e.canary {
		needed(el)
	}
	rest := slices.Collect(maps.Keys(p.leftover))
	if _, _, keep := restrict.KeepUnknown(p.view, p.floor); keep {
		rest = p.unknown.keep(p.leftover)
	}
	p.strays = make(map[enforce.Element]bool, len(rest))
	for _, el := range rest {
		p.want[el], p.strays[el] = false, true
	}
	p.leftover = nil
}

// settle removes from p.unknown the elements that the state wants now. It schedules the others for removal if that is allowed. Otherwise
// they stay in p.unknown, kept is true, and problem describes them.
func (e *Enforcer) settle(p *pending) (problem string, kept bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.unknown = p.unknown
	for el, add := range p.want {
		if add {
			delete(p.unknown, el)
		}
	}
	from, until, keep := restrict.KeepUnknown(p.view, p.floor)
	if !keep {
		for el := range p.unknown {
			p.want[el] = false
		}
		clear(p.unknown)
	}
	return p.unknown.problem(from, until), len(p.unknown) > 0
}

func (e *Enforcer) resets() int {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.compiler.Resets()
}

// spareOwn removes this node's own protected prefixes from the elements that the kernel had at the start. It does nothing if the prefixes
// have not changed since the last call.
func (e *Enforcer) spareOwn(ctx context.Context, p *pending) error {
	e.mu.Lock()
	guards := e.compiled.Guards
	e.mu.Unlock()
	if slices.Equal(guards, p.spared) {
		return nil
	}
	err := e.spare(ctx, p, p.leftover)
	if err == nil {
		p.spared = guards
	}
	return err
}

// spare removes protected prefixes from elements that only the kernel knows. The parts of an element around a protected prefix stay
// blocked. Before the state has caught up, only the node's own protected prefixes count, because the others may not be protected any more.
func (e *Enforcer) spare(ctx context.Context, p *pending, known unknownElements) error {
	d := enforce.Delta{Index: p.floor}
	e.mu.Lock()
	cut := e.compiler.Around
	if !p.caughtUp {
		cut = func(el enforce.Element) ([]enforce.Element, bool) { return el.Without(e.compiled.Guards) }
	}
	for el := range known {
		if left, hit := cut(el); hit {
			d.Remove, d.Add = append(d.Remove, el), append(d.Add, left...)
		}
	}
	slices.SortFunc(d.Add, enforce.Element.Compare)
	d.Add = slices.Compact(d.Add)
	left := slices.DeleteFunc(slices.Clone(d.Add), e.compiler.Contains) // the parts that only the kernel knows
	e.mu.Unlock()
	if len(d.Remove) == 0 {
		return nil
	}
	if err := e.kernel.Apply(ctx, d); err != nil {
		return err
	}
	e.mu.Lock()
	for _, el := range d.Remove {
		delete(known, el)
	}
	for _, el := range left {
		known[el] = struct{}{}
		delete(p.want, el)
	}
	e.mu.Unlock()
	e.tellFreed(d.Remove)
	return nil
}
