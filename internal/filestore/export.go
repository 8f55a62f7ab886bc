package filestore

import (
	"archive/tar"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/palisade/palisade/internal/fanout"
)

// omissionsEntry, the last one of an archive, has a line for each thing that could not be put into it.
const omissionsEntry = "missing"

// shards answers askShards.
func (r *Replicator) shards(ctx context.Context, _ struct{}) *[]offer {
	r.flush(ctx)
	var all []offer
	for name := range r.stores {
		digests, err := r.digests(name)
		if err != nil {
			r.opts.Log.Warn("files can't be listed for a backup", "err", err)
			return nil
		}
		for origin, digest := range digests {
			all = append(all, offer{shard: shard{Store: name, Key: origin}, From: r.opts.Node, Digest: digest})
		}
	}
	return &all
}

// exporter writes an archive.
type exporter struct {
	*Replicator
	out     *tar.Writer
	missing []string
}

// Export writes the newest version of each durable file of the fleet, as a tar archive with paths in a data directory. What can't be
// fetched is named in the archive and is no error, because a backup is needed most while nodes are down.
func (r *Replicator) Export(ctx context.Context, w io.Writer) error {
	e := &exporter{Replicator: r, out: tar.NewWriter(w)}
	for _, offers := range e.findShards(ctx) {
		if err := e.writeShard(ctx, offers); err != nil {
			return err
		}
	}
	for _, b := range r.blobs {
		for _, name := range b.Wanted() {
			if err := e.writeBlob(ctx, b, name); err != nil {
				return err
			}
		}
	}
	slices.Sort(e.missing)
	missing := strings.NewReader(strings.Join(slices.Compact(e.missing), "\n"))
	return errors.Join(e.write(omissionsEntry, missing.Size(), missing), e.out.Close())
}

// findShards asks all nodes, and returns who has each shard.
func (e *exporter) findShards(ctx context.Context) map[shard][]offer {
	omit := func(node string) {
		e.missing = append(e.missing, "files that only "+node+" has, if any: it does not answer")
	}
	alive := fanout.Nodes{Call: e.opts.Ask, Timeout: askTimeout}
	for _, p := range e.opts.Peers() {
		if p.Alive {
			alive.IDs = append(alive.IDs, p.ID)
		} else {
			omit(p.ID)
		}
	}
	answers, silent := fanout.Ask(ctx, alive, askShards, struct{}{})
	for _, s := range silent {
		omit(s.Node)
	}
	found := map[shard][]offer{}
	for _, a := range answers {
		for _, o := range *a.Answer {
			found[o.shard] = append(found[o.shard], o)
		}
	}
	return found
}

// source is a version of a file, and a node that has it.
type source struct {
	offer
	File
}

func (e *exporter) writeShard(ctx context.Context, offers []offer) error {
	s, sources := offers[0].shard, map[string][]source{}
	lacking := fmt.Sprintf("some of %s of %s: ", s.Store, s.Key)
	for _, o := range offers {
		all, err := ask(ctx, e.Replicator, o.From, askList, s)
		if err != nil {
			e.missing = append(e.missing, "perhaps "+lacking+err.Error())
			continue
		}
		for _, f := range *all {
			sources[f.Name] = append(sources[f.Name], source{o, f})
		}
	}
	silent := map[string]bool{}
	for _, name := range slices.Sorted(maps.Keys(sources)) {
		c := e.fetchNewest(ctx, sources[name], silent)
		if c == nil {
			e.missing = append(e.missing, lacking+"no node could send it")
			continue
		}
		if err := e.write(filepath.Join(copyPath(s.Store, s.Key), c.versioned()), int64(len(c.Data)), bytes.NewReader(c.Data)); err != nil {
			return err
		}
	}
	return nil
}

// fetchNewest returns the newest intact version that a node can send, otherwise a damaged one or nil. It skips the silent nodes, and adds
// to them.
func (e *exporter) fetchNewest(ctx context.Context, sources []source, silent map[string]bool) (best *content) {
	slices.SortFunc(sources, func(a, b source) int { return byVersion(b.File, a.File) })
	for _, s := range sources {
		if silent[s.From] {
			continue
		}
		c, err := e.fetch(ctx, s.offer, s.File)
		silent[s.From] = errors.Is(err, errSilent)
		best = cmp.Or(c, best)
		if best != nil && best.Version != versionOfDamaged {
			break
		}
	}
	return best
}

func (e *exporter) writeBlob(ctx context.Context, b Blobs, name string) error {
	path := filepath.Join(b.Name, name)
	here := filepath.Join(e.opts.DataDir, path)
	if _, err := os.Stat(here); errors.Is(err, fs.ErrNotExist) && !e.isHolder(name) {
		defer func() { _ = os.Remove(here) }() // or backups would gather all blobs on this node's disk
	}
	f, err := b.Open(ctx, name)
	if err != nil {
		e.missing = append(e.missing, fmt.Sprintf("%s: %v", path, err))
		return nil
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	return e.write(path, info.Size(), f)
}

func (e *exporter) write(path string, size int64, data io.Reader) error {
	if err := e.out.WriteHeader(&tar.Header{Name: path, Size: size, Mode: 0o600}); err != nil {
		return err
	}
	_, err := io.Copy(e.out, data)
	return err
}
