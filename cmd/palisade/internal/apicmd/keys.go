package apicmd

import "github.com/alecthomas/kong"

// KeysCmd has the commands for the fleet's keys.
type KeysCmd struct {
	kong.Plugins // commands that features add

	CA     CACmd        `cmd:"" name:"ca" help:"Show the fleet's certificate authority, or rotate only that."`
	Gossip GossipKeyCmd `cmd:"" help:"Rotate only the gossip encryption key."`
}
