package access

import (
	"testing"

	"github.com/palisade/palisade/internal/testutil/wait"
)

// TestToTellAgainNeverWaits: note and again do not block, even if nobody receives the signal.
func TestToTellAgainNeverWaits(t *testing.T) {
	r := NewRefusals()
	done := make(chan struct{})
	go func() { r.Note("ann", "192.0.2.1"); r.Again(); r.Again(); close(done) }()
	wait.Receive(t, "Note and Again return", done)
}
