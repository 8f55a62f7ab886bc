package links_test

import (
	"log/slog"

	"github.com/palisade/palisade/agent/links"
	"github.com/palisade/palisade/fsm"
)

// Programs for 0.2 name these types through this package. apidiff can't check them, because they are aliases.
var (
	_ func(*slog.Logger) *links.Monitor                             = links.New
	_ func(*links.Monitor, func(map[string]fsm.MAC)) *links.Bridges = links.NewBridges
	_ func(*links.Monitor, func([]links.Change))                    = (*links.Monitor).Subscribe
	_                                                               = links.Change{Before: links.Link{}, Now: links.Link{}}
	_                                                               = links.FlowtablesOptions{Links: (*links.Monitor)(nil)}
)
