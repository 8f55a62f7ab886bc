package nft

import (
	"context"

	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
)

// Rewind sets the log index of the tables to the first one, and changes no rule. It is for rules of another fleet, whose log indexes mean
// nothing here. Afterwards the connection may only be closed.
func (d *driver) Rewind(ctx context.Context) error {
	const first = 1 // 0 means that the index was lost
	d.mu.Lock()
	defer d.mu.Unlock()
	conn, err := d.connected()
	if err != nil {
		return err
	}
	home := d.families.Home()
	t, err := conn.ReadTable(ctx, home, d.opts.Table, ruleset.OnlyMarker, make(map[string]int))
	if err != nil || (ruleset.Ruleset{home: t}).Index(d.families) <= first {
		return err
	}
	w := d.writer()
	w.SetMarker(first, "")
	return d.commit(ctx, &w.Batch)
}
