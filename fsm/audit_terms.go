package fsm

import "net/netip"

// AuditedTerms decodes the terms of a block from its JSON in the audit log.
type AuditedTerms struct {
	Kind      Kind
	Direction Direction
	Rate      struct {
		Bits    uint64 `json:"bits_per_second"`
		Packets uint64 `json:"packets_per_second"`
	}
	Ports      AuditedPorts
	RedirectTo netip.AddrPort `json:"redirect_to"`
	PublicOnly bool           `json:"public_only"`
	NewOnly    bool           `json:"new_only"`
	From       *Senders
	ExceptFrom *Senders `json:"except_from"`
}

// Terms returns the decoded terms.
func (a *AuditedTerms) Terms() Terms {
	return Terms{
		Kind: a.Kind, Direction: a.Direction, Rate: Rate(a.Rate), Ports: a.Ports.Ranges(), RedirectTo: a.RedirectTo,
		PublicOnly: a.PublicOnly, NewOnly: a.NewOnly, From: a.From, ExceptFrom: a.ExceptFrom,
	}
}

// AuditedPorts decodes port ranges from their JSON in the audit log.
type AuditedPorts []struct {
	Protocol uint8
	First    uint16 `json:"from"`
	Last     uint16 `json:"to"`
}

// Ranges returns the decoded ranges.
func (ports AuditedPorts) Ranges() (ranges []PortRange) {
	for _, p := range ports {
		ranges = append(ranges, PortRange(p))
	}
	return ranges
}
