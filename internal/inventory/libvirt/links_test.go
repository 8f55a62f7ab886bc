package libvirt

import (
	"testing"

	"github.com/palisade/palisade/internal/testutil/nstest"
	"github.com/palisade/palisade/internal/testutil/wait"
)

func TestLinksHint(t *testing.T) {
	ns := nstest.New(t)
	var l *links
	if err := ns.Do(func() error { l = watchLinks(); return nil }); err != nil {
		t.Fatal(err)
	}
	defer l.close()
	ns.IP("link add tap0 type veth peer name x")
	wait.Receive(t, "a new interface gives a hint", l.changed)
}
