package enforce

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/palisade/palisade/fsm"
)

// Treatment says what the kernel does with the packets of an element. It is the text form of Terms, in characters that nftables allows in a
// name. The zero value drops every packet in both directions.
type Treatment string

// Kinds of elements that block nothing. They tell the kernel what it must know to answer packets in the place of a VM.
const (
	// Page marks the addresses of redirected VMs and prefixes. Their visitors get a web page from a node.
	Page fsm.Kind = "page"
	// Bridge marks ports of a bridge. A frame that the node must answer gets the MAC address of the bridge as its destination, so that the
	// bridge passes it to the node's own network stack.
	Bridge fsm.Kind = "bridge"
	// Here marks hardware addresses and taps of guests on this node, and hardware addresses of those in Local.Absent.
	Here fsm.Kind = "here"
)

// Terms is a Treatment as fields.
type Terms struct {
	// Kind is one of fsm's, or Page, Bridge or Here.
	Kind fsm.Kind
	// Direction of the packets. Only Drop can have fsm.Both. Page, Bridge and Here have none.
	Direction fsm.Direction
	// BlockID is the id of the block, for Ports and Limit. All elements with the same Treatment share its rate.
	BlockID string
	Rate    fsm.Rate        // of Limit
	Ports   []fsm.PortRange // of Ports, at most maxRanges
	Port    uint16          // of Page: the node's TCP port
	Bridge  fsm.MAC         // of Bridge
}

// maxRanges keeps the text of a Treatment below 255 bytes, the limit of names in nftables. A block with more ranges has several treatments.
const maxRanges = 8

// BytesFor returns how many bytes a limit of that many packets lets pass. The kernel counts a packet that an interface has merged from many
// as one, so the bytes are limited too, to those of full-sized packets.
func BytesFor(packets uint64) uint64 {
	const mtu = 1500
	return min(packets, math.MaxUint64/mtu) * mtu
}

// Treatment returns the terms as text.
func (t Terms) Treatment() Treatment {
	if t.Kind == fsm.Drop {
		if t.Direction == fsm.Both {
			return "" // nearly all blocks
		}
		return Treatment(t.Direction)
	}
	var b strings.Builder
	switch t.Kind {
	case Page:
		fmt.Fprintf(&b, "page_%d", t.Port)
	case Bridge:
		fmt.Fprintf(&b, "bridge_%x", [len(t.Bridge)]byte(t.Bridge)) // a slice would move t to the heap in every call
	case Here:
		b.WriteString("here")
	case fsm.Limit:
		fmt.Fprintf(&b, "%s_%s_%s", t.Class(), t.BlockID, rateText(t.Rate))
	case fsm.Ports:
		fmt.Fprintf(&b, "%s_%s", t.Class(), t.BlockID)
		for _, r := range t.Ports {
			b.WriteString("_" + rangeText(r))
		}
	default:
		b.WriteString(t.Class())
	}
	return Treatment(b.String())
}

// Class is the same for all treatments of one kind and direction.
func (t Terms) Class() string { return string(t.Kind) + "_" + string(t.Direction) }

func rateText(r fsm.Rate) string {
	if r.Packets > 0 {
		return fmt.Sprintf("%dpackets", r.Packets)
	}
	return fmt.Sprintf("%dbits", r.Bits)
}

func rangeText(r fsm.PortRange) string {
	switch {
	case r.First == 0 && r.Last == 0:
		return strconv.Itoa(int(r.Protocol))
	case r.First == r.Last:
		return fmt.Sprintf("%d.%d", r.Protocol, r.First)
	default:
		return fmt.Sprintf("%d.%d-%d", r.Protocol, r.First, r.Last)
	}
}

// Terms is the inverse of Terms.Treatment; ok is false for a text that Terms.Treatment would not write.
func (t Treatment) Terms() (terms Terms, ok bool) {
	if t == "" { // nearly all elements
		return Terms{Kind: fsm.Drop, Direction: fsm.Both}, true
	}
	return t.parse()
}

