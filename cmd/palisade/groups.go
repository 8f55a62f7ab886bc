package main

import (
	"github.com/alecthomas/kong"

	"github.com/palisade/palisade/cmd/palisade/internal/apicmd"
	"github.com/palisade/palisade/cmd/palisade/internal/machine"
)

// NodeCmd has the commands for nodes.
type NodeCmd struct {
	Ls      apicmd.NodeLsCmd      `cmd:"" aliases:"list" list:"" help:"List the nodes: the members of the cluster."`
	Show    apicmd.NodeShowCmd    `cmd:"" several:"" help:"Show a node."`
	Set     apicmd.NodeSetCmd     `cmd:"" several:"" help:"Mark a node as remote, or clear the mark."`
	Drain   apicmd.NodeDrainCmd   `cmd:"" several:"" help:"Take a node out of the voters, and show its VMs."`
	Undrain apicmd.NodeUndrainCmd `cmd:"" several:"" help:"Let a node be a voter again."`
	Bypass  machine.NodeBypassCmd `cmd:"" help:"In an emergency: take Palisade out of this node's packet path, also without agent or quorum."`
	Retire  apicmd.NodeRetireCmd  `cmd:"" help:"Remove a node from the fleet permanently."`

	kong.Plugins // commands that features add
}
