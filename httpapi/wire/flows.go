package wire

import "time"

// Flows is the traffic of a VM during a capture of some seconds, with what blocks did to it.
type Flows struct {
	VM        string       `json:"vm" doc:"Its id"`
	Node      string       `json:"node" doc:"The node that captured the packets"`
	Began     time.Time    `json:"began"`
	Seconds   float64      `json:"seconds" doc:"How long the capture took"`
	WatchOnly bool         `json:"watch_only" doc:"The node only watches, or is bypassed. All packets pass, and would says what blocks would do"`
	Flows     []Flow       `json:"flows" nullable:"false" doc:"The largest first. If there are more than the limit, each of the totals gets an equal share of the list"`
	All       int          `json:"all" doc:"Number of flows in the captured packets"`
	Totals    []FlowTotal  `json:"totals" nullable:"false" doc:"All flows, also those beyond the limit, by direction, verdict and block"`
	Sampling  FlowSampling `json:"sampling"`
	Gaps      []FlowGap    `json:"gaps" nullable:"false" doc:"Traffic that the capture can't see for this VM"`
}

// FlowTotal counts the packets of one direction that had the same verdict.
type FlowTotal struct {
	Direction string  `json:"direction" enum:"in,out" doc:"in is to the VM"`
	Verdict   string  `json:"verdict" enum:"pass,drop,reject,redirect,limit,unknown" doc:"As in GET /v1/explain, by the blocks at the end of the capture"`
	Would     string  `json:"would,omitempty" enum:"drop,reject,redirect,limit,unknown" doc:"In watch-only mode: the verdict if the node enforced blocks. Absent if that is pass"`
	Block     string  `json:"block,omitempty" example:"b17" doc:"The block that decides, or would decide"`
	Packets   uint64  `json:"packets" doc:"Packets that the kernel has merged count as one"`
	Bytes     uint64  `json:"bytes" doc:"With Ethernet headers"`
	Delivered *uint64 `json:"delivered,omitempty" doc:"Incoming packets that reached the VM's interface. Absent if the node can't tell, or the sample is too small"`
}

// Flow is the packets in one direction between a VM and a remote address, for one service port and with one verdict.
type Flow struct {
	FlowTotal
	Remote     string `json:"remote" example:"203.0.113.9"`
	RemotePort uint16 `json:"remote_port,omitempty" doc:"Absent if the packets have none, or several"`
	Local      string `json:"local,omitempty" doc:"The VM's address; absent if the packets have several"`
	LocalPort  uint16 `json:"local_port,omitempty" doc:"Absent if the packets have none, or several"`
	Protocol   string `json:"protocol" example:"tcp" doc:"tcp, udp, icmp, icmpv6, sctp, gre, esp, or a protocol number"`
	Why        string `json:"why" doc:"The reason for the verdict"`
	OnRemote   bool   `json:"on_remote,omitempty" doc:"The block's target is the remote end, such as a list with its address, and not the VM"`
	Protected  bool   `json:"protected,omitempty" doc:"The remote address can't be blocked, like that of a node or a gateway"`
}

// FlowSampling says how much of the traffic was captured.
type FlowSampling struct {
	OneOf    int    `json:"one_of" doc:"At the highest rate, the kernel chose one in so many packets at random. Above 1, counts are estimates, and small flows may be missing"`
	Captured uint64 `json:"captured" doc:"Packets that were read. An incoming packet can be read twice: at the node's interface, and at the VM's"`
	Skipped  uint64 `json:"skipped" doc:"Estimate of the packets that were sampled away, counted in the same way. The flows' counts include them"`
	Lost     uint64 `json:"lost" doc:"Estimate of the packets that came faster than the node could read. The flows' counts lack them"`
}

// FlowGap names traffic that a capture can't see.
type FlowGap struct {
	Code string `json:"code" enum:"interface,device,address,nat,arp,tunnel,too_many,ended"`
	Text string `json:"text"`
}

// FlowCapture is Flows with the packets from which they were counted.
type FlowCapture struct {
	Flows
	Pcap []byte `json:"pcap" doc:"The headers of the packets, as a pcap file"`
}
