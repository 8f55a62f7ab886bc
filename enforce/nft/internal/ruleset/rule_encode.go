package ruleset

import (
	"fmt"
	"iter"

	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
)

// MarshalRule encodes the expressions of a rule as the content of NFTA_RULE_EXPRESSIONS.
func MarshalRule(f nfnetlink.Family, list []expr.Any) ([]byte, error) {
	var b []byte
	for _, e := range list {
		if f, ok := e.(Forward); ok {
			b = nfnetlink.AppendAttr(b, unix.NFTA_LIST_ELEM|unix.NLA_F_NESTED, f.encode())
			continue
		}
		one, err := expr.Marshal(byte(f), e)
		if err != nil {
			return nil, fmt.Errorf("encode %T: %w", e, err)
		}
		b = nfnetlink.AppendAttr(b, unix.NFTA_LIST_ELEM|unix.NLA_F_NESTED, one)
	}
	return b, nil
}

// MarshalRules encodes rules. A rule that can't be encoded becomes nil, and a transaction with it is not committed.
func MarshalRules(f nfnetlink.Family, rules [][]expr.Any) [][]byte {
	list := make([][]byte, len(rules))
	for i, r := range rules {
		list[i], _ = MarshalRule(f, r)
	}
	return list
}

// parseRule decodes a rule from the kernel and encodes it again to compare it with ours, because the kernel adds attributes. It returns nil
// for a rule that can't be ours. counter is the sum of the counters in the rule, which are encoded as zero.
func parseRule(f nfnetlink.Family, b []byte) (encoded []byte, counter enforce.Counter) {
	var list []expr.Any
	for _, one := range nfnetlink.Attrs(b) {
		var name string
		var data []byte
		for typ, v := range nfnetlink.Attrs(one) {
			switch typ {
			case unix.NFTA_EXPR_NAME:
				name = nfnetlink.AttrText(v)
			case unix.NFTA_EXPR_DATA:
				data = v
			}
		}
		if name == "fwd" {
			if !isForward(data) {
				return nil, counter
			}
			list = append(list, Forward{})
			continue
		}
		create := expressions[name]
		if create == nil {
			return nil, counter
		}
		e := create()
		if _, ok := e.(*expr.Verdict); ok && !isVerdict(f, data) {
			e = &expr.Immediate{}
		}
		if expr.Unmarshal(byte(f), data, e) != nil {
			return nil, counter
		}
		if c, ok := e.(*expr.Counter); ok {
			counter = counter.Plus(enforce.Counter{Packets: c.Packets, Bytes: c.Bytes})
			*c = expr.Counter{}
		}
		list = append(list, e)
	}
	encoded, err := MarshalRule(f, list)
	if err != nil {
		return nil, counter
	}
	return encoded, counter
}

// isVerdict distinguishes an immediate verdict from immediate data, which expr.Verdict would decode as a drop.
func isVerdict(f nfnetlink.Family, data []byte) bool {
	var e expr.Immediate
	return expr.Unmarshal(byte(f), data, &e) == nil && e.Register == unix.NFT_REG_VERDICT && len(e.Data) == 0
}

// expressions creates the expressions that our rules can have, by their names in the kernel.
var expressions = map[string]func() expr.Any{ //nolint:gochecknoglobals // a table that nothing changes
	"meta":      func() expr.Any { return &expr.Meta{} },
	"payload":   func() expr.Any { return &expr.Payload{} },
	"cmp":       func() expr.Any { return &expr.Cmp{} },
	"bitwise":   func() expr.Any { return &expr.Bitwise{} },
	"lookup":    func() expr.Any { return &expr.Lookup{} },
	"immediate": func() expr.Any { return &expr.Verdict{} },
	"exthdr":    func() expr.Any { return &expr.Exthdr{} },
	"counter":   func() expr.Any { return &expr.Counter{} },
	"limit":     func() expr.Any { return &expr.Limit{} },
	"reject":    func() expr.Any { return &expr.Reject{} },
	"redir":     func() expr.Any { return &expr.Redir{} },
	"ct":        func() expr.Any { return &expr.Ct{} },
	"synproxy":  func() expr.Any { return &expr.SynProxy{} },
	"dynset":    func() expr.Any { return &expr.Dynset{} },
}

// Forward is the expression `fwd to` with the interface in register 1. Package expr lacks it, so only MarshalRule and parseRule accept it.
type Forward struct{ expr.Any }

func (Forward) encode() []byte {
	b := nfnetlink.AppendString(nil, unix.NFTA_EXPR_NAME, "fwd")
	b, nest := nfnetlink.OpenNest(b, unix.NFTA_EXPR_DATA)
	return nfnetlink.CloseNest(nfnetlink.AppendUint32(b, unix.NFTA_FWD_SREG_DEV, unix.NFT_REG_1), nest)
}

// isForward reports whether the kernel's description of a `fwd` expression is that of forward.
func isForward(data []byte) bool {
	register, _ := nfnetlink.FindAttr(data, unix.NFTA_FWD_SREG_DEV)
	return len(register) == 4 && nfnetlink.AttrUint32(register) == unix.NFT_REG_1
}

// LookupSets iterates over the sets that a rule looks into.
func LookupSets(rule []byte) iter.Seq[string] {
	return func(yield func(string) bool) {
		for _, one := range nfnetlink.Attrs(rule) {
			if name, _ := nfnetlink.FindAttr(one, unix.NFTA_EXPR_NAME); nfnetlink.AttrText(name) != "lookup" {
				continue
			}
			data, _ := nfnetlink.FindAttr(one, unix.NFTA_EXPR_DATA)
			if set, ok := nfnetlink.FindAttr(data, unix.NFTA_LOOKUP_SET); ok && !yield(nfnetlink.AttrText(set)) {
				return
			}
		}
	}
}
