package enforcing

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/palisade/palisade/internal/testutil/wait"
)

func TestAPageThatHasLostItsPortIsOpenedAgain(t *testing.T) {
	var open atomic.Bool
	s := newPageSwitch(func(_ context.Context, wanted bool) { open.Store(wanted) })
	go s.run(t.Context())
	for range 2 {
		open.Store(false)
		s.set(true)
		wait.Until(t, "the page is open", open.Load)
	}
}
