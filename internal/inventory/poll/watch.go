package poll

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/fsnotify/fsnotify"
)

// watcher sends a hint after each change of the watched files and directories.
type watcher struct {
	paths []string
	inner *fsnotify.Watcher // nil without paths
	hints chan struct{}     // of capacity 1
	group sync.WaitGroup
}

func newWatcher(paths []string) (*watcher, error) {
	w := &watcher{hints: make(chan struct{}, 1)}
	if len(paths) == 0 {
		return w, nil
	}
	for _, p := range paths {
		w.paths = append(w.paths, filepath.Clean(p))
	}
	var err error
	if w.inner, err = fsnotify.NewWatcher(); err != nil {
		return nil, fmt.Errorf("inventory: watch files: %w", err)
	}
	w.group.Go(w.run)
	return w, nil
}

// add watches the paths. For a file, and for a path that does not exist yet, it watches the parent directory. Calling add again costs
// nothing for directories that are already watched.
func (w *watcher) add() {
	for _, p := range w.paths {
		if info, err := os.Stat(p); err != nil || !info.IsDir() {
			p = filepath.Dir(p)
		}
		_ = w.inner.Add(p) // after an error, the looks at intervals still find the changes
	}
}

func (w *watcher) run() {
	for {
		select {
		case e, ok := <-w.inner.Events:
			if !ok {
				return
			}
			name := filepath.Clean(e.Name)
			if !slices.Contains(w.paths, name) && !slices.Contains(w.paths, filepath.Dir(name)) {
				continue
			}
		case _, ok := <-w.inner.Errors: // among them a queue that overflowed
			if !ok {
				return
			}
		}
		select {
		case w.hints <- struct{}{}:
		default:
		}
	}
}

func (w *watcher) close() {
	if w.inner != nil {
		_ = w.inner.Close()
	}
	w.group.Wait()
}
