package apps

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/apphost/image"
	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

// maxDeclaredFolders limits the time for comparing an image's VOLUME instructions with each other.
const maxDeclaredFolders = 100

// volumeChange is the state that the steps of one request share about an app's volume and its images.
type volumeChange struct {
	*service
	view    *fsm.View
	catalog *state.Catalog
	// before is the app that has used the data so far: the stored one, or the stopped one whose volume a new app takes over.
	before state.App

	automatic []string // the folders that the request adds because the image declares them
	unlinked  []string // those of them that are in the volume so far, through a link that the new image lacks
	unsaved   []string // the folders that the present image declares, and whose data the request deletes
	warnings  []apitypes.AppWarning

	trees    map[string]*image.Tree // by digest; nil for an image that can't be read
	resolved map[imagePath]string   // the results of resolver
	deadline time.Time              // for reading images
	waited   bool                   // other requests have taken a part of that time
	busy     bool                   // an image was not read for that reason
}

type imagePath struct{ digest, path string }

// newVolumeChange begins the change of an app, which is nil if it is new.
func (s *service) newVolumeChange(view *fsm.View, name string, a *state.App) *volumeChange {
	c := &volumeChange{service: s, view: view, catalog: state.ReadApps(view, name), trees: map[string]*image.Tree{}}
	c.resolved, c.deadline = map[imagePath]string{}, time.Now().Add(s.imageReadTime)
	if a != nil {
		c.before = *a
	}
	return c
}

// resolver returns a function that follows the links of an image in a path, as far as that is possible.
func (c *volumeChange) resolver(ctx context.Context, digest string) func(string) string {
	return func(path string) string {
		key := imagePath{digest, path}
		if _, known := c.resolved[key]; !known {
			c.resolved[key] = path
			if tree := c.tree(ctx, digest); tree != nil {
				if resolved, err := tree.Resolve(path); err == nil {
					c.resolved[key] = resolved
				}
			}
		}
		return c.resolved[key]
	}
}

// declared returns the folders for data that an image declares; none if it can't be read.
func (c *volumeChange) declared(ctx context.Context, digest string) []string {
	_, config, _ := c.images.Describe(ctx, digest)
	return state.DataFolders(config.Volumes[:min(len(config.Volumes), maxDeclaredFolders)], c.resolver(ctx, digest))
}

// oldestImage returns the first image of the app that the fleet still knows.
func (c *volumeChange) oldestImage() string {
	if earlier := c.catalog.Earlier(&c.before); c.before.Stored != nil && len(earlier) > 0 {
		return earlier[len(earlier)-1].Image.Digest
	}
	return c.before.Image.Digest
}

// wasAutomatic returns the automatic folders that the volume had before the request.
func (c *volumeChange) wasAutomatic(ctx context.Context) []string {
	if c.before.Policy.Recorded || c.before.Volume.Path == "" {
		return c.before.Policy.Automatic
	}
	return c.inferAutomatic(ctx)
}

// needFinalUpgrade refuses what needs state.FormatVolumePolicy, until the fleet may store that.
func (c *volumeChange) needFinalUpgrade() error {
	if refused := c.view.ReadableFormat(fsm.PutObject{}, state.FormatVolumePolicy); refused != nil {
		return problem(refused)
	}
	return nil
}

func (c *volumeChange) upgradeIsPending() bool { return c.needFinalUpgrade() != nil }

// takeOver continues the change of a new app that reuses a kept volume as that of the stopped app.
func (c *volumeChange) takeOver(a *state.App) {
	kept := c.catalog.Kept[a.Reuses]
	c.before = state.App{Volume: kept.Kept.Spec, Folders: kept.Kept.Folders, Policy: kept.Kept.Policy, Image: kept.Kept.Image}
	if place := c.catalog.Places[kept.Place]; place != nil && c.before.Image.Digest == "" {
		c.before.Image = place.Image
	}
	a.Policy = kept.Kept.Policy
	c.warn(apitypes.WarnVolumeReused, nil, "the app begins with the kept volume of the stopped app %s, and with its variables and files", a.ID)
	if a.Volume.Size > kept.Kept.Spec.Size {
		c.warn(apitypes.WarnVolumeGrows, nil, "that volume grows from %d to %d MiB, and can't shrink again",
			kept.Kept.Spec.Size>>20, a.Volume.Size>>20)
	}
}

