package cluster

import (
	"errors"
	"fmt"
	"log/slog"

	"github.com/palisade/palisade/cluster/logstore"
	"github.com/palisade/palisade/fsm"
)

// Salvage is like ReadOffline, but also uses the log and the snapshot of a damaged store if they are intact: those in dir, or those that
// the agent has set aside if no leader has sent it as much since. On a fleet's only node they are the only copy of the state.
func Salvage(dir string, logger *slog.Logger) (*Offline, error) {
	current, err := ReadOffline(dir, logger)
	if logstore.Damaged(err) {
		saved, failed := readDamaged(fsm.SetAside{Path: dir, Why: err.Error()}, logger)
		if failed != nil || saved.Index > 0 {
			return saved, failed
		}
		return saved, err
	}
	if err != nil || !current.Gated {
		return current, err
	}
	for _, aside := range logstore.ListAside(dir) {
		saved, err := readDamaged(aside, logger)
		fleet, found := saved.State.View().Fleet()
		switch {
		case err != nil && current.Index == 0:
			return current, fmt.Errorf("it is empty, and %s, which it has replaced, can't be read: %w", aside.Path, err)
		case err != nil:
		case !found:
			continue // it was damaged again before it was filled
		case fleet.Epoch >= current.epoch && saved.Index > current.Index:
			return saved, nil
		}
		break // older stores have less
	}
	return current, nil //nolint:nilerr // an old store that can't be read does not matter if the current one has a state
}

func readDamaged(store fsm.SetAside, logger *slog.Logger) (*Offline, error) {
	out := &Offline{State: fsm.NewStore(), Salvaged: &store}
	d, err := logstore.Salvage(store.Path, logger)
	if err != nil || d == nil {
		return out, err
	}
	return out, errors.Join(out.read(d), d.Close())
}
