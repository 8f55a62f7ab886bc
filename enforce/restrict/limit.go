package restrict

import (
	"fmt"
	"math"
	"time"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/internal/control"
	"github.com/palisade/palisade/enforce/table"
	"github.com/palisade/palisade/fsm"
)

// PacketLimit returns the arguments of "limit rate" for packets a second.
func PacketLimit(rate uint64) string { return fmt.Sprintf("%[1]d/second burst %[1]d packets", rate) }

// ByteLimit returns the arguments of "limit rate" for bytes a second. Its burst lets a merged packet pass a low limit.
func ByteLimit(rate uint64) string {
	return fmt.Sprintf("%d bytes/second burst 128 kbytes", min(rate, math.MaxUint32))
}

// Limit returns rules that drop what each of the NICs sends or gets above the rate of a block, and the sets of their meters.
func (s Set) Limit(block string, rate fsm.Rate, d fsm.Direction) (rules []string, meters []table.Set) {
	for _, k := range s.Keys() {
		drops, sets := DropAbove(block, rate, k, d)
		for _, drop := range drops {
			rules = append(rules, fmt.Sprintf("%s @%s %s", k.Field(d), s.NameFor(k), drop))
		}
		meters = append(meters, sets...)
	}
	return rules, meters
}

// DropAbove is Drop for packets above a rate. Each action needs a rule of its own. The sets contain a separate meter for each value of the
// key.
func DropAbove(block string, rate fsm.Rate, k Key, d fsm.Direction) (actions []string, meters []table.Set) {
	add := func(name, limit string) {
		action, meter := metered(block+"_"+name, k, d, "limit rate over "+limit)
		actions, meters = append(actions, action+" "+Drop(block)), append(meters, meter)
	}
	if rate.Packets == 0 {
		add("rate", ByteLimit(rate.Bits/8))
	} else {
		add("rate", PacketLimit(rate.Packets))
		add("bytes", ByteLimit(enforce.BytesFor(rate.Packets)))
	}
	return actions, meters
}

// metered returns a test that applies a limit to each value of a key separately, and the set of its meters.
func metered(name string, k Key, d fsm.Direction, limit string) (test string, meter table.Set) {
	meter = table.Set{Name: fmt.Sprintf("%s_%s_%s", name, d, k), Type: k.Type(), Dynamic: true, Size: 1 << 16, Timeout: time.Minute}
	return fmt.Sprintf("update @%s { %s %s }", meter.Name, k.Field(d), limit), meter
}

// SpareControl returns rules that end a chain for the control packets that a block must spare, and the sets of their meters. ports are
// those that the block closes, or none if it limits a rate. The bound is separate for each value of the key.
func SpareControl(name string, ports []fsm.PortRange, k Key, d fsm.Direction) (rules []string, meters []table.Set) {
	var otherVersion uint8 // nft refuses a rule with fields of both IP versions
	switch k {
	case BySharedIPv4, ByIPv4:
		otherVersion = control.ICMPv6
	case BySharedIPv6, ByIPv6:
		otherVersion = control.ICMP
	case ByInterface, ByMAC:
	}
	for _, class := range control.Classes(d, ports, otherVersion) {
		within, meter := metered(name+"_"+class.Name, k, d, control.Limit)
		for _, match := range class.Matches {
			rules = append(rules, match+" "+within+" return")
		}
		meters = append(meters, meter)
	}
	return rules, meters
}

// SpareControl is the function of that name for the NICs of a set.
func (s Set) SpareControl(ports []fsm.PortRange, d fsm.Direction) (rules []string, meters []table.Set) {
	for _, k := range s.Keys() {
		spared, sets := SpareControl(s.Name, ports, k, d)
		for _, rule := range spared {
			rules = append(rules, fmt.Sprintf("%s @%s %s", k.Field(d), s.NameFor(k), rule))
		}
		meters = append(meters, sets...)
	}
	return rules, meters
}

// AcceptTooBig returns rules that accept ICMP's "too big" at a bounded rate, for a chain that has the packets of a single VM.
func AcceptTooBig() []string {
	return []string{control.TooBig4 + " " + control.Limit + " accept", control.TooBig6 + " " + control.Limit + " accept"}
}
