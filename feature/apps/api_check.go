package apps

import (
	"cmp"
	"context"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/httpapi/api"
)

type checkAppInput struct {
	Name string `path:"name" maxLength:"255"`
	Body apitypes.AppRequest
}

// checkApp refuses what putApp would refuse with any image, and changes nothing.
func (s *service) checkApp(ctx context.Context, f api.Fleet, in *checkAppInput) (*feature.Output[apitypes.ImageRequirements], error) {
	a, _, err := s.requestedApp(ctx, f, &putAppInput{Name: in.Name, Body: in.Body}, true)
	if err != nil {
		return nil, err
	}
	needs := apitypes.ImageRequirements{
		Arch: s.arch(), MaxImageBytes: s.cfg.MaxImageBytes, Port: a.Port == 0 && !a.Worker, RecordsSource: true,
	}
	present := a.Image.Digest
	a.Image, a.Port = hostapi.Image{}, cmp.Or(a.Port, 80) // the best case: an image that has a port and takes no room
	a.Command = *cmp.Or(in.Body.Command, &in.Body.Args)
	if err := checkFields(a); err != nil {
		return nil, err
	}
	if f.Customer(ctx) != "" {
		if _, err := s.withinQuota(f.View(), a); err != nil {
			return nil, err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second) // this node may have to fetch the image; without it, the client sends all layers
	defer cancel()
	if _, config, err := s.images.Describe(ctx, present); err == nil {
		needs.Base, needs.BaseLayers = present, config.Layers
	}
	return &feature.Output[apitypes.ImageRequirements]{Body: needs}, nil
}

// changeImageSource records where the image of a request came from. A new image without a source clears the old one.
func changeImageSource(a *state.App, b *apitypes.AppRequest) error {
	if b.Image != "" {
		a.ImageSource = b.ImageSource
	}
	if b.ImageSource != "" && b.Image == "" {
		return api.RefuseField("body.image_source", b.ImageSource, "needs the field image; the fleet itself pulls nothing")
	}
	return nil
}
