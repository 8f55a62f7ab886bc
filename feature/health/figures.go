package health

import "time"

// Figures is the health of one node. Rates and shares are averages over the last minute. A figure that the node can't measure is missing
// here, and listed in Unknown.
type Figures struct {
	Until     time.Time     `json:"until" doc:"When it was measured, by the node's clock"`
	CPU       *CPU          `json:"cpu,omitempty"`
	Memory    *Memory       `json:"memory,omitempty"`
	Pressure  Pressure      `json:"pressure" doc:"Pressure stall information (PSI) of the kernel"`
	Backlog   *Backlog      `json:"backlog,omitempty"`
	Disks     []Disk        `json:"disks" nullable:"false" doc:"File systems of the data directory and of VMs' disks"`
	NICs      []NetworkCard `json:"nics" nullable:"false" doc:"Physical NICs"`
	Conntrack *Conntrack    `json:"conntrack,omitempty"`
	Services  []Service     `json:"services" nullable:"false"`
	Unknown   []Unknown     `json:"unknown" nullable:"false" doc:"What this node can't measure, with the reason"`
}

// Load says how busy one core was, or all cores on average, in percent of the time.
type Load struct {
	Busy    float32 `json:"busy" doc:"Percent of the time, without steal"`
	SoftIRQ float32 `json:"softirq" doc:"Percent of the time that went into soft interrupts, mostly packets; part of busy"`
	Steal   float32 `json:"steal" doc:"Percent of the time that the hypervisor below this node gave to others"`
}

// CPU is the load of all cores.
type CPU struct {
	Load
	Imbalance  float32    `json:"imbalance" doc:"By how many percentage points the busiest core is above the average"`
	Curve      []*float32 `json:"curve" nullable:"false" doc:"Busy in each of the last steps, the oldest first; null where it was not measured"`
	CurveUntil time.Time  `json:"curve_until,omitzero" doc:"End of the last step of the curves, by the node's clock"`
	Cores      []Core     `json:"cores,omitempty" doc:"Only if one node was asked for"`
}

// Core is the load of one core.
type Core struct {
	Core int `json:"core"`
	Load
	Packets *float64   `json:"packets" nullable:"true" doc:"Packets a second that it took from NICs and other cores; null if unknown"`
	Curve   []*float32 `json:"curve" nullable:"false" doc:"Busy in each of the last steps, like the curve of all cores"`
}

// Memory is in bytes. The cache of ZFS counts as used.
type Memory struct {
	Total     uint64 `json:"total"`
	Available uint64 `json:"available" doc:"Bytes that programs can get without swapping"`
	HugePages uint64 `json:"huge_pages" doc:"Bytes that are reserved for huge pages, used or not"`
	SwapTotal uint64 `json:"swap_total"`
	SwapFree  uint64 `json:"swap_free"`
}

// Pressure says for which share of the time tasks waited for something. A resource about which the kernel says nothing is missing.
// Some kernels need psi=1 on their command line to report it.
type Pressure struct {
	CPU    *Stall `json:"cpu,omitempty"`
	Memory *Stall `json:"memory,omitempty"`
	IO     *Stall `json:"io,omitempty"`
}

// Stall is the pressure on one resource.
type Stall struct {
	Some float64  `json:"some" doc:"Percent of the time in which at least one task waited"`
	Full *float64 `json:"full" nullable:"true" doc:"Percent of the time in which all tasks waited; null if unknown"`
}

// Backlog says how well all cores together keep up with packets.
type Backlog struct {
	Packets  float64 `json:"packets" doc:"Packets a second that the cores have taken"`
	Dropped  float64 `json:"dropped" doc:"Packets a second that were dropped because the queue of a core was full"`
	Squeezed float64 `json:"squeezed" doc:"Times a second that a core had to leave packets for later"`
	Waiting  uint64  `json:"waiting" doc:"Packets in the queues now"`
}

// Disk is a file system.
type Disk struct {
	Path    string   `json:"path"`
	Space   *Space   `json:"space,omitempty"`
	Latency *float64 `json:"latency" nullable:"true" doc:"Milliseconds that a request to the disk or the file server took; null if unknown or if there was none"`
}

// Space is the space of a file system, in bytes.
type Space struct {
	Total uint64  `json:"total"`
	Free  uint64  `json:"free" doc:"Bytes that programs without special rights can still use"`
	Left  float64 `json:"left" doc:"Percent of the space that is left, or of the inodes if that is less"`
}

// NetworkCard is a physical NIC.
type NetworkCard struct {
	Name    string  `json:"name"`
	Packets float64 `json:"packets" doc:"Packets a second, received and sent"`
	Dropped float64 `json:"dropped" doc:"Dropped packets a second"`
	Errors  float64 `json:"errors" doc:"Packets with errors a second"`
	Lost    float64 `json:"lost" doc:"Percent of packets that were dropped or had errors"`
}

// Conntrack is the kernel's table of connections.
type Conntrack struct {
	Entries uint64 `json:"entries"`
	Max     uint64 `json:"max"`
}

// Service is a systemd service that the node needs.
type Service struct {
	Name  string `json:"name"`
	State string `json:"state" doc:"State of the unit in systemd, or listening if the next connection starts the service"`
	Down  bool   `json:"down"`
}

// Unknown is something that a node can't measure.
type Unknown struct {
	What string `json:"what"`
	Why  string `json:"why"`
}
