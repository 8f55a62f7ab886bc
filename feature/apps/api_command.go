package apps

import (
	"context"
	"slices"

	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

// changeCommand applies the fields Command and Args of a request to an app that has its new image already. If the request results in a
// command that skips the image's ENTRYPOINT, it returns that ENTRYPOINT.
func (s *service) changeCommand(ctx context.Context, a *state.App, b *apitypes.AppRequest) (skipped []string, _ error) {
	switch {
	case b.Command != nil && len(b.Args) > 0:
		return nil, api.RefuseField("body.args", nil, "can't be combined with command, which replaces the ENTRYPOINT as well")
	case b.Command != nil:
		a.Command, a.Args = *b.Command, nil
	case len(b.Args) > 0:
		a.Args = b.Args
	case b.Image == "":
		return nil, nil
	}
	if len(a.Command)+len(a.Args) == 0 {
		return nil, nil
	}
	_, config, err := s.images.Describe(ctx, a.Image.Digest)
	switch {
	case len(a.Args) == 0: // without the image, only the warning is missing
		if !slices.Equal(config.Entrypoint, a.Command[:min(len(a.Command), len(config.Entrypoint))]) {
			skipped = config.Entrypoint
		}
	case err != nil:
		return nil, api.Refuse(wire.CodeConflict, "the ENTRYPOINT of the image can't be read: %s", err)
	case config.Entrypoint == nil:
		return nil, api.Refuse(wire.CodeConflict, "an earlier version stored this image without marking its ENTRYPOINT; upload it again")
	default:
		a.Command = slices.Concat(config.Entrypoint, a.Args)
	}
	return skipped, nil
}
