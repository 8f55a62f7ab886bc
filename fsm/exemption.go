package fsm

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
	"time"
)

// Exemption lets a VM, an account or an address through, whichever blocks exist now or later for one cause. A VM's exemption follows a
// reinstall, and ends when the VM goes to another customer. It is immutable.
type Exemption struct {
	ID string `pb:"1" audit:"id"`
	// Subject is a VM, an account or a prefix. It is any other target if a whole block on that is paused.
	Subject   Target    `pb:"2" audit:"subject"`
	From      Cause     `pb:"3" audit:"from"`
	EndsAt    time.Time `pb:"4" audit:"ends_at"` // zero: never
	Actor     string    `pb:"5,intern" audit:"actor"`
	Note      string    `pb:"6" audit:"note"`
	CreatedAt time.Time `pb:"7" audit:"created_at"`
	Block     string    `pb:"8" audit:"block"` // the block that staff unblocked to grant it, if any
	// Excluded are blocks for the same cause that apply all the same: those that were forced, or that staff did not choose to unblock.
	Excluded []string `pb:"9" audit:"excluded"`
	// WhileBlocked makes it end together with the last block to which it applies.
	WhileBlocked bool `pb:"10" audit:"while_blocked"`
	// NewBlocksOnly marks the exemption that stands for DoNotBlockUntil of a VM or an account. Blocks that have started stay in force.
	NewBlocksOnly bool `pb:"11" audit:"new_blocks_only"`
	// Holder is the customer who had the subject's address. The exemption ends when another one gets it.
	Holder   *Holder `pb:"12" audit:"holder"`
	Index    uint64  `pb:"14"` // the log index at which it was last granted to its subject
	Revision uint64  `pb:"13" audit:"revision"`
	// PassesFilters lets an address past the filters for all VMs too, if it would pass a block on their list. Older exemptions lack it.
	PassesFilters bool `pb:"15,since=19" audit:"passes_filters"`
}

func (e *Exemption) auditName() string { return e.ID }

// Cause selects the blocks to which an exemption applies. Each field that is set narrows it.
type Cause struct {
	// Reason alone selects neither the blocks of policies nor those on all VMs. It selects blocks on lists only for an address.
	Reason string `pb:"1,intern" audit:"reason"`
	// Incident selects what policies do about this kind of incident.
	Incident string `pb:"2,intern" audit:"incident"`
	// On selects the blocks with this target: a list, all VMs, an account or a prefix.
	On Target `pb:"3,omitzero" audit:"on"`
	// Ports and Direction say what is open of the ports that are closed for all VMs. Without Ports, the rate limits on all VMs are selected.
	Ports     []PortRange `pb:"4" audit:"ports"`
	Direction Direction   `pb:"5" audit:"direction"`
	Author    string      `pb:"6,intern" audit:"author"` // selects this actor's blocks; "policy:" stands for all policies
	Block     string      `pb:"7" audit:"block"`         // selects this block and its copies
	// Rate and Remote narrow Incident to traffic up to a rate, in the unit of that kind's threshold, or to one destination. Only detectors
	// can tell that, so such a cause selects no block.
	Rate   uint64       `pb:"8" audit:"rate"`
	Remote netip.Prefix `pb:"9" audit:"remote"`
	// ExceptLegal leaves out the blocks of ReasonLegal, also those that are added later.
	ExceptLegal bool `pb:"10,since=20" audit:"except_legal"`
}

const anyPolicy = "policy:"

// CauseOf returns the cause of a block: the narrowest one that also selects its duplicates, and the blocks that will replace it.
func CauseOf(b *Block) Cause {
	c := Cause{Reason: b.Reason}
	switch {
	case b.Incident != "":
		return Cause{Incident: b.Incident}
	case b.IsFilter():
		return Cause{Block: b.originalID()}
	case strings.HasPrefix(b.Actor, anyPolicy): // a stored block of a policy may lack its kind of incident
		c.Author = b.Actor
	case b.Target.AllVMs:
		c.On, c.Ports, c.Direction = b.Target, b.Ports, b.Direction
	case b.Target.List != "", b.Target.Prefix.IsValid():
		c.On = b.Target
	}
	return c
}

