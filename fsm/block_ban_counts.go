package fsm

// banCounts follows from the blocks, so it is in neither snapshots nor the state hash.
type banCounts struct{ active, pending int }

func (c *banCounts) add(b *Block, n int) {
	switch {
	case !b.IsBan():
	case b.State == BlockActive:
		c.active += n
	case b.State == BlockPending:
		c.pending += n
	}
}

// CountBans returns how many of the active and of the pending blocks are bans.
func (v *View) CountBans() (active, pending int) { return v.bans.active, v.bans.pending }
