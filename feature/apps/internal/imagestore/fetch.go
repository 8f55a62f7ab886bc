package imagestore

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/filestore"
	"github.com/palisade/palisade/internal/util/stall"
	"github.com/palisade/palisade/internal/util/supervise"
)

// AskPart asks a node for a piece of a file.
const AskPart fsm.Question[PartQuery, Part] = "app_image"

// PartQuery asks for the piece of a file that begins at an offset.
type PartQuery struct {
	Digest string
	Offset int64
}

// Part is a piece of an image's file. Nodes fetch images from each other in such pieces.
type Part struct {
	Size int64 // of the file
	Data []byte
}

// fetch is a file that is on its way from another node.
type fetch struct {
	done chan struct{}
	err  error
}

// Answer returns a piece of a file, or nil if this node does not have the file.
func (i *Store) Answer(_ context.Context, q PartQuery) *Part {
	if !Digest.MatchString(q.Digest) || q.Offset < 0 {
		return nil
	}
	f, err := os.Open(i.file(q.Digest))
	if err != nil {
		return nil
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil
	}
	b := make([]byte, partBytes)
	n, err := f.ReadAt(b, q.Offset)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil
	}
	return &Part{Size: info.Size(), Data: b[:n]}
}

// Open returns an image's file. It fetches the file from another node first, if need be.
func (i *Store) Open(ctx context.Context, digest string) (*os.File, error) {
	f, err := os.Open(i.file(digest))
	if !errors.Is(err, fs.ErrNotExist) {
		return f, err
	}
	if err := i.fetch(ctx, digest); err != nil {
		return nil, err
	}
	return os.Open(i.file(digest))
}

// fetch gets a file from another node. Concurrent callers share one download.
func (i *Store) fetch(ctx context.Context, digest string) error {
	i.lock.Lock()
	running := i.fetching[digest]
	if running == nil {
		running = &fetch{done: make(chan struct{})}
		i.fetching[digest] = running
		go func() { // the download goes on for other callers if this one hangs up
			defer supervise.Recover(ctx)
			running.err = i.get(context.WithoutCancel(ctx), digest)
			i.lock.Lock()
			delete(i.fetching, digest)
			i.lock.Unlock()
			close(running.done)
		}()
	}
	i.lock.Unlock()
	select {
	case <-running.done:
		return running.err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (i *Store) get(ctx context.Context, digest string) error {
	if !Digest.MatchString(digest) {
		return ErrNoImage
	}
	out, remove, err := i.create(0)
	if err != nil {
		return err
	}
	defer remove()
	var nodes []string
	for n := range i.node.View().Members() {
		if n.ID != i.node.ID {
			nodes = append(nodes, n.ID)
		}
	}
	name := strings.TrimPrefix(digest, "sha256:")
	slices.SortFunc(nodes, func(a, b string) int { return strings.Compare(filestore.Rank(name, a), filestore.Rank(name, b)) })
	sum := sha256.New()
	for done := int64(0); ; {
		p, err := i.part(ctx, &nodes, PartQuery{digest, done})
		if err == nil && done == 0 {
			err = i.room(p.Size)
		}
		if err != nil {
			return err
		}
		if _, err := io.MultiWriter(i.Guarded(out), sum).Write(p.Data); err != nil {
			return err
		}
		if done += int64(len(p.Data)); done >= p.Size {
			break
		}
	}
	if got := "sha256:" + hex.EncodeToString(sum.Sum(nil)); got != digest {
		return fmt.Errorf("the file that other nodes have is damaged: its digest is %s", got)
	}
	return i.keep(out, digest)
}

// part asks one node after the other for a piece. Nodes that can't send it are removed from the list.
func (i *Store) part(ctx context.Context, nodes *[]string, q PartQuery) (*Part, error) {
	for ; len(*nodes) > 0; *nodes = (*nodes)[1:] {
		call, cancel := stall.WithTimeout(ctx, time.Minute)
		report, err := i.node.Ask(call, (*nodes)[0], AskPart.Ask(q))
		cancel()
		if err != nil {
			continue
		}
		if p := AskPart.Answer(&report); p != nil && (len(p.Data) > 0 || q.Offset >= p.Size) {
			return p, nil
		}
	}
	return nil, ErrNoImage
}
