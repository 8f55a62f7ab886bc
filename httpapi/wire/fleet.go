package wire

import "time"

// JoinToken admits one node, once. Its text is shown once, when it is created.
type JoinToken struct {
	ID        string    `json:"id" example:"6f1c0a9e2b7d4853"`
	Node      string    `json:"node,omitempty" doc:"The only node that it admits; without it, any"`
	Zone      string    `json:"zone,omitempty" doc:"Zone of the node that it admits"`
	Remote    bool      `json:"remote,omitempty" doc:"The node that it admits is remote"`
	Again     bool      `json:"again,omitempty" doc:"The node is a member already and gets a new certificate"`
	State     string    `json:"state" enum:"open,used,expired"`
	CreatedAt time.Time `json:"created_at"`
	ExpiresAt time.Time `json:"expires_at"`
	Actor     string    `json:"actor" doc:"Who created it"`
	UsedBy    string    `json:"used_by,omitempty" doc:"The node that it admitted"`
	UsedAt    time.Time `json:"used_at,omitzero"`
	Uses      int       `json:"uses,omitempty" doc:"How many nodes it admits; absent if one. It is open until all have joined"`
	Used      int       `json:"used,omitempty" doc:"How many of these have joined. used_by names one of them"`
}

// NewJoinToken is a join token that was just created.
type NewJoinToken struct {
	JoinToken
	Token   string `json:"token" doc:"The token itself, for palisade join. It is shown here and never again"`
	Address string `json:"address" doc:"Peer address of the node that answered, for palisade join"`
}

// JoinTokenRequest asks for a join token.
type JoinTokenRequest struct {
	Node string `json:"node,omitempty" minLength:"1" maxLength:"255" doc:"The only node id that it admits; without it, any"`
	Zone string `json:"zone,omitempty" maxLength:"64" doc:"Zone of the node that it admits; without it, the node chooses"`
	Uses int    `json:"uses,omitempty" minimum:"1" maximum:"200" doc:"How many nodes it admits; one without it"`
	// Again is for a member whose certificate has expired.
	Again bool   `json:"again,omitempty" doc:"Gives the member node a new certificate for the key that it has, instead of admitting a new one"`
	TTL   string `json:"ttl,omitempty" example:"15m" maxLength:"32" doc:"How long it can be used, at most 7 days; 15 minutes without it"`

	Remote bool `json:"remote,omitempty" doc:"The node that it admits never votes, and holds no replicas of other nodes' files"`
}

// Fleet has the identity of the fleet, its certificate authorities and its gossip keys.
type Fleet struct {
	ID          string      `json:"id"`
	Epoch       uint64      `json:"epoch" doc:"Grows with each recovery from a single node and each restore of a backup"`
	Since       *Epoch      `json:"since,omitempty" doc:"How the present epoch began; absent in the first"`
	FormedAt    time.Time   `json:"formed_at"`
	Authorities []Authority `json:"authorities" nullable:"false" doc:"All that are trusted, the current one last"`
	Awaiting    []string    `json:"awaiting" nullable:"false" doc:"Nodes without a certificate of the current CA; a rotation ends when there are none"`
	GossipKeys  []GossipKey `json:"gossip_keys" nullable:"false"`
	Revision    uint64      `json:"revision"`
}

// Epoch describes a disaster recovery of the fleet, from one surviving node or from a backup.
type Epoch struct {
	At      time.Time `json:"at"`
	Node    string    `json:"node" doc:"The node from which the fleet went on"`
	How     string    `json:"how" enum:"recover,restore"`
	Settled bool      `json:"settled" doc:"Nodes were allowed to remove the blocks that only their kernels still have from before"`
}

// Authority is one of the fleet's certificate authorities.
type Authority struct {
	SHA256      string    `json:"sha256" doc:"Of its public key: what join tokens pin"`
	State       string    `json:"state" enum:"current,trusted"`
	NotAfter    time.Time `json:"not_after"`
	Certificate string    `json:"certificate" doc:"PEM"`
	RotatedAt   time.Time `json:"rotated_at,omitzero" doc:"When it replaced another CA. Clients that trust only that one work until the next rotation"`
}

// GossipKey is one of the keys that can decrypt gossip.
type GossipKey struct {
	ID    string `json:"id"`
	State string `json:"state" enum:"added,primary,old"`
}

// Membership is what the fleet decided about a node, and where it is reached. It is empty before the node was admitted.
type Membership struct {
	Address     string       `json:"address,omitempty" doc:"Where the other nodes reach it"`
	Gossip      string       `json:"gossip,omitempty" doc:"Where its gossip is reached"`
	API         string       `json:"api,omitempty" doc:"Where its API is reached from other machines; absent if it is not"`
	Zone        string       `json:"zone,omitempty"`
	Remote      bool         `json:"remote,omitempty" doc:"It never votes, and holds no replicas of other nodes' files"`
	State       string       `json:"state,omitempty" enum:"active,drained,retired"`
	JoinedAt    time.Time    `json:"joined_at,omitzero"`
	WipedAt     time.Time    `json:"wiped_at,omitzero" doc:"When the retired node reported that it had deleted its keys and customer data"`
	Certificate *Certificate `json:"certificate,omitempty"`
}

// Certificate is what the fleet knows of the certificate of a node.
type Certificate struct {
	Serial    uint64    `json:"serial"`
	NotAfter  time.Time `json:"not_after"`
	Confirmed bool      `json:"confirmed" doc:"The node has said that it has it"`
}

// NodePatch changes a node.
type NodePatch struct {
	Remote bool `json:"remote" doc:"The node never votes, and holds no replicas of other nodes' files"`
}

// RetireRequest ends a node's membership.
type RetireRequest struct {
	Force bool `json:"force,omitempty" doc:"Also if it was not drained, or VMs on other nodes need it: for a node that is permanently gone"`
}

// SettleRequest allows the nodes to delete blocks that are in their kernels but, after a recovery, not in the replicated state.
type SettleRequest struct {
	Epoch uint64 `json:"epoch" minimum:"1" doc:"The fleet's present epoch. Another one is refused, because it belongs to another recovery"`
}

// Settled has the latest epoch for which nodes may delete blocks that only their kernels have, see SettleRequest.
type Settled struct {
	Epoch uint64 `json:"epoch"`
}
