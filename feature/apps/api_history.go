package apps

import (
	"context"
	"slices"

	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

type transferInput struct {
	api.WriteInput
	Name string `path:"name" maxLength:"255"`
	Body apitypes.AppTransfer
}

// existingApp is like readApp, but fails if the caller has no such app.
func existingApp(ctx context.Context, f api.Fleet, name string) (*state.Catalog, *state.App, error) {
	v, a, err := readApp(ctx, f, name)
	switch {
	case err != nil:
		return nil, nil, err
	case a == nil || !mayUse(ctx, f, a.Account):
		return nil, nil, apitypes.ErrNoApp(name)
	}
	return state.ReadApps(v, name), a, nil
}

// transferApp gives an app to another account. With a new tenure, the app loses its copies, releases and output.
func (s *service) transferApp(ctx context.Context, f api.Fleet, in *transferInput) (*putAppOutput, error) {
	_, a, err := existingApp(ctx, f, in.Name)
	if err != nil {
		return nil, err
	}
	if a.Account == in.Body.Account {
		return nil, api.Refuse(wire.CodeConflict, "the app %s belongs to this account already", a.ID)
	}
	if a.Volume.Path != "" {
		return nil, api.Refuse(wire.CodeConflict,
			"%s would lose its volume; save that, and load it into a new app of the other account", a.ID)
	}
	a.Account, a.Tenure, a.Sealed, a.Variables, a.Set = in.Body.Account, state.NewTenure(), nil, nil, in.Body.Environment
	a.Links, a.Before, a.Files = nil, nil, nil
	return s.storeApp(ctx, f, in.WriteInput, a)
}

type rollbackInput struct {
	api.WriteInput
	Name string `path:"name" maxLength:"255"`
	Body apitypes.AppRollback
}

// rollBack gives an app the image, variables, files and limits of an earlier version. That is a new version, and is tried like any other.
func (s *service) rollBack(ctx context.Context, f api.Fleet, in *rollbackInput) (*putAppOutput, error) {
	c, a, err := existingApp(ctx, f, in.Name)
	if err != nil {
		return nil, err
	}
	earlier := c.Earlier(a)
	i := slices.IndexFunc(earlier, func(r *state.Release) bool { return in.Body.Version == 0 || r.Version == in.Body.Version })
	if len(earlier) == 0 {
		return nil, api.Refuse(wire.CodeConflict, "no earlier version of %s has worked", a.ID)
	}
	if i < 0 {
		return nil, api.RefuseField("body.version", in.Body.Version, "is not kept; choose one of %s",
			apitypes.VersionList(versionsOf(earlier)))
	}
	if _, _, err := s.images.Describe(ctx, earlier[i].Image.Digest); err != nil {
		return nil, api.Refuse(wire.CodeConflict, "the image of version %d can't be read: %s", earlier[i].Version, err)
	}
	volume := s.newVolumeChange(f.View(), a.ID, a)
	a.ReturnTo(earlier[i])
	a.Hidden = volume.before.Hidden // unless the image is another one
	a.Newest, a.StopFirst, a.Failed = max(a.Newest, c.Apps[a.ID].Version), in.Body.StopFirst, nil
	return volume.store(ctx, f, in.WriteInput, a, &apitypes.AppRequest{ImageFiles: in.Body.ImageFiles})
}

func versionsOf(releases []*state.Release) (all []apitypes.AppVersion) {
	for i, r := range releases {
		all = append(all, apitypes.AppVersion{
			Version: r.Version, Image: r.Image.Digest, ImageSource: r.ImageSource, Since: r.At, Changes: r.Changes(releases[i+1:]),
		})
	}
	return all
}
