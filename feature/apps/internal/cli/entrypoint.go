package cli

import (
	"errors"
	"strings"

	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/internal/util/console"
)

// setArgs applies --keep-entrypoint to a request that has its command.
func (c *runCmd) setArgs(body *apitypes.AppRequest) error {
	if !c.KeepEntrypoint {
		return nil
	}
	if body.Command == nil || len(*body.Command) == 0 {
		return errors.New("--keep-entrypoint needs a command after --, as in: --keep-entrypoint -- postgres -c max_connections=50")
	}
	body.Args, body.Command = *body.Command, nil
	return nil
}

func warnOfEntrypoint(t console.Terminal, a *apitypes.AppStatus) {
	if len(a.SkippedEntrypoint) > 0 {
		t.Note("Warning: the command skips the image's ENTRYPOINT %q. To replace only CMD, as Docker does, add --keep-entrypoint.\n",
			strings.Join(a.SkippedEntrypoint, " "))
	}
}
