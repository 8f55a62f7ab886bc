package neutron

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/palisade/palisade/internal/state/objects/shared"
)

// maxWait is how long a question waits for the next round.
const maxWait = 15 * time.Second

// progress shares the result of the last round with other goroutines.
type progress struct {
	mu       sync.Mutex
	last     shared.SourceProgress
	delay    time.Duration // how long a change may have taken to become known in the last round
	revision uint64        // of the connection with which the last round ran
	changed  chan struct{} // closed by the next set
}

func (p *progress) set(last shared.SourceProgress, delay time.Duration, revision uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	close(p.changed)
	p.last, p.delay, p.revision, p.changed = last, delay, revision, make(chan struct{})
}

// get returns the last result, without an error that an earlier connection than this revision has caused.
func (p *progress) get(revision uint64) (shared.SourceProgress, <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	last := p.last
	if p.revision < revision {
		last.Error = ""
	}
	return last, p.changed
}

// await answers shared.AskSourceProgress. It starts no round, so that strangers' reports can't put load on Neutron.
func (p *poller) await(ctx context.Context, after time.Time) *shared.SourceProgress {
	stored, connected := connections.Object(p.node.View(), source)
	if !connected {
		return &shared.SourceProgress{}
	}
	ctx, cancel := context.WithTimeout(ctx, maxWait)
	defer cancel()
	for {
		last, changed := p.progress.get(stored.Revision)
		if last.Error != "" || last.ReadAt.After(after) {
			return &last
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return &last
		}
	}
}

func (p *progress) problem() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.last.Error != "":
		return "Neutron can't be read: " + p.last.Error
	case p.delay > promisedDelay:
		return fmt.Sprintf("Neutron answers slowly, so a reassigned address can stay unknown for %s", p.delay.Round(time.Second))
	}
	return ""
}
