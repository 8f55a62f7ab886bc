package matrix_test

import (
	"fmt"
	"strings"

	"github.com/palisade/palisade/fsm"
)

// by is the kind of target that a block names.
type by uint8

const (
	byNothing by = iota
	byVM
	byAddress
	byPrefix
	byList
	byListPrefix
)

func (b by) String() string {
	return [...]string{"nothing", "VM", "address", "prefix", "list of addresses", "list of prefixes"}[b]
}

// block is one way to block guests.
type block struct {
	by        by
	kind      fsm.Kind
	direction fsm.Direction
	newOnly   bool
	filter    *filterKind // if it is set, nothing else is
	notHere   bool        // only the other node has the block in its kernel
}

func (h block) String() string {
	where := ""
	if h.notHere {
		where = ", only in force on the other node"
	}
	if h.newOnly {
		where += ", only new connections"
	}
	return fmt.Sprintf("%s %s, %s%s", h.by, h.direction, h.kind, where)
}

// dependsOnKernel is the result of open for packets that may pass, and may be stopped as well.
const dependsOnKernel = "newer kernels look into PPPoE, and behind more tags"

// open returns why the packets of a cell may pass a block, or "" if the block must stop them.
func (h block) open(c cell) string {
	k := c.kind
	switch {
	case h.filter != nil:
		return h.filter.open(c)
	case h.by == byNothing:
		return "nothing is blocked"
	case h.direction == fsm.In && c.out, h.direction == fsm.Out && !c.out:
		return "the block is for the other direction"
	case h.newOnly && k.reply && k.twice:
		return dependsOnKernel
	case h.newOnly && k.reply:
		return "it may be a reply"
	}
	if strings.HasSuffix(k.name, "LLDP") && !c.topology.device {
		return "a bridge gives LLDP to the node without calling its hooks"
	}
	links := h.by == byVM && c.topology.bound && (!h.notHere || c.topology.switched[c.role])
	fromSocket := c.role == node && !c.out && k.socket
	tagged := strings.HasPrefix(k.name, "802.1")
	switch {
	case h.kind != fsm.Drop && !c.topology.device && k.finds() && fromSocket && tagged:
		return dependsOnKernel // older kernels do not recognise ARP behind this tag, so it is dropped
	case h.kind != fsm.Drop && !c.topology.device && k.finds():
		return "neighbours can still find a guest that is rejected or redirected"
	case h.kind == fsm.Redirect && !c.topology.device && strings.Contains(k.name, "DHCP") && (strings.HasSuffix(k.name, "question") || !c.out):
		return "a redirected guest keeps its lease"
	case h.kind == fsm.Reject && !c.topology.device && c.role == node && c.out && tagged && k.scope == frames && !k.twice:
		return "rejected packets go up to the node, whose IP stack answers them"
	}
	if links && (!h.notHere || c.out || k.unicast()) {
		return ""
	}
	// seen is true where rules find the IP header behind any number of tags. They do for packets that the node itself sends.
	seen := c.role == node && !c.out
	if c.topology.device { // also for packets of guests, if the sender's node has the block
		seen = (c.out || c.role != outside) && (!c.out || !h.notHere)
	}
	if c.topology.program { // for all packets that leave the switch, except for those to the node itself
		seen = c.role != node || !c.out
	}
	if c.topology.program && c.role == node && c.out && (k.scope == frames || k.isARP()) {
		return "a packet socket on the node's own port of the switch gets frames before any rule"
	}
	if k.deep && c.topology.name == kernelSwitchName {
		return dependsOnKernel
	}
	if k.deep && !seen {
		return "rules look behind two tags at most"
	}
	if c.out && k.source || !c.out && k.dest {
		return ""
	}
	if k.tunnel {
		return dependsOnKernel
	}
	return "the packet has no address of the target"
}
