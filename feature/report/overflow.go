package report

import (
	"fmt"
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// overflowFor is how long a refusal or loss stays a problem. By default, Postfix retries at least every 4,000 seconds.
	overflowFor = 2 * time.Hour
	// maxDeferred limits the deferred mails that are remembered one by one.
	maxDeferred = 1000
	// unknownMail is the id of all mails beyond maxDeferred, and of those that were not received completely.
	unknownMail = ""
)

// overflow remembers what this node has turned away. It is safe for concurrent use.
type overflow struct {
	withoutCase atomic.Int64 // reports that wait because no case could be opened

	mu       sync.Mutex
	deferred map[string]time.Time // the last refusal, by the id of the mail
	lastLoss time.Time
}

func (o *overflow) recordDeferred(id string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if _, known := o.deferred[id]; !known && len(o.deferred) >= maxDeferred {
		id = unknownMail
	}
	o.deferred[id] = time.Now()
}

func (o *overflow) recordAccepted(id string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.deferred, id)
}

func (o *overflow) recordLoss() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.lastLoss = time.Now()
}

// describe returns the text of the problem, or "". The text is replicated, so it has no words of a sender.
func (o *overflow) describe(time.Time) string {
	o.mu.Lock()
	defer o.mu.Unlock()
	maps.DeleteFunc(o.deferred, func(_ string, at time.Time) bool { return time.Since(at) > overflowFor })
	var parts []string
	if len(o.deferred) > 0 {
		parts = append(parts, "abuse mail was deferred or refused; the mail server's log has the reason")
	}
	if n := o.withoutCase.Load(); n > 0 {
		parts = append(parts, fmt.Sprintf("abuse reports without a case, because too many cases are open: %d", n))
	}
	if time.Since(o.lastLoss) <= overflowFor {
		parts = append(parts, "abuse reports or originals that may still be needed were dropped for lack of space")
	}
	return strings.Join(parts, "; ")
}
