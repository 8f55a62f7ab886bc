package links

import (
	"context"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/nstest"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// start runs the monitor in a namespace until the test ends.
func (m *Monitor) start(t testing.TB, ns nstest.NS) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- ns.Do(func() error { return m.Run(ctx) }) }()
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

func (m *Monitor) named(name string) (Link, bool) {
	for _, l := range m.All() {
		if l.Name == name {
			return l, true
		}
	}
	return Link{}, false
}

func TestInterfacesAreFollowed(t *testing.T) {
	ns := nstest.New(t)
	in := ns.IP
	in("link add br0 address 02:00:00:00:00:f0 type bridge")
	in("link add tap0 address 02:00:00:00:00:01 type veth peer name guest0")
	in("link set tap0 master br0")

	m := New(slog.New(slog.DiscardHandler))
	m.relist = time.Hour // changes must be learned from messages, not from another list
	news := make(chan Change, 256)
	m.Subscribe(func(changes []Change) {
		for _, c := range changes {
			news <- c
		}
	})
	m.start(t, ns)
	next := func(what string, ok func(Change) bool) Change {
		t.Helper()
		for {
			if c := wait.Receive(t, "news that "+what, news); ok(c) {
				return c
			}
		}
	}
	<-m.Listed()
	next("tap0 was there before", func(c Change) bool {
		return c.Before == Link{} && c.Now.Name == "tap0" && c.Now.MAC == fsm.MAC{2, 0, 0, 0, 0, 1} && c.Now.Kind == "veth" &&
			c.Now.MasterKind == "bridge"
	})
	in("tuntap add tap1 mode tap")
	next("tap1 appeared", func(c Change) bool {
		return c.Before.Index == 0 && c.Now.Name == "tap1" && c.Now.Kind == "tun" && c.Now.Master == 0
	})
	in("link set tap1 address fe:00:00:00:00:07")
	next("tap1 has another address", func(c Change) bool {
		return c.Before.Name == "tap1" && c.Now.MAC == fsm.MAC{0xfe, 0, 0, 0, 0, 7}
	})
	in("link set tap1 up")
	next("tap1 is up", func(c Change) bool { return c.Now.Name == "tap1" && c.Now.Flags&unix.IFF_UP != 0 })
	in("link set tap1 master br0")
	next("tap1 is a port", func(c Change) bool {
		return c.Now.Name == "tap1" && c.Before.MasterKind == "" && c.Now.MasterKind == "bridge"
	})
	// The bridge now reports its port as deleted, in the multicast group that the monitor listens to. The interface still exists.
	in("link set tap1 nomaster")
	next("tap1 is no port", func(c Change) bool {
		if c.Now.Index == 0 && c.Before.Name == "tap1" {
			t.Error("an interface that left its bridge counts as gone")
		}
		return c.Now.Name == "tap1" && c.Before.MasterKind == "bridge" && c.Now.MasterKind == ""
	})
	in("link set tap1 name tap2")
	next("tap1 is called tap2", func(c Change) bool { return c.Before.Name == "tap1" && c.Now.Name == "tap2" })

	late := make(chan int, 1)
	m.Subscribe(func(changes []Change) {
		select {
		case late <- len(changes):
		default:
		}
	})
	if n := <-late; n < 5 { // lo, br0, tap0, guest0, tap2
		t.Errorf("a late subscriber was told of %d interfaces, want at least 5", n)
	}
	in("link del tap2")
	next("tap2 is gone", func(c Change) bool { return c.Now == Link{} && c.Before.Name == "tap2" })
	if l, ok := m.named("tap2"); ok {
		t.Errorf("gone, but listed: %+v", l)
	}
}

// TestAnInterruptedAnswerTakesNoInterfaceAway: the kernel leaves out some interfaces if others disappear while it lists them.
func TestAnInterruptedAnswerTakesNoInterfaceAway(t *testing.T) {
	m := New(slog.New(slog.DiscardHandler))
	answer := func(flags netlink.HeaderFlags, indexes ...byte) (n int) {
		t.Helper()
		var msgs []netlink.Message
		for _, i := range indexes {
			data := make([]byte, unix.SizeofIfInfomsg)
			data[4] = i
			msgs = append(msgs, netlink.Message{Header: netlink.Header{Type: unix.RTM_NEWLINK, Flags: flags}, Data: data})
		}
		if err := m.compare(msgs); err != nil {
			t.Fatal(err)
		}
		return len(m.All())
	}
	if n := answer(0, 1, 2, 3); n != 3 {
		t.Fatalf("%d interfaces", n)
	}
	if n := answer(netlink.DumpInterrupted, 1, 3, 4); n != 4 {
		t.Errorf("%d interfaces after an interrupted answer, want 4", n)
	}
	if n := answer(0, 1, 3, 4); n != 3 {
		t.Errorf("%d interfaces after a whole one, want 3", n)
	}
}

// TestLostNewsOfInterfacesIsMadeUp: the socket buffer is too small for the messages that come while nobody reads. Then the monitor lists
// all interfaces.
func TestLostNewsOfInterfacesIsMadeUp(t *testing.T) {
	ns := nstest.New(t)
	in := ns.IP
	m := New(slog.New(slog.DiscardHandler))
	m.relist, m.buffer = time.Hour, 4096
	m.start(t, ns)
	<-m.Listed()
	in("link add old type bridge")
	await(t, m, "old", true)

	m.mu.Lock() // like a slow subscriber
	in("link del old")
	for i := range 40 {
		in(fmt.Sprintf("link add new%d type bridge", i))
	}
	m.mu.Unlock()
	await(t, m, "new39", true)
	await(t, m, "old", false)
}

// TestInterfacesAreListedAgain: an interface that the monitor has forgotten is found by the next list.
func TestInterfacesAreListedAgain(t *testing.T) {
	ns := nstest.New(t)
	in := ns.IP
	in("link add quiet type bridge")
	m := New(slog.New(slog.DiscardHandler))
	m.relist = 50 * time.Millisecond
	m.start(t, ns)
	<-m.Listed()
	l, ok := m.named("quiet")
	if !ok {
		t.Fatal("not in the first list")
	}
	m.mu.Lock()
	delete(m.links, l.Index)
	m.mu.Unlock()
	await(t, m, "quiet", true)
}

func await(t *testing.T, m *Monitor, name string, present bool) {
	t.Helper()
	wait.Until(t, fmt.Sprintf("%s is present: %v", name, present), func() bool { _, ok := m.named(name); return ok == present })
}

func TestHintsAreOfInterfacesThatComeAndGo(t *testing.T) {
	m := New(slog.Default())
	hints := m.Hints()
	for name, c := range map[string]struct {
		change Change
		want   bool
	}{
		"comes":        {Change{Now: Link{Index: 7, Name: "veth101.0"}}, true},
		"goes":         {Change{Before: Link{Index: 7, Name: "veth101.0"}}, true},
		"is renamed":   {Change{Link{Index: 7, Name: "veth0"}, Link{Index: 7, Name: "veth101.0"}}, true},
		"is made anew": {Change{Link{Index: 7, Name: "veth0"}, Link{Index: 8, Name: "veth0"}}, true},
		"goes up":      {Change{Link{Index: 7, Name: "veth0"}, Link{Index: 7, Name: "veth0", Flags: 1}}, false},
	} {
		m.mu.Lock()
		m.publish([]Change{c.change, c.change})
		m.mu.Unlock()
		select {
		case <-hints:
			if !c.want {
				t.Errorf("%s: a hint came, want none", name)
			}
		default:
			if c.want {
				t.Errorf("%s: no hint", name)
			}
		}
	}
}
