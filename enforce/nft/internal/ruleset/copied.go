package ruleset

// Administrators save their firewall with `nft list ruleset`, so our tables can come back from a file of any age. The log index of such a
// copy means nothing: its interface names may be from before a reboot, and the index may be that of another fleet.

// Copied reports whether nft has loaded the tables from a file. nft attaches user data to each set that it creates, and our marker set has
// none. A file that is loaded on top of existing tables adds a second marker instead.
func (r Ruleset) Copied(families Families) bool {
	s := r.Of(families.Home()).Sets[MarkerSet]
	return s != nil && (s.UserData || len(s.Elements) > 1)
}

// DistrustCopy changes the description of copied tables, so that their repair creates an empty marker set and sets the flags of all tables:
// the node may have become dormant since the file was saved.
func (r Ruleset) DistrustCopy(families Families) {
	if !r.Copied(families) {
		return
	}
	r[families.Home()].Sets[MarkerSet] = &Set{}
	for _, t := range r {
		t.copied = true
	}
}
