package fsm

import "fmt"

// The senders and the ports of a filter can change in one step, so that its ports are never open in between.

// EditsFilter reports whether the op gives new senders or ports.
func (op PatchBlock) EditsFilter() bool {
	return op.From != nil || op.ExceptFrom != nil || len(op.Ports) > 0 || op.AllPorts
}

// editFilter gives b the senders and the ports of op, after the checks of a new filter.
func (a *applier) editFilter(b *Block, op PatchBlock) (refused *Error) {
	if refused = op.checkEditable(b); refused != nil {
		return refused
	}
	old, ports := b.Terms, b.Ports
	switch {
	case op.From != nil:
		b.From = op.From.sorted()
	case op.ExceptFrom != nil:
		b.ExceptFrom = op.ExceptFrom.sorted()
	}
	switch {
	case op.AllPorts:
		b.Kind, ports = Drop, op.Ports
	case len(op.Ports) > 0:
		b.Kind, ports = Ports, op.Ports
	}
	if refused = checkFilterTerms(b); refused != nil {
		return refused
	}
	if b.Ports, refused = checkParameters(b, ports, false); refused != nil || SameTerms(old, b.Terms) {
		return refused
	}
	b.Index = a.index
	return a.checkSenders(b)
}

func (op PatchBlock) checkEditable(b *Block) *Error {
	invalid := func(field, format string) *Error { return &Error{CodeInvalid, field, fmt.Sprintf(format, b.ID)} }
	switch {
	case !b.IsFilter():
		return invalid("id", "block %s is no filter, so its terms can't change; add another block, and then lift this one")
	case b.Target.AllVMs: // its exemptions and the configuration file know it by its terms
		return invalid("id", "filter %s is for all VMs; change its list, or add another filter and then lift this one")
	case op.From != nil && b.From == nil:
		return invalid("from", "filter %s allows the senders that it names; give except_from")
	case op.ExceptFrom != nil && b.ExceptFrom == nil:
		return invalid("except_from", "filter %s keeps out the senders that it names; give from")
	case len(op.Ports) > 0 && b.NewOnly:
		return invalid("ports", "filter %s lets VMs connect to its senders (new_only), which does not go with ports")
	}
	return nil
}
