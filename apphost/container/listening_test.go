package container

import (
	"net"
	"net/netip"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/internal/testutil/nstest"
)

// TestBothWaysFindTheListeners: Listening hides an error of askListeners, and then reads the slow files.
func TestBothWaysFindTheListeners(t *testing.T) {
	ns := nstest.New(t)
	ns.IP("link set lo up")
	want := []netip.AddrPort{netip.MustParseAddrPort("127.0.0.1:80"), netip.MustParseAddrPort("[::1]:3000")}
	var read []netip.AddrPort
	if err := ns.Do(func() error {
		for _, at := range want {
			l, err := net.Listen("tcp", at.String())
			if err != nil {
				return err
			}
			t.Cleanup(func() { _ = l.Close() })
			c, err := net.Dial("tcp", at.String()) // neither of its ends may be listed
			if err != nil {
				return err
			}
			t.Cleanup(func() { _ = c.Close() })
		}
		read = readListeners(unix.Gettid())
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	asked, err := askListeners("/run/netns/" + ns.Name)
	slices.SortFunc(asked, netip.AddrPort.Compare)
	if err != nil || !slices.Equal(asked, want) || !slices.Equal(read, want) {
		t.Errorf("the kernel answers %v (%v), and its files have %v; want %v", asked, err, read, want)
	}
}
