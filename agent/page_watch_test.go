package agent

import (
	"errors"
	"os/exec"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce/page"
	"github.com/palisade/palisade/internal/testutil/nstest"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// While the loopback interface is down, the kernel refuses the page's IPv6 route.
func TestRoutesOfThePageThatCannotBeRestoredAreReported(t *testing.T) {
	nstest.Unshare(t)
	setLoopback := func(state string) {
		if out, err := nstest.Output(exec.CommandContext(t.Context(), "ip", "link", "set", "lo", state)); err != nil {
			t.Fatal(out, err)
		}
	}
	setLoopback("up")
	listeners, err := page.Listen(t.Context(), 8079)
	if err != nil {
		t.Fatal(err)
	}
	defer closeAll(listeners)
	setLoopback("down")
	wait.Until(t, "the failed repair is reported", func() bool { return errors.Is(routingError(listeners), unix.ENETDOWN) })
	setLoopback("up")
	wait.Succeeds(t, "the routes are restored", func() error { return routingError(listeners) })
}
