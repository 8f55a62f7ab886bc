package host_test

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/apphost/placement"
	"github.com/palisade/palisade/internal/testutil/nstest"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// behindRouter returns a machine in a home network, whose router hides it from the front.
func behindRouter(t *testing.T, front nstest.NS, number int) (machine, router nstest.NS) {
	t.Helper()
	machine, router = nstest.New(t), nstest.New(t)
	front.IP(fmt.Sprintf("link add pub%d type veth peer name out netns %s", number, router.Name))
	front.IP(fmt.Sprintf("addr add 198.51.100.10/32 peer 198.51.100.%d dev pub%d", 20+number, number))
	front.IP(fmt.Sprintf("link set pub%d up", number))
	router.IP("link add lan type veth peer name home netns " + machine.Name)
	for _, line := range []string{fmt.Sprintf("addr add 198.51.100.%d/24 dev out", 20+number), "link set out up",
		"addr add 192.168.77.1/24 dev lan", "link set lan up"} {
		router.IP(line)
	}
	for _, line := range []string{"addr add 192.168.77.2/24 dev home", "link set home up", "link set lo up",
		"route add default via 192.168.77.1"} {
		machine.IP(line)
	}
	if err := router.Do(func() error {
		if err := os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("1"), 0o600); err != nil {
			return err
		}
		out, err := exec.CommandContext(t.Context(), "nft",
			`table ip home { chain out { type nat hook postrouting priority 100; oifname "out" masquerade; }; }`).CombinedOutput()
		if err != nil {
			return fmt.Errorf("nft: %w: %s", err, out)
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	return machine, router
}

// unitOf returns the process that listens on a unit's socket.
func unitOf(t *testing.T, dir string) int {
	t.Helper()
	c, err := net.Dial("unix", filepath.Join(dir, placement.Socket))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	raw, err := c.(*net.UnixConn).SyscallConn() //nolint:forcetypeassert // it is one
	if err != nil {
		t.Fatal(err)
	}
	pid := 0
	if err := raw.Control(func(fd uintptr) {
		if who, err := unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED); err == nil {
			pid = int(who.Pid)
		}
	}); err != nil || pid == 0 {
		t.Fatal("find the process of a unit", err)
	}
	return pid
}

// TestSlowNoRequestIsLostWhenABackFails kills the process of the front, and then, while visitors come, cuts off one of two backs and kills
// its process.
//
//test:norace its program runs in a container, which has no C library for the race detector
func TestSlowNoRequestIsLostWhenABackFails(t *testing.T) {
	frontNS := nstest.New(t)
	frontNS.IP("link set lo up")
	firstNS, firstRouter := behindRouter(t, frontNS, 1)
	secondNS, _ := behindRouter(t, frontNS, 2)
	frontNS.IP("route add default via 198.51.100.21")
	front := newMachine(t, hostapi.RoleFront, frontNS, "127.0.0.1:7710")
	first, second := newMachine(t, hostapi.RoleBack, firstNS, "127.0.0.1:7710"), newMachine(t, hostapi.RoleBack, secondNS,
		"127.0.0.1:7710")
	for _, m := range []*machine{front, first, second} {
		defer m.start(t)()
	}
	run(t, front, first, second)
	var seen map[string]bool // each container gives another answer
	bothUp := func() bool {
		seen = map[string]bool{}
		for range 4 {
			seen[get(t, frontNS, site)] = true
		}
		return len(seen) == 2 && !seen[""]
	}
	wait.Until(t, "both backs answer", bothUp)

	wait.Until(t, "the front has noted where its backs are", func() bool {
		b, err := os.ReadFile(filepath.Join(front.dir, "fronts", "endpoints.json"))
		return err == nil && bytes.Count(b, []byte("198.51.100.2")) == 2
	})
	if err := syscall.Kill(unitOf(t, filepath.Join(front.dir, "fronts")), syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	begin := time.Now()
	wait.Until(t, "the front's new process reaches its backs", bothUp)
	// real time: even without the front's call, WireGuard's fixed timers make the backs notice its restart after 15 s.
	if took := time.Since(begin); took > 10*time.Second {
		t.Errorf("the front was back after %v, so it did not call its backs", took)
	}

	var sent, lost atomic.Int64
	var visitors sync.WaitGroup
	stop := make(chan struct{})
	visitors.Go(func() {
		tick := time.NewTicker(20 * time.Millisecond)
		defer tick.Stop()
		for {
			select {
			case <-stop:
				return
			case <-tick.C:
				visitors.Go(func() {
					sent.Add(1)
					if !strings.HasPrefix(get(t, frontNS, site), "hello") {
						lost.Add(1)
					}
				})
			}
		}
	})
	count := func(what string) {
		t.Logf("%s: %d of %d requests lost", what, lost.Load(), sent.Load())
		if lost.Load() > 0 {
			t.Errorf("%s: lost requests", what)
		}
		sent.Store(0)
		lost.Store(0)
	}
	failed := func() bool {
		for _, b := range front.place("f1").Backs {
			if b.ID == "b1" && !b.Up {
				return true
			}
		}
		return false
	}

	firstRouter.IP("link set out down")
	wait.Until(t, "the front has left out the first back", failed)
	firstRouter.IP("link set out up")
	wait.Until(t, "the first back is in use again", func() bool { return !failed() })
	count("a back was cut off")

	if err := syscall.Kill(unitOf(t, filepath.Join(first.dir, "places", "b1")), syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "a new container answers in the place of the first", func() bool {
		answer := get(t, frontNS, site)
		if !strings.HasPrefix(answer, "hello") {
			t.Errorf("a visitor got %q", answer)
		}
		return !seen[answer]
	})
	count("the process of a back was killed")

	close(stop)
	visitors.Wait()
	count("at the end")
	leave(t, front, first, second)
}
