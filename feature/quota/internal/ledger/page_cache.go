package ledger

import (
	"sync"
	"time"

	"github.com/palisade/palisade/internal/node/filestore"
)

// Sums are small, and needed in every round. Rates are large, and stay only for the next lines of the same invoice.
const keepSums, keepRates = time.Hour, 15 * time.Second

// pageCache has a part of the pages that were read lately. Its methods are safe for concurrent use.
type pageCache[T any] struct {
	keep time.Duration // after the last use

	mu    sync.Mutex
	pages map[pageID]cachedPage[T]
}

type pageID struct {
	dir  *filestore.Dir
	file filestore.File // with its version
}

type cachedPage[T any] struct {
	part   *T
	expiry *time.Timer
}

func newPageCache[T any](keep time.Duration) *pageCache[T] {
	return &pageCache[T]{keep: keep, pages: map[pageID]cachedPage[T]{}}
}

// read returns the part of a page, which must not be changed.
func (c *pageCache[T]) read(dir *filestore.Dir, f filestore.File) (*T, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	id := pageID{dir, f}
	if cached, found := c.pages[id]; found {
		cached.expiry.Reset(c.keep)
		return cached.part, nil
	}
	part := new(T)
	if err := dir.ReadJSON(f.Name, part); err != nil {
		return nil, err
	}
	c.pages[id] = cachedPage[T]{part, time.AfterFunc(c.keep, func() { c.forget(id) })}
	return part, nil
}

func (c *pageCache[T]) forget(id pageID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.pages, id)
}
