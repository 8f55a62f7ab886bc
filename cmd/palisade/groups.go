package main

import (
	"github.com/alecthomas/kong"
)

// NodeCmd has the commands for nodes.
type NodeCmd struct {
	Ls      NodeLsCmd      `cmd:"" aliases:"list" list:"" help:"List the nodes: the members of the cluster."`
	Show    NodeShowCmd    `cmd:"" several:"" help:"Show a node."`
	Set     NodeSetCmd     `cmd:"" several:"" help:"Mark a node as remote, or clear the mark."`
	Drain   NodeDrainCmd   `cmd:"" several:"" help:"Take a node out of the voters, and show its VMs."`
	Undrain NodeUndrainCmd `cmd:"" several:"" help:"Let a node be a voter again."`
	Bypass  NodeBypassCmd  `cmd:"" help:"In an emergency: take Palisade out of this node's packet path, also without agent or quorum."`
	Retire  NodeRetireCmd  `cmd:"" help:"Remove a node from the fleet permanently."`

	kong.Plugins // commands that features add
}
