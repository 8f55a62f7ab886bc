package bill

// Traffic is an amount of bytes, seen from the VM.
type Traffic struct {
	In  uint64 `json:"in"`
	Out uint64 `json:"out"`
}

// Plus returns the sum of two amounts.
func (t Traffic) Plus(o Traffic) Traffic { return Traffic{t.In + o.In, t.Out + o.Out} }

// AtLeast returns the larger amount in each direction.
func (t Traffic) AtLeast(o Traffic) Traffic { return Traffic{max(t.In, o.In), max(t.Out, o.Out)} }

// Share is what one node has counted for a line.
type Share struct {
	Traffic
	Waived    Traffic `json:"waived,omitzero"`
	InAccount Traffic `json:"in_account,omitzero"` // the part of a VM's traffic that its account's quota has, too
}

// Add returns the sum of two shares.
func (s Share) Add(o Share) Share {
	return Share{s.Plus(o.Traffic), s.Waived.Plus(o.Waived), s.InAccount.Plus(o.InAccount)}
}

// Beyond returns by how much each amount of a share exceeds that of another one.
func (s Share) Beyond(o Share) Share {
	beyond := func(a, b Traffic) Traffic { return Traffic{a.In - min(a.In, b.In), a.Out - min(a.Out, b.Out)} }
	return Share{beyond(s.Traffic, o.Traffic), beyond(s.Waived, o.Waived), beyond(s.InAccount, o.InAccount)}
}
