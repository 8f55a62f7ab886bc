package cli

import (
	"context"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/apps/internal/apitypes"
)

// ReadLogs returns the method read of a new logReader.
func ReadLogs(t feature.Terminal, app string) func(ctx context.Context, limit int) (apitypes.AppLines, error) {
	return (&logReader{t: t, app: app, printed: map[string]uint64{}}).read
}
