package inventory

import (
	"fmt"
	"sync"
	"time"
)

// Health says whether a driver can read its hypervisor. Drivers embed it, and the agent asks those that have it. A look is one reading of
// the hypervisor's VMs. The zero value is for a driver that has not looked yet. A Health is safe for concurrent use.
type Health struct {
	mu      sync.Mutex
	read    bool      // the last look succeeded
	problem string    // why it failed, "" otherwise
	asked   time.Time // start of the look that is under way; zero if there is none
}

// stuckAfter is how long a look may take until it counts as failed. Programs have 30 s, unless the config gives them more.
const stuckAfter = 2 * time.Minute

// Looking records that a look has begun.
func (h *Health) Looking() { h.set(func() { h.asked = time.Now() }) }

// Read records that the hypervisor was read.
func (h *Health) Read() { h.set(func() { h.read, h.problem, h.asked = true, "", time.Time{} }) }

// Failed records that the hypervisor could not be read.
func (h *Health) Failed(err error) {
	h.set(func() { h.read, h.problem, h.asked = false, err.Error(), time.Time{} })
}

func (h *Health) set(f func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	f()
}

// Failing returns why the hypervisor can't be read, or "".
func (h *Health) Failing() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch pending := time.Since(h.asked); {
	case !h.asked.IsZero() && pending >= stuckAfter:
		return fmt.Sprintf("no answer for %s", pending.Round(time.Second))
	case h.read:
		return ""
	case h.problem == "":
		return "no answer yet"
	}
	return h.problem
}
