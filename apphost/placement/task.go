package placement

import (
	"context"
	"encoding/json"
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"time"

	"github.com/palisade/palisade/apphost/container"
	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/internal/util/files"
	"github.com/palisade/palisade/internal/util/loop"
)

// taskFile has the outcome of a task. It is written before the task starts, so that the task does not start again after a crash.
const taskFile = "task.json"

type outcome struct {
	Exit   *int   `json:"exit,omitempty"`
	Reason string `json:"reason,omitempty"`
}

// exitError says that the program of a container has ended.
type exitError struct {
	error
	code int
}

func (b *replica) saveOutcome(o outcome) error {
	text, _ := json.Marshal(o) // plain data can always be encoded
	return files.ReplaceBytes(filepath.Join(b.dir, taskFile), text)
}

// savedOutcome returns the outcome of the task, and whether it was ever started.
func (b *replica) savedOutcome() (o outcome, started bool) {
	text, err := os.ReadFile(filepath.Join(b.dir, taskFile))
	if err != nil || json.Unmarshal(text, &o) != nil {
		o = outcome{Reason: "its app host can't read its state"}
	}
	return o, !errors.Is(err, os.ErrNotExist)
}

// runTask runs a command once, and reports its outcome until ctx ends.
func (b *replica) runTask(ctx context.Context) {
	o, started := b.savedOutcome()
	for !started && ctx.Err() == nil { // new orders may come before it starts
		err := b.start(ctx, b.wanted())
		if o, started = b.savedOutcome(); err == nil {
			continue
		}
		o, started = outcome{Reason: err.Error()}, true
		if exit, ended := errors.AsType[exitError](err); ended {
			o = outcome{Exit: &exit.code}
		}
		if err := b.saveOutcome(o); err != nil {
			b.log.Warn("save the outcome of a task", "err", err)
		}
	}
	container.End(ctx, b.wanted().ID, b.box()) // an earlier process may have crashed and left it running
	b.lock.Lock()
	b.place.Exit = o.Exit
	b.lock.Unlock()
	b.report(hostapi.Ended, o.Reason)
	<-ctx.Done()
}

// beginTask waits until a front answers, because a task gets no second try, and records that the task starts.
func (b *replica) beginTask(ctx context.Context, w *ways) error {
	const limit = time.Minute
	for end := time.Now().Add(limit); time.Now().Before(end) && loop.Sleep(ctx, pingEvery-pingWait); {
		fronts := b.wanted().Fronts
		if err := w.set(fronts); err != nil {
			return err
		}
		var addresses []netip.Addr
		for _, f := range fronts {
			addresses = append(addresses, f.Addresses[0])
		}
		if answered, _ := w.link.Ping(ctx, addresses, pingWait); len(answered) > 0 {
			return b.saveOutcome(outcome{Reason: "its app host has interrupted it"})
		}
	}
	return errors.New("no entry host answers, so it would have no network")
}
