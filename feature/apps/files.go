package apps

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/internal/loop"
)

const cleanEvery = time.Minute

// files keeps this node's files in order: it fetches the images that this node must have a copy of, and deletes old output of apps and
// unused images.
func (s *service) files(ctx context.Context) error {
	for {
		c := s.keeper.now()
		s.live.forget(c.hosts)
		if err := s.logs.clean(time.Now()); err != nil { // by the clock of this machine, which also sets the files' times
			s.node.Log.Warn("old output of apps can't be deleted", "error", err)
		}
		if err := s.images.clean(s.usedImages(c), time.Now()); err != nil {
			s.node.Log.Warn("unused images can't be deleted", "error", err)
		}
		for _, a := range c.apps {
			if err := s.logs.keepOnly(a.ID, a.placePrefix()); err != nil {
				s.node.Log.Warn("the output of an earlier owner's app can't be deleted", "app", a.ID, "error", err)
			}
			if !s.keeps(a.Image.Digest) {
				continue
			}
			if f, err := s.openImage(ctx, a.Image.Digest); err == nil {
				_ = f.Close()
			} else if ctx.Err() == nil {
				s.node.Log.Warn("an image can't be copied to this node", "app", a.ID, "error", err)
			}
		}
		if !s.wait(ctx, c) {
			return nil
		}
	}
}

// usedImages returns the digests of the images that must be kept. The images of releases are among them, because an app can return to its
// last release after all copies of that release have ended.
func (s *service) usedImages(c *catalog) map[string]bool {
	used := map[string]bool{}
	for _, a := range c.apps {
		used[a.Image.Digest] = true
	}
	for _, p := range c.places {
		used[p.Image.Digest] = true
	}
	for _, v := range c.volumes {
		if v.Job != nil {
			used[v.Job.Archive.Digest] = true
		}
	}
	for _, kind := range []string{kindRelease, kindVersion} {
		for _, r := range feature.Objects[Release](s.node.View(), kind) {
			used[r.Image.Digest] = true
		}
	}
	return used
}

// wait returns when the next pass is due: after cleanEvery, or soon after apps have changed. It returns false if ctx has ended.
func (s *service) wait(ctx context.Context, c *catalog) bool {
	select {
	case <-c.next:
		return loop.Sleep(ctx, time.Second) // changes come in groups
	case <-time.After(cleanEvery):
		return true
	case <-ctx.Done():
		return false
	}
}

// keeps reports whether this node is one of the few that must have a copy of an image.
func (s *service) keeps(digest string) bool {
	before := 0
	own := rank(digest, s.node.ID)
	for n := range s.node.View().Members() {
		if rank(digest, n.ID) < own {
			before++
		}
	}
	return before < copies
}

// clean deletes images that no app uses, and what an interrupted upload has left.
func (i *images) clean(used map[string]bool, now time.Time) error {
	entries, err := os.ReadDir(i.dir)
	if os.IsNotExist(err) {
		return nil
	}
	if err != nil {
		return err
	}
	entries = slices.DeleteFunc(entries, func(e os.DirEntry) bool { return used["sha256:"+e.Name()] })
	for _, e := range entries {
		info, err := e.Info()
		if err != nil {
			continue // it was deleted or renamed just now
		}
		limit := unusedFor
		if strings.HasPrefix(e.Name(), temporary) {
			limit = 2 * time.Hour // an upload may take an hour
		}
		if now.Sub(info.ModTime()) > limit {
			if err := os.RemoveAll(filepath.Join(i.dir, e.Name())); err != nil {
				return err
			}
		}
	}
	return nil
}