func (t Treatment) parse() (terms Terms, ok bool) {
	words := strings.Split(string(t), "_")
	terms = Terms{Kind: fsm.Kind(words[0])}
	switch {
	case words[0] == string(fsm.In), words[0] == string(fsm.Out):
		terms = Terms{Kind: fsm.Drop, Direction: fsm.Direction(words[0])}
	case terms.Kind == Page && len(words) == 2:
		port, _ := strconv.ParseUint(words[1], 10, 16)
		terms.Port = uint16(port)
	case terms.Kind == Bridge && len(words) == 2:
		_, _ = fmt.Sscanf(words[1], "%02x%02x%02x%02x%02x%02x", &terms.Bridge[0], &terms.Bridge[1],
			&terms.Bridge[2], &terms.Bridge[3], &terms.Bridge[4], &terms.Bridge[5])
	case len(words) >= 2:
		terms.Direction = fsm.Direction(words[1])
		terms.readBlock(words[2:])
	}
	return terms, terms.known() && terms.Treatment() == t
}

// readBlock reads the last words of a treatment of kind Limit or Ports: the block's id, then its rate or port ranges.
func (t *Terms) readBlock(words []string) {
	switch {
	case len(words) < 2:
	case t.Kind == fsm.Limit && len(words) == 2:
		t.BlockID = words[0]
		if n, ok := strings.CutSuffix(words[1], "packets"); ok {
			t.Rate.Packets, _ = strconv.ParseUint(n, 10, 64)
		} else if n, ok := strings.CutSuffix(words[1], "bits"); ok {
			t.Rate.Bits, _ = strconv.ParseUint(n, 10, 64)
		}
	case t.Kind == fsm.Ports:
		t.BlockID = words[0]
		for _, w := range words[1:] {
			t.Ports = append(t.Ports, parseRange(w))
		}
	}
}

func parseRange(s string) fsm.PortRange {
	protocol, ports, _ := strings.Cut(s, ".")
	first, last, found := strings.Cut(ports, "-")
	if !found {
		last = first
	}
	number := func(s string, bits int) uint64 {
		n, _ := strconv.ParseUint(s, 10, bits)
		return n
	}
	return fsm.PortRange{Protocol: uint8(number(protocol, 8)), First: uint16(number(first, 16)), Last: uint16(number(last, 16))}
}

// known reports whether the terms are complete and valid.
func (t Terms) known() bool {
	oneWay := t.Direction == fsm.In || t.Direction == fsm.Out
	switch t.Kind {
	case fsm.Drop:
		return oneWay || t.Direction == fsm.Both
	case fsm.Reject, fsm.Redirect:
		return oneWay
	case fsm.Limit:
		return oneWay && t.BlockID != "" && (t.Rate.Bits > 0) != (t.Rate.Packets > 0)
	case fsm.Ports:
		return oneWay && t.BlockID != "" && len(t.Ports) > 0 && len(t.Ports) <= maxRanges
	case Page:
		return t.Port != 0
	case Bridge, Here:
		return true
	default:
		return false
	}
}

// Chained reports whether the treatment is a chain of rules in the kernel, to which every element refers. The chain itself is an Element
// without tap, address and prefix.
func (t Terms) Chained() bool { return t.Kind == fsm.Ports || t.Kind == fsm.Limit }

// Answers reports whether the node answers in place of the target. For that, the kernel must know the node's bridges (see Bridge).
func (t Terms) Answers() bool { return t.Kind == fsm.Reject || t.Kind == Page }

// directions returns the directions that the kernel treats separately.
func directions(d fsm.Direction) []fsm.Direction {
	if d == fsm.In || d == fsm.Out {
		return []fsm.Direction{d}
	}
	return []fsm.Direction{fsm.Out, fsm.In}
}
