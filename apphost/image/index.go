package image

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/layout"
)

// These limits bound the work for an archive whose indexes refer to each other many times.
const (
	maxIndexDepth    = 3
	maxOpenedEntries = 256
)

// indexSearch finds the images that hosts can run in an unpacked OCI layout. An index can hold further indexes, images for other
// platforms, signatures and attestations, and entries whose files were not saved. An unusable entry matters only if no image is usable.
type indexSearch struct {
	dir     string
	options Options
	opened  int

	otherPlatforms []v1.Platform // of the images that hosts can't run
	damage         []error       // why entries could not be read
}

// candidate is an image that hosts can run.
type candidate struct {
	image    v1.Image
	id       v1.Hash // the digest of its config, which does not depend on how the layers are compressed
	platform v1.Platform
}

// fromLayout returns the image to run from an OCI layout. If an image was built for several platforms, it picks one of them. It does not
// guess between images with different names.
func fromLayout(ctx context.Context, dir string, o Options) (v1.Image, error) {
	s := &indexSearch{dir: dir, options: o}
	var names []string
	byName := map[string][]candidate{}
	for _, d := range s.entries(filepath.Join(dir, "index.json")) {
		name := nameOf(d)
		if name != "" && o.Name != "" && !same(name, o.Name) {
			names = append(names, name)
			continue
		}
		found, hasImage := s.visit(ctx, d, 0)
		if found != nil || hasImage && name != "" {
			byName[name] = append(byName[name], found...)
			names = append(names, name)
		}
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if s.opened > maxOpenedEntries {
		return nil, fmt.Errorf(`the archive's index has too many entries; save only one image with "%s"`, save)
	}
	var best []candidate
	hasUnusableName := false
	for _, found := range byName {
		best = append(best, mostPortable(found)...)
		hasUnusableName = hasUnusableName || found == nil
	}
	names = sortedSet(names)
	switch {
	case best == nil && o.Name != "" && len(byName) == 0 && len(names) > 0:
		return nil, choose(names, o.Name)
	case best == nil:
		return nil, s.noImageError()
	case !hasUnusableName && !slices.ContainsFunc(best, func(c candidate) bool { return c.id != best[0].id }):
		return best[0].image, nil
	case len(byName) == 1 && len(names) > 0:
		return nil, errors.New("the archive has several builds of this image; save only one, with docker save --platform")
	}
	return nil, choose(names, o.Name)
}

// entries reads an index, and leaves out the entries whose descriptors show that hosts can't run them.
func (s *indexSearch) entries(file string) (entries []v1.Descriptor) {
	var index struct{ Manifests []json.RawMessage }
	raw, err := os.ReadFile(file)
	if err != nil || json.Unmarshal(raw, &index) != nil {
		s.damage = append(s.damage, errors.New("its index can't be read"))
		return nil
	}
	for _, entry := range index.Manifests {
		var d v1.Descriptor
		switch err := json.Unmarshal(entry, &d); {
		case err != nil:
			s.damage = append(s.damage, err)
		case d.Annotations["vnd.docker.reference.type"] != "": // a record of how an image was built
		case d.Platform != nil && !canRun(*d.Platform, s.options.Arch):
			s.otherPlatforms = append(s.otherPlatforms, *d.Platform)
		case d.MediaType.IsIndex(), d.MediaType.IsImage():
			entries = append(entries, d)
		}
	}
	return entries
}

// visit returns the images that hosts can run below an entry of an index. hasImage is false if the entry has only artifacts, such as
// signatures.
func (s *indexSearch) visit(ctx context.Context, d v1.Descriptor, depth int) (found []candidate, hasImage bool) {
	s.opened++
	if s.opened > maxOpenedEntries || depth > maxIndexDepth || ctx.Err() != nil {
		return nil, true
	}
	unusable := len(s.damage) + len(s.otherPlatforms)
	if d.MediaType.IsIndex() {
		for _, inner := range s.entries(s.blob(d.Digest)) {
			images, _ := s.visit(ctx, inner, depth+1)
			found = append(found, images...)
		}
	} else {
		switch c, err := s.load(d); {
		case errors.Is(err, errArtifact):
		case err != nil:
			s.damage = append(s.damage, err)
		case !canRun(c.platform, s.options.Arch):
			s.otherPlatforms = append(s.otherPlatforms, c.platform)
		default:
			found = []candidate{c}
		}
	}
	return found, found != nil || len(s.damage)+len(s.otherPlatforms) > unusable
}

var errArtifact = errors.New("the entry is not a container image")

// load opens the image of an entry, and checks that the archive has its layers.
func (s *indexSearch) load(d v1.Descriptor) (candidate, error) {
	// The library opens images only through index.json, and refuses an index if it can't parse one entry. So it gets this entry alone.
	index, err := json.Marshal(&v1.IndexManifest{SchemaVersion: 2, Manifests: []v1.Descriptor{{MediaType: d.MediaType, Digest: d.Digest}}})
	if err != nil {
		return candidate{}, err
	}
	if err := os.WriteFile(filepath.Join(s.dir, "index.json"), index, 0o600); err != nil {
		return candidate{}, err
	}
	img, err := layout.Path(s.dir).Image(d.Digest)
	if err != nil {
		return candidate{}, err
	}
	manifest, err := img.Manifest()
	if err != nil {
		return candidate{}, err
	}
	if isArtifact(manifest) {
		return candidate{}, errArtifact
	}
	for _, layer := range manifest.Layers {
		if _, err := os.Stat(s.blob(layer.Digest)); err != nil {
			return candidate{}, fmt.Errorf("the layer %s is missing", layer.Digest)
		}
	}
	config, err := img.ConfigFile()
	if err != nil {
		return candidate{}, fmt.Errorf("its config can't be read: %w", err)
	}
	c := candidate{image: img, id: manifest.Config.Digest, platform: platformOf(config)}
	if d.Platform != nil {
		c.platform.Variant = cmp.Or(d.Platform.Variant, c.platform.Variant)
	}
	return c, nil
}

// blob returns the file with a digest. It is inside the layout, because decoding a digest checks both of its parts.
func (s *indexSearch) blob(digest v1.Hash) string {
	return filepath.Join(s.dir, "blobs", digest.Algorithm, digest.Hex)
}

// isArtifact reports whether a manifest describes something else than a root file system that can be unpacked.
func isArtifact(m *v1.Manifest) bool {
	if m.Config.MediaType != "" && !m.Config.MediaType.IsConfig() {
		return true
	}
	return slices.ContainsFunc(m.Layers, func(layer v1.Descriptor) bool {
		kind := string(layer.MediaType)
		return kind != "" && !strings.Contains(kind, ".tar") || strings.HasSuffix(kind, "+encrypted")
	})
}

// noImageError explains why the archive has no image that hosts can run.
func (s *indexSearch) noImageError() error {
	var systems, processors []string
	for _, p := range s.otherPlatforms {
		if canRun(p, "") {
			processors = append(processors, p.Architecture)
		} else {
			systems = append(systems, p.OS)
		}
	}
	switch {
	case s.damage != nil:
		return fmt.Errorf("the archive is damaged, or was saved without the app hosts' platform: %w", s.damage[0])
	case processors != nil:
		return processorError(strings.Join(sortedSet(processors), ", "), s.options.Arch)
	case systems != nil:
		return systemError(strings.Join(sortedSet(systems), ", "))
	}
	return choose(nil, "")
}

// sortedSet sorts texts, and removes repeated and empty ones.
func sortedSet(texts []string) []string {
	slices.Sort(texts)
	return slices.DeleteFunc(slices.Compact(texts), func(s string) bool { return s == "" })
}
