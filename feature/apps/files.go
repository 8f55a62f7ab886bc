package apps

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/feature/apps/internal/imagestore"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/internal/node/filestore"
)

const cleanEvery = time.Minute

// files deletes old output of apps, and unused images.
func (s *service) files(ctx context.Context) error {
	select {
	case <-s.node.CaughtUp: // an old state does not have all apps
	case <-ctx.Done():
		return nil
	}
	const pause = time.Second // changes come in groups
	return reconcile.Loop{Node: &s.node, Wake: s.wakeCleaner, Pause: pause, Retry: cleanEvery, Reconcile: s.clean}.Run(ctx)
}

func (s *service) clean(context.Context) (time.Duration, error) {
	v, now := s.node.View(), time.Now() // the clock of this machine, which also sets the files' times
	c := state.ReadAll(v)               // the cache may lag behind, and lack an app whose files are needed
	s.contacts.Forget(c.Hosts)
	failed := []error{s.logs.Clean(now), s.images.Clean(usedImages(c), now)}
	for _, a := range c.Apps {
		failed = append(failed, s.logs.KeepOnly(a.ID, a.PlacePrefix()))
	}
	if !state.InUse(v) && !hasFiles(filepath.Join(s.node.DataDir, "apps")) {
		return reconcile.Idle, errors.Join(failed...)
	}
	return cleanEvery, errors.Join(failed...)
}

// hasFiles reports whether there is a file anywhere below dir.
func hasFiles(dir string) bool {
	entries, _ := os.ReadDir(dir) // the stores report a folder that can't be read
	return slices.ContainsFunc(entries, func(e os.DirEntry) bool { return !e.IsDir() || hasFiles(filepath.Join(dir, e.Name())) })
}

// usedImages returns the digests of the images that must be kept. The images of releases are among them, because an app can return to its
// last release after all copies of that release have ended.
func usedImages(c *state.Catalog) map[string]bool {
	used := map[string]bool{}
	for _, a := range c.Apps {
		used[a.Image.Digest], used[a.Policy.Seed.Digest], used[a.Policy.Merged.Digest] = true, true, true
	}
	for _, p := range c.Places {
		used[p.Image.Digest] = true
		if p.Merge != nil {
			used[p.Merge.Seed.Digest] = true
		}
	}
	for _, v := range c.Volumes {
		used[v.Copies.Newest.Archive.Digest], used[v.Copies.Previous.Archive.Digest] = true, true
		if v.Job != nil {
			used[v.Job.Archive.Digest] = true
		}
	}
	for _, v := range c.Kept {
		used[v.Copies.Newest.Archive.Digest], used[v.Copies.Previous.Archive.Digest] = true, true
		used[v.Saved.Digest], used[v.Kept.Image.Digest] = true, true
		used[v.Kept.Policy.Seed.Digest], used[v.Kept.Policy.Merged.Digest] = true, true
	}
	for _, r := range c.Releases {
		used[r.Image.Digest] = true
	}
	for _, earlier := range c.Versions {
		for _, r := range earlier {
			used[r.Image.Digest] = true
		}
	}
	return used
}

// blobs has the agent keep the used images on several nodes and in backups.
func (s *service) blobs() filestore.Blobs {
	return filestore.Blobs{
		Name: imagestore.Dir,
		Wanted: func() (names []string) {
			for digest := range usedImages(s.catalogs.Now()) {
				if imagestore.Digest.MatchString(digest) {
					names = append(names, strings.TrimPrefix(digest, "sha256:"))
				}
			}
			return names
		},
		Open: func(ctx context.Context, name string) (*os.File, error) {
			digest := "sha256:" + name
			if size, isCopy := s.catalogs.Now().CopySize(digest); isCopy {
				return s.images.OpenCopy(ctx, digest, size)
			}
			return s.images.Open(ctx, digest)
		},
	}
}
