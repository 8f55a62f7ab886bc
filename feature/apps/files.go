package apps

import (
	"context"
	"os"
	"strings"
	"time"

	"github.com/palisade/palisade/feature/apps/internal/imagestore"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/internal/filestore"
	"github.com/palisade/palisade/internal/loop"
	"github.com/palisade/palisade/internal/objects"
)

const cleanEvery = time.Minute

// files deletes old output of apps, and unused images.
func (s *service) files(ctx context.Context) error {
	select {
	case <-s.node.CaughtUp: // an old state does not have all apps
	case <-ctx.Done():
		return nil
	}
	for c := s.catalogs.Now(); s.wait(ctx, c); { // it waits first, because the catalog lags behind the state
		c = s.catalogs.Now()
		s.contacts.Forget(c.Hosts)
		if err := s.logs.Clean(time.Now()); err != nil { // by the clock of this machine, which also sets the files' times
			s.node.Log.Warn("old output of apps can't be deleted", "error", err)
		}
		if err := s.images.Clean(s.usedImages(c), time.Now()); err != nil {
			s.node.Log.Warn("unused images can't be deleted", "error", err)
		}
		for _, a := range c.Apps {
			if err := s.logs.KeepOnly(a.ID, a.PlacePrefix()); err != nil {
				s.node.Log.Warn("the output of an earlier owner's app can't be deleted", "app", a.ID, "error", err)
			}
		}
	}
	return nil
}

// usedImages returns the digests of the images that must be kept. The images of releases are among them, because an app can return to its
// last release after all copies of that release have ended.
func (s *service) usedImages(c *state.Catalog) map[string]bool {
	used := map[string]bool{}
	for _, a := range c.Apps {
		used[a.Image.Digest] = true
	}
	for _, p := range c.Places {
		used[p.Image.Digest] = true
	}
	for _, v := range c.Volumes {
		if v.Job != nil {
			used[v.Job.Archive.Digest] = true
		}
	}
	for _, v := range c.Kept {
		used[v.Saved.Digest] = true
	}
	for _, kind := range []objects.Kind[state.Release]{state.Releases, state.Versions} {
		for _, r := range kind.All(s.node.View()) {
			used[r.Image.Digest] = true
		}
	}
	return used
}

// wait returns when the next pass is due: after cleanEvery, or soon after apps have changed. It returns false if ctx has ended.
func (s *service) wait(ctx context.Context, c *state.Catalog) bool {
	select {
	case <-c.Next:
		return loop.Sleep(ctx, time.Second) // changes come in groups
	case <-time.After(cleanEvery):
		return true
	case <-ctx.Done():
		return false
	}
}

// blobs has the agent keep the used images on several nodes and in backups.
func (s *service) blobs() filestore.Blobs {
	return filestore.Blobs{
		Name: imagestore.Dir,
		Wanted: func() (names []string) {
			for digest := range s.usedImages(s.catalogs.Now()) {
				if imagestore.Digest.MatchString(digest) {
					names = append(names, strings.TrimPrefix(digest, "sha256:"))
				}
			}
			return names
		},
		Open: func(ctx context.Context, name string) (*os.File, error) { return s.images.Open(ctx, "sha256:"+name) },
	}
}
