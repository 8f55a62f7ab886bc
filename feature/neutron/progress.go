package neutron

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/palisade/palisade/internal/objects/shared"
)

// maxWait is how long a question waits for the next round.
const maxWait = 15 * time.Second

// progress shares the result of the last round with other goroutines.
type progress struct {
	mu      sync.Mutex
	last    shared.SourceProgress
	delay   time.Duration // how long a change may have taken to become known in the last round
	changed chan struct{} // closed by the next set
}

func (p *progress) set(last shared.SourceProgress, delay time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	close(p.changed)
	p.last, p.delay, p.changed = last, delay, make(chan struct{})
}

func (p *progress) get() (shared.SourceProgress, <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.last, p.changed
}

// await answers shared.AskSourceProgress. It starts no round, so that strangers' reports can't put load on Neutron.
func (p *progress) await(ctx context.Context, after time.Time) *shared.SourceProgress {
	ctx, cancel := context.WithTimeout(ctx, maxWait)
	defer cancel()
	for {
		last, changed := p.get()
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
