package main

import (
	"path/filepath"
	"testing"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
)

func TestConfigBlocksAListForAllVMs(t *testing.T) {
	f := newConfigFleet(t)
	f.write("faraway.txt", "203.0.113.0/24\n")
	f.exits(cli.ExitOK, "list put faraway "+filepath.Join(f.dir, "faraway.txt"))
	f.exits(cli.ExitOK, "block add web --from 203.0.113.7")
	f.apply("[blocks.country]\ntarget.all_vms = true\nfrom.list = 'faraway'\nnew_only = true")
	f.exits(cli.ExitOK, "block show b2", "from list faraway")
	f.writesNothing(cli.ExitOK, "config apply FILE", "no changes")

	f.write("f.toml", f.exits(cli.ExitOK, "config export", `list = .faraway`))
	f.exits(cli.ExitOK, "config apply FILE --prune", "no changes") // it spares the customer's block

	f.write("f.toml", "[blocks.web]\ntarget.to_vm = 'web'\nfrom.list = 'faraway'")
	f.writesNothing(cli.ExitRefused, "config apply FILE", "blocks of customers are not in the file")
}
