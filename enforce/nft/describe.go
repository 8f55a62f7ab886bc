package nft

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
)

// describedElements is how many elements Describe lists.
const describedElements = 2_000

// Describe writes a readable summary of our tables: chains with the number of their rules and dropped packets, sets with their sizes, and
// the first elements. It takes some milliseconds.
func (k *Kernel) Describe(ctx context.Context, w io.Writer) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.adopted {
		return ErrNotAdopted
	}
	if err := k.describe(ctx, w); err != nil {
		return err
	}
	fmt.Fprintf(w, "%d elements at log index %d\n", len(k.shadow), k.index)
	lines := make([]string, 0, len(k.shadow))
	for e := range k.shadow {
		lines = append(lines, e.String())
	}
	slices.Sort(lines)
	for _, l := range lines[:min(len(lines), describedElements)] {
		fmt.Fprintln(w, "  "+l)
	}
	return nil
}

// Describe writes a readable summary of the tables of lists, without elements.
func (k *Lists) Describe(ctx context.Context, w io.Writer) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if err := k.describe(ctx, w); err != nil {
		return err
	}
	fmt.Fprintf(w, "log index %d\n", k.marker.Index)
	return nil
}

func (d *driver) describe(ctx context.Context, to io.Writer) error {
	w, err := d.connected()
	if err != nil {
		return fmt.Errorf("describe the kernel: %w", err)
	}
	for _, f := range d.families {
		t, err := w.ReadTable(ctx, f, d.opts.Table, ruleset.NoSet, nil)
		if err != nil {
			return fmt.Errorf("describe the kernel: %w", d.failed(err))
		}
		if !t.Exists {
			fmt.Fprintf(to, "table %s %s is missing\n", f, d.opts.Table)
			continue
		}
		fmt.Fprintf(to, "table %s %s, flags %#x\n", f, d.opts.Table, t.Flags)
		for _, name := range slices.Sorted(maps.Keys(t.Chains)) {
			c := t.Chains[name]
			base := ""
			if c.Type != "" {
				base = fmt.Sprintf(", %s, hook %d, priority %d, policy %d", c.Type, c.Hook, c.Priority, c.Policy)
			}
			fmt.Fprintf(to, "  chain %s%s: %d rules, counted %d packets, %d bytes\n", name, base, len(c.Rules), c.Counter.Packets, c.Counter.Bytes)
		}
		for _, name := range slices.Sorted(maps.Keys(t.Sets)) {
			s := t.Sets[name]
			fmt.Fprintf(to, "  set %s: room for %d, keys of %d bytes, flags %#x, counters %t\n", name, s.Size, s.KeyLen, s.Flags, s.Counter)
		}
	}
	return nil
}
