package apps

import (
	"context"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/wire"
)

// ownHostsByDefault returns App.OwnHosts for a new app whose request leaves it out.
func ownHostsByDefault(c *state.Catalog, b *AppRequest) bool {
	if len(b.Link) == 0 && b.Volume == nil {
		return false
	}
	for _, h := range c.Hosts {
		if h.Own && h.Role == state.Back && h.State == state.Ready {
			return true
		}
	}
	return false
}

type setHostInput struct {
	httpapi.WriteInput
	ID   string `path:"id" maxLength:"255"`
	Body apitypes.HostSettings
}

func (s *service) setHost(ctx context.Context, f httpapi.Fleet, in *setHostInput) (*stopOutput, error) {
	v, err := f.ReadStrong(ctx)
	if err != nil {
		return nil, err
	}
	if err := checkLifecycleFormat(v); err != nil {
		return nil, err
	}
	h := state.ReadAll(v).Hosts[in.ID]
	if h == nil {
		return nil, httpapi.Refuse(wire.CodeNotFound, "there is no host %s", httpapi.Echo(in.ID))
	}
	h.Own = in.Body.Own
	res, err := f.Propose(ctx, in.WriteInput, feature.PutObject(state.KindHost, h.ID, h, h.Revision), nil)
	if err != nil {
		return nil, err
	}
	return &stopOutput{httpapi.Wrote(res, 0)}, nil
}
