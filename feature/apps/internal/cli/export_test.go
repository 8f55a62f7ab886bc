package cli

import (
	"context"

	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/internal/util/console"
)

// ReadLogs returns the method read of a new logReader.
func ReadLogs(t console.Terminal, app string) func(ctx context.Context, limit int) (apitypes.AppLines, error) {
	return (&logReader{t: t, app: app, printed: map[string]uint64{}}).read
}
