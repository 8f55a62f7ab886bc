package nft

import "context"

// Administrators save their firewall with `nft list ruleset`, so our tables can come back from a file of any age. The log index of such a
// copy means nothing: its interface names may be from before a reboot, and the index may be that of another fleet.

// copied reports whether nft has loaded the tables from a file. nft attaches user data to each set that it creates, and our marker set has
// none. A file that is loaded on top of existing tables adds a second marker instead.
func (r ruleset) copied(families tables) bool {
	s := r.of(families.home()).sets[markerSet]
	return s != nil && (s.userData || len(s.elements) > 1)
}

// distrustCopy changes the description of copied tables, so that their repair creates an empty marker set and sets the flags of all tables:
// the node may have become dormant since the file was saved.
func (r ruleset) distrustCopy(families tables) {
	if !r.copied(families) {
		return
	}
	r[families.home()].sets[markerSet] = &nftSet{}
	for _, t := range r {
		t.copied = true
	}
}

// Copied reports whether nft has loaded the tables from a file, and no driver has repaired them since. Such tables have log index 0. Copied
// changes nothing, and may be called at any time.
func (d *driver) Copied(ctx context.Context) (copied bool, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	err = d.retryOnce(ctx, func() error {
		_, err := d.read(ctx, onlyMarker, func(r ruleset) bool { copied = r.copied(d.families); return true })
		return err
	})
	return copied, err
}
