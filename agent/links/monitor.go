package links

import (
	"log/slog"

	"github.com/palisade/palisade/internal/node/links"
)

type (
	// Monitor knows this node's interfaces, and reports their changes.
	Monitor = links.Monitor
	// Link is a network interface.
	Link = links.Link
	// Change is a change of an interface.
	Change = links.Change
)

// New returns a Monitor that is not running yet.
func New(log *slog.Logger) *Monitor { return links.New(log) }
