package wire

import "time"

// Explanation says what the nodes do with a packet, or which blocks apply to a VM.
type Explanation struct {
	Nodes         []NodeExplanation `json:"nodes,omitempty" nullable:"false" doc:"For a packet: what each node does with it if the packet passes there"`
	Silent        []SilentNode      `json:"silent,omitempty" nullable:"false" doc:"Nodes that did not answer"`
	VM            string            `json:"vm,omitempty" doc:"For a VM: its id"`
	Restriction   *Restriction      `json:"restriction,omitempty" doc:"For a VM: whether it is cut off"`
	Holds         []ExplainedHold   `json:"holds,omitempty" nullable:"false" doc:"For a VM: the blocks that apply to it, with the counters of all nodes that answered"`
	Guards        []string          `json:"guards,omitempty" hide:"quotes" nullable:"false" doc:"For a VM: why blocks do not apply to it, or to some of its addresses"`
	NotInForce    string            `json:"not_in_force,omitempty" hide:"quotes" doc:"For a VM: why its node may not enforce the blocks yet, so that most of its packets may still pass"`
	NotLifted     string            `json:"not_lifted,omitempty" hide:"quotes" doc:"For a VM: why its node may still enforce a block that is over"`
	GuardedSource *SourceGuard      `json:"guarded_source,omitempty" doc:"For a VM: state of the anti-spoofing, if that is on"`
	SynProxy      *SynProxy         `json:"syn_proxy,omitempty" doc:"For a VM: the ports on which its node answers connection requests for it"`
	Details       Details           `json:"details,omitempty" doc:"For a VM: what features say about it, by the name of the feature"`

	Exemptions []Exemption `json:"exemptions,omitempty" nullable:"false" doc:"For a VM: its exemptions, and those of its account and addresses"`

	Connections []ExplainedConnection `json:"connections,omitempty" nullable:"false" doc:"For a packet: the connection that it opens, and then one to the same port in the opposite direction"`
}

// ExplainedConnection says whether a connection works, which needs both its requests and their replies to pass.
type ExplainedConnection struct {
	Src   string            `json:"src,omitempty" doc:"The address that opens it; absent for any address"`
	Dst   string            `json:"dst,omitempty" doc:"Absent for any address"`
	Nodes []NodeExplanation `json:"nodes" nullable:"false" doc:"For each node, the stricter of its verdicts on the requests and on the replies"`

	Verdict     string   `json:"verdict" enum:"pass,drop,reject,redirect,limit,unknown" doc:"The strictest verdict on the path. Without a path, the one on which all nodes that answered agree"`
	Why         string   `json:"why" doc:"For people"`
	Path        []string `json:"path,omitempty" nullable:"false" doc:"The nodes that its packets pass; absent if no running VM and no node has one of the addresses"`
	ClosedPorts []Port   `json:"closed_ports,omitempty" nullable:"false" doc:"If no port was given: the ports for which the verdict does not hold, because they are closed"`

	DependsOnSender []string `json:"depends_on_sender,omitempty" nullable:"false" doc:"If the other end of a VM's connection was not given: the VM's filters that stop some senders, for people. The verdict is then unknown"`
	Except          []string `json:"except,omitempty" nullable:"false" doc:"If one end was not given: the filters that break the connection if their VM is at that end, for people"`
}

// NodeExplanation is what one node does with a packet that reaches it.
type NodeExplanation struct {
	Node     string          `json:"node"`
	Verdict  string          `json:"verdict" enum:"pass,drop,reject,redirect,limit,unknown"`
	Why      string          `json:"why" doc:"For people"`
	Holds    []ExplainedHold `json:"holds" nullable:"false" doc:"Blocks that match the packet, the strictest first"`
	Guards   []string        `json:"guards,omitempty" hide:"quotes" nullable:"false" doc:"Why some blocks do not apply to the packet"`
	Applied  uint64          `json:"applied_index" doc:"Log index of the state that it answered from"`
	Enforced uint64          `json:"enforced_index" doc:"Log index in its kernel"`
}

// ExplainedHold is one block that matches a packet or applies to a VM.
type ExplainedHold struct {
	Block     string `json:"block" example:"b17"`
	Target    Target `json:"target"`
	Reason    string `json:"reason"`
	Kind      string `json:"kind" doc:"As the node enforces it: drop for a kind that its kernel does not support"`
	Direction string `json:"direction" doc:"For a packet: in or out, seen from the target. For a VM: the direction of the block"`
	Shape     Shape  `json:"shape,omitempty" enum:"drop,reject,redirect,new_only,ports,public_ports,limit,public_limit,gate,keep_out,keep_out_new,keep_out_ports,allow_only" doc:"Absent if the node that was asked does not know the block yet"`
	NewOnly   bool   `json:"new_only,omitempty" doc:"The block keeps its addresses out, but VMs can connect to them"`
	By        string `json:"by" doc:"Why it matches" example:"192.0.2.7 of VM vm-1"`
	Treats    bool   `json:"treats" doc:"false if the block matches the packet's address, but not its port"`
	// DependsOnSender is also set if the packet has no port, and the filter is about some ports.
	DependsOnSender bool      `json:"depends_on_sender,omitempty" doc:"It is a filter, and stops such packets from some senders; none was given"`
	Decides         bool      `json:"decides,omitempty" doc:"It is the strictest block, which decides what happens"`
	Started         bool      `json:"started,omitempty" doc:"This node has started it by its own clock, because there was no quorum"`
	Since           time.Time `json:"since"`
	Counters        Counters  `json:"counters" doc:"Packets that were dropped for the block"`
}

// SilentNode is a node that did not answer.
type SilentNode struct {
	Node string `json:"node"`
	Why  string `json:"why"`
}

// Drops is what was dropped in each step of a period, for plots.
type Drops struct {
	Step   int          `json:"step" doc:"Seconds"`
	From   time.Time    `json:"from" doc:"Beginning of the first step"`
	Points int          `json:"points" doc:"Steps"`
	Series []DropSeries `json:"series" nullable:"false" doc:"By node, then by reason or block; series without dropped packets are left out"`
	Known  []KnownDrops `json:"known" nullable:"false" doc:"Nodes that answered, and from when on they know what they dropped"`
	Silent []SilentNode `json:"silent" nullable:"false" doc:"Nodes that did not answer: what they dropped is not known"`
}

// DropSeries is what was dropped by a node for a reason or a block, per second in each step; null means not known.
type DropSeries struct {
	Node    string     `json:"node" doc:"Empty for the sum of all nodes that have no series of their own"`
	Reason  string     `json:"reason,omitempty" doc:"other: a reason that Palisade does not know"`
	Block   string     `json:"block,omitempty"`
	Packets []*float64 `json:"packets" nullable:"false"`
	Bytes   []*float64 `json:"bytes" nullable:"false"`
}

// KnownDrops says since when a node that answered knows what it dropped.
type KnownDrops struct {
	Node string    `json:"node"`
	From time.Time `json:"from" doc:"By the node's clock; before this time, its agent did not run"`
}
