package wire

import "time"

// VMDetail is a VM with the fields that only the page of a single VM needs.
type VMDetail struct {
	VM
	Holds        []Block  `json:"holds" nullable:"false" doc:"The active blocks that apply to it, without receipts. The target of each says why it applies"`
	Pending      []Block  `json:"pending" nullable:"false" doc:"Blocks on the VM itself or its account that start later"`
	History      []VMMove `json:"history" nullable:"false" doc:"Where it was, the newest first, at most 50, as far as this node still has the changes"`
	HistorySince uint64   `json:"history_since" doc:"Log index from which on the history is complete"`
}

// VMMove is a change of where a VM is, or of its state.
type VMMove struct {
	At          time.Time `json:"at"`
	Index       uint64    `json:"index"`
	Type        string    `json:"type" enum:"vm.declared,vm.observed,vm.migrating,vm.migration,vm.moved,vm.lost"`
	From        string    `json:"from,omitempty" doc:"Node before it moved, if that is known"`
	Node        string    `json:"node"`
	Destination string    `json:"destination,omitempty"`
	State       string    `json:"state"`
}

// Overview is the fleet in numbers.
type Overview struct {
	Index uint64         `json:"index"`
	Nodes []NodeOverview `json:"nodes" nullable:"false" doc:"By id; VMs that were never seen on a node are under the empty id"`
	VMs   []VMOverview   `json:"vms,omitempty" nullable:"false" doc:"All VMs that are not gone, by id; only with vms=true"`
}

// VMOverview is what a picture of the whole fleet shows of a VM.
type VMOverview struct {
	ID    string `json:"id"`
	Name  string `json:"name,omitempty"`
	Label string `json:"label,omitempty"`
	Node  string `json:"node,omitempty"`
	Owner string `json:"owner,omitempty"`
	State string `json:"state"`
	Level string `json:"level,omitempty" enum:"partial,full" doc:"How much of it is blocked; missing if nothing is"`

	OnlyProtects bool `json:"only_protects,omitempty" doc:"All its blocks protect it, as a gate does"`
	Unconfirmed  bool `json:"unconfirmed,omitempty" doc:"Its node has not confirmed that it enforces level"`
}

// NodeOverview counts the VMs of a node.
type NodeOverview struct {
	ID        string `json:"id"`
	VMs       int    `json:"vms" doc:"That run or last ran there"`
	Running   int    `json:"running"`
	Migrating int    `json:"migrating" doc:"Migrating from there to another node"`
	Arriving  int    `json:"arriving" doc:"Migrating to there"`
	Stopped   int    `json:"stopped"`
	Lost      int    `json:"lost"`
	Held      int    `json:"held" doc:"To which at least one active block applies"`
}

// Found is what a search found, the best first.
type Found struct {
	VMs       []VM             `json:"vms" nullable:"false"`
	Addresses []FoundAddress   `json:"addresses" nullable:"false" doc:"The address or prefix that was asked for, and those on which blocks are"`
	Nodes     []FoundNode      `json:"nodes" nullable:"false"`
	Lists     []FoundList      `json:"lists" nullable:"false"`
	Accounts  []FoundAccount   `json:"accounts" nullable:"false"`
	Blocks    []Block          `json:"blocks" nullable:"false" doc:"The block that has this id, else the active and pending blocks that GET /v1/blocks finds by the text, the newest first"`
	Services  []AccountService `json:"services,omitempty" doc:"Apps and other things that accounts have besides VMs"`
	AddressAt *AddressAt       `json:"address_at,omitempty" doc:"If the query has one address and other text, which is read as a time in the past"`
}

// FoundAddress is an address or a prefix.
type FoundAddress struct {
	Prefix string    `json:"prefix"`
	VMs    []string  `json:"vms" nullable:"false" doc:"Ids of VMs that have it, or an address in it, at most 10"`
	Blocks []string  `json:"blocks" nullable:"false" doc:"Ids of the active and pending blocks on it, and of the active ones on prefixes around it"`
	Had    []Tenancy `json:"had,omitempty" nullable:"false" doc:"Who has and had it, the latest first, at most 10; only of the address or prefix that was asked for"`
}

// FoundNode is a node.
type FoundNode struct {
	ID   string `json:"id"`
	Name string `json:"name"`
}

// FoundList is a list.
type FoundList struct {
	Name string `json:"name"`
	Size int    `json:"size"`
	Note string `json:"note" hide:"viewer,billing"`
}

// FoundAccount is an account.
type FoundAccount struct {
	ID     string   `json:"id"`
	Label  string   `json:"label,omitempty"`
	VMs    int      `json:"vms"`
	Blocks []string `json:"blocks" nullable:"false" doc:"Ids of the active blocks on it"`
}

// EventStanding is the type of the events with a Standing, which only live streams have. They are not in the log.
const EventStanding = "standing"

// Standing is the status of the fleet, as seen by the node that sends the stream.
type Standing struct {
	Type        string         `json:"type" enum:"standing"`
	At          time.Time      `json:"at" doc:"This node's clock"`
	Node        string         `json:"node"`
	Version     string         `json:"version"`
	Fleet       string         `json:"fleet"`
	Epoch       uint64         `json:"epoch" doc:"If it has changed, log indexes from before are no longer valid: read everything again"`
	Index       uint64         `json:"index"`
	CommitIndex uint64         `json:"commit_index"`
	Leader      string         `json:"leader"`
	Term        uint64         `json:"term"`
	Quorum      bool           `json:"quorum"`
	CaughtUp    bool           `json:"caught_up"`
	AgeMS       int64          `json:"age_ms" doc:"Greatest possible age of this state; -1 if the node has had no contact with a leader since it started"`
	Nodes       []NodeStanding `json:"nodes" nullable:"false" doc:"Members that have changed since the last event; all of them in the first event"`
	Gone        []string       `json:"gone" nullable:"false" doc:"Ids of nodes that are no longer members"`
}

// NodeStanding is the status of one member.
type NodeStanding struct {
	ID            string `json:"id"`
	Alive         bool   `json:"alive" doc:"By gossip"`
	Voter         bool   `json:"voter"`
	Leader        bool   `json:"leader"`
	Healthy       bool   `json:"healthy" doc:"It has just answered, and its kernel enforces its state"`
	AppliedIndex  uint64 `json:"applied_index"`
	EnforcedIndex uint64 `json:"enforced_index"`
	Problem       string `json:"problem,omitempty" hide:"quotes"`
}