// store completes the change of an app that has its image and its folders, and writes it.
func (c *volumeChange) store(
	ctx context.Context, f api.Fleet, in api.WriteInput, a *state.App, b *apitypes.AppRequest,
) (*putAppOutput, error) {
	if err := cmp.Or(checkFields(a), c.changePolicy(ctx, a, b)); err != nil {
		return nil, err
	}
	switch err := c.checkImageFiles(ctx, a); {
	case c.busy: // a guess about the volume's files would be stored for good
		return nil, api.Refuse(wire.CodeNotReady, "this node is too busy to compare the app's images; try again")
	case err != nil:
		return nil, err
	}
	out, err := c.storeApp(ctx, f, in, a)
	if err == nil {
		out.Body.Warnings = append(c.warnings, out.Body.Warnings...)
	}
	return out, err
}

// changePolicy applies a request to App.Policy.
func (c *volumeChange) changePolicy(ctx context.Context, a *state.App, b *apitypes.AppRequest) error {
	p, failover := &a.Policy, b.Failover != nil && *b.Failover
	switch pending := c.upgradeIsPending(); {
	case failover && !a.OnlyTemporary():
		return api.RefuseField("body.failover", true, "is only for a volume that has nothing but temporary folders, such as /tmp")
	case pending && (failover || b.ImageFiles != "" || a.VolumeLevel() > 0):
		return c.needFinalUpgrade()
	case pending:
		return nil
	}
	p.Failover = (failover || b.Failover == nil && p.Failover && !c.declaresMore(ctx, a)) && a.OnlyTemporary()
	p.NoVolume = p.NoVolume || b.NoVolume
	if b.ImageFiles != "" {
		p.ImageFiles = b.ImageFiles
	}
	if a.Volume.Path != "" && (p.Recorded || c.comparesFiles(a)) {
		p.Recorded, p.Automatic = true, c.allAutomatic(ctx)
	}
	return c.checkHostLevel(ctx, a)
}

// declaresMore reports whether the request's image declares a folder for data that the present one does not. That folder may lie in a
// temporary one, as /var/cache/db does.
func (c *volumeChange) declaresMore(ctx context.Context, a *state.App) bool {
	earlier := c.declared(ctx, c.before.Image.Digest)
	return slices.ContainsFunc(c.declared(ctx, a.Image.Digest), func(folder string) bool { return !covers(earlier, folder) })
}

// allAutomatic returns the automatic folders that the volume has after the request.
func (c *volumeChange) allAutomatic(ctx context.Context) []string {
	added := slices.DeleteFunc(slices.Clone(c.automatic), func(folder string) bool { return covers(c.before.AllFolders(), folder) })
	return slices.Sorted(slices.Values(slices.Concat(c.wasAutomatic(ctx), added)))
}

// checkHostLevel refuses a change that the host of the volume could not carry out.
func (c *volumeChange) checkHostLevel(ctx context.Context, a *state.App) error {
	place := c.catalog.Places[c.catalog.VolumeOf(a).Place]
	if place == nil || a.VolumeLevel() <= c.before.VolumeLevel() {
		return nil
	}
	if host := c.contacts.Snapshot(ctx, c.catalog).Contacts[place.Host]; host.Reported.IsZero() || host.Level >= a.VolumeLevel() {
		return nil
	}
	what := "to keep a folder that contains another one. Ask the hoster, or give --no-volume to do without that folder"
	if a.MergesImageFiles() {
		what = "to copy an image's files into a volume. Ask the hoster, or choose --image-files keep"
	}
	return api.Refuse(wire.CodeConflict, "the app host of %s runs an earlier version of Palisade, and must be upgraded %s", a.ID, what)
}

func (c *volumeChange) warn(code string, paths []string, format string, args ...any) {
	c.warnings = append(c.warnings, apitypes.AppWarning{
		Code: code, Text: fmt.Sprintf(format, args...), Paths: firstPaths(paths), Count: len(paths),
	})
}

// firstPaths returns as much of the paths as is shown and stored.
func firstPaths(paths []string) (first []string) {
	for _, path := range paths[:min(len(paths), 3)] {
		first = append(first, strings.ToValidUTF8(path[:min(len(path), 100)], "?"))
	}
	return first
}

func pathList(paths []string) string { return apitypes.PathList(firstPaths(paths), len(paths)) }