// AppliesTo reports whether a block has the cause from which the subject is exempt. Enforcement, the sync, policies and explanations all
// depend on this one decision. It does not test whether the block reaches the subject, nor the time.
func (e *Exemption) AppliesTo(b *Block) bool {
	c, byPolicy := &e.From, strings.HasPrefix(b.Actor, anyPolicy)
	switch {
	case e.NewBlocksOnly, c.Rate > 0, c.Remote.IsValid(), slices.Contains(e.Excluded, b.originalID()):
		return false
	case c.ExceptLegal && b.Reason == ReasonLegal:
		return false
	case b.IsFilter():
		return e.appliesToFilter(b)
	case c.Reason != "" && c.Reason != b.Reason, c.On != Target{} && c.On != b.Target:
		return false
	case c.Block != "":
		return c.Block == b.originalID()
	case c.Author != "" && c.Author != b.Actor:
		return c.Author == anyPolicy && byPolicy
	case c.Author != "" && byPolicy:
		return true
	case c.Incident != "" || b.Incident != "" || byPolicy:
		return c.Incident != "" && c.Incident == b.Incident
	case b.Target.AllVMs:
		return c.On.AllVMs && c.overlaps(b)
	case b.Target.List != "":
		return c.On == b.Target || e.Subject.Prefix.IsValid()
	}
	return true
}

// OpensAllOf reports whether the exemption applies to a block on all VMs, with all of its ports and directions.
func (e *Exemption) OpensAllOf(b *Block) bool {
	return e.AppliesTo(b) && e.From.Opens(b.Direction, b.Ports...)
}

func (b *Block) originalID() string { return cmp.Or(b.Original, b.ID) }

// overlaps reports whether the cause opens some of what a block on all VMs restricts.
func (c *Cause) overlaps(b *Block) bool {
	if !c.hasDirection(b.Direction) && b.Direction != Both {
		return false
	}
	for _, closed := range b.Ports {
		if slices.ContainsFunc(c.Ports, closed.overlaps) {
			return true
		}
	}
	return len(c.Ports) == 0 && len(b.Ports) == 0
}

// Opens reports whether the cause includes a direction and all of some ports. An exemption can apply to a block on all VMs, and yet open
// only a part of its ports.
func (c *Cause) Opens(d Direction, ports ...PortRange) bool {
	for _, p := range ports {
		if len(c.Ports) > 0 && !slices.ContainsFunc(c.Ports, p.within) {
			return false
		}
	}
	return c.hasDirection(d)
}

func (c *Cause) hasDirection(d Direction) bool {
	return c.Direction == "" || c.Direction == Both || c.Direction == d
}

func (p PortRange) overlaps(o PortRange) bool {
	return p.Protocol == o.Protocol && (p.Last == 0 || o.Last == 0 || p.First <= o.Last && o.First <= p.Last)
}

func (p PortRange) within(o PortRange) bool {
	return p.Protocol == o.Protocol && (o.Last == 0 || o.First <= p.First && p.Last <= o.Last)
}

// AllowsAddress reports whether the exemption protects an address from all bans, and so from gates and from responses that drop sources.
func (e *Exemption) AllowsAddress() bool {
	return e.Subject.Prefix.IsValid() && e.From.equal(&Cause{Reason: ReasonAttack})
}

func (c *Cause) equal(o *Cause) bool {
	sameBlocks := c.Reason == o.Reason && c.Incident == o.Incident && c.On == o.On && c.Author == o.Author && c.Block == o.Block
	sameTraffic := slices.Equal(c.Ports, o.Ports) && c.Direction == o.Direction && c.Remote == o.Remote && c.Rate == o.Rate
	return sameBlocks && sameTraffic && c.ExceptLegal == o.ExceptLegal
}

// lastsBeyond reports whether the exemption still holds at a time.
func (e *Exemption) lastsBeyond(t time.Time) bool { return e.EndsAt.IsZero() || e.EndsAt.After(t) }

// longer returns the exemption that ends later. a may be nil.
func longer(a, b *Exemption) *Exemption {
	if a == nil || !a.EndsAt.IsZero() && b.lastsBeyond(a.EndsAt) {
		return b
	}
	return a
}
