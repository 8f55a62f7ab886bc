package platforms

import (
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/internal/linux/namespace"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// blockedFor is how long a visitor waits for an answer that must not come.
const blockedFor = 300 * time.Millisecond

func (s *site) dialTCP(address string, timeout time.Duration) (conn net.Conn, err error) {
	ns, err := os.Open("/run/netns/" + s.Netns)
	if err != nil {
		return nil, err
	}
	defer ns.Close()
	err = namespace.Do(int(ns.Fd()), func() (err error) {
		conn, err = net.DialTimeout("tcp", address, timeout)
		return err
	})
	return conn, err
}

// requestPage returns all bytes that a web server answers in time, and closes the connection.
func requestPage(conn net.Conn, timeout time.Duration) string {
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(timeout))
	fmt.Fprint(conn, "GET / HTTP/1.0\r\n\r\n")
	answer, _ := io.ReadAll(conn)
	return string(answer)
}

func (s *site) awaitServed(t *testing.T, address, text string) {
	t.Helper()
	wait.Until(t, address+" serves "+text, func() bool {
		conn, err := s.dialTCP(address, time.Second)
		return err == nil && strings.Contains(requestPage(conn, 5*time.Second), text)
	})
}

// neverConnects tries to connect to the addresses before, during and after an action.
func (s *site) neverConnects(t *testing.T, action func(), addresses ...string) {
	t.Helper()
	stop, stopped := make(chan struct{}), make(chan struct{})
	defer func() { close(stop); <-stopped }()
	go func() {
		defer close(stopped)
		for last := false; !last; {
			select {
			case <-stop:
				last = true
			default:
			}
			for _, address := range addresses {
				if conn, err := s.dialTCP(address, 50*time.Millisecond); err == nil {
					conn.Close()
					t.Errorf("%s accepts a connection", address)
					return
				}
			}
		}
	}()
	action()
}

func TestSlowIncusProxyDevices(t *testing.T) {
	const ofTarget, ofBystander, ofNode = "192.0.2.11:8002", "192.0.2.11:8003", "192.0.2.11:2222"
	s := newSite(t)
	n := s.addIncus(t)
	n.launch(t, "target", Target, natNIC(t, n, 21))
	n.launch(t, "bystander", Bystander, natNIC(t, n, 22))
	proxy := func(listen string) string { return "proxy connect=tcp:127.0.0.1:80 listen=tcp:" + listen }
	n.Write(t, "/srv/index.html", "management")
	n.sh(t, "systemd-run busybox httpd -f -h /srv -p %s", ofNode)
	n.sh(t, "incus config device add target web %s; incus config device add target range %s", proxy(ofTarget), proxy("0.0.0.0:9000-9002"))
	n.sh(t, "incus config device add bystander web %s", proxy(ofBystander))
	s.formFleet(t)
	says := func(command, text string) {
		t.Helper()
		wait.Poll{Pause: 200 * time.Millisecond}.Succeeds(t, command+" says "+text, func() error {
			if out := n.sh(t, "palisade %s 2>&1 || true", command); !strings.Contains(out, text) {
				return fmt.Errorf("it says %s", out)
			}
			return nil
		})
	}
	all := []string{ofTarget, "192.0.2.11:9001", "[2001:db8::11]:9002"}
	for _, address := range all {
		s.awaitServed(t, address, "target")
	}
	says("vm show target", "tcp:"+ofTarget)
	n.sh(t, "palisade quota set target 1TB")

	t.Log("a block stops established and new connections, also through a restart")
	established, err := s.dialTCP(ofTarget, wait.Patience)
	must(t, err)
	n.sh(t, "palisade block add target --reason abuse --wait")
	if got := requestPage(established, blockedFor); got != "" {
		t.Errorf("an established connection got %q", got)
	}
	s.neverConnects(t, func() {
		n.sh(t, "incus stop -f target")
		says("vm show target", "stopped")
		n.sh(t, "incus start target")
		says("vm show target", "running")
	}, all...)
	says("quota show target", "is not counted")

	t.Log("Incus saves a profile whose proxies can't start, because their ports are taken")
	n.sh(t, `incus profile create taken; incus profile add target taken
		incus profile device add taken node %s || true
		incus profile device add taken other %s || true
		incus config show -e target | grep -q %s`, proxy(ofNode), proxy(ofBystander), ofNode)
	n.sh(t, "incus config device add target out proxy bind=instance listen=tcp:127.0.0.1:25 connect=tcp:%s", ofNode)
	says("vm show target", `its device "out" (proxy) can't be blocked`)
	s.awaitServed(t, ofNode, "management")
	s.awaitServed(t, ofBystander, "bystander")
	s.neverConnects(t, func() {}, all...)

	t.Log("the node takes a port of the stopped container")
	n.sh(t, "incus stop -f target")
	says("vm show target", "stopped")
	n.sh(t, "systemd-run busybox httpd -f -h /srv -p %s", ofTarget)
	s.awaitServed(t, ofTarget, "management")
}
