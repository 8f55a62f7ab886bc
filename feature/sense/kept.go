package sense

import (
	"context"
	"errors"
	"io/fs"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/internal/node/filestore"
)

// saveEvery is the interval at which a kept file is written. An agent that is killed loses at most what it has learned since the last time.
const saveEvery = 5 * time.Minute

// keep lets data outlast a restart of the agent. It calls load with the content of a file in the data directory, if there is one, and then
// writes the result of data into the file until ctx ends. what describes the data in the log.
func keep[T any](ctx context.Context, n feature.Node, file, what string, load func(T), data func() T) error {
	dir := n.Dir("", filestore.Limits{})
	var old T
	if err := dir.ReadJSON(file, &old); err == nil {
		load(old)
	} else if !errors.Is(err, fs.ErrNotExist) {
		n.Log.Warn("data from before the start can't be read; beginning anew", "data", what, "err", err)
	}
	defer func() {
		if err := dir.PutJSON(file, data()); err != nil {
			n.Log.Warn("data can't be saved before the agent stops", "data", what, "err", err)
		}
	}()
	save := func(context.Context) (time.Duration, error) { return saveEvery, dir.PutJSON(file, data()) }
	return reconcile.Loop{Node: &n, Delay: saveEvery, Reconcile: save}.Run(ctx)
}
