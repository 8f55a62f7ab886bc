package test

import (
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/palisade/palisade/deploy/fleet"
)

// fetcher is a site that answers /cgi-bin/get?HOST:PORT/PATH with what it gets from there.
const fetcher = "#!/bin/busybox sh\nprintf 'Content-Type: text/plain\\r\\n\\r\\n'\n" +
	`/bin/busybox timeout 4 /bin/busybox wget -q -O - "http://$QUERY_STRING" || echo unreachable`

// busyboxImage writes an image that runs a script.
func busyboxImage(t *testing.T, name, script string, files map[string][]byte, volumes ...string) string {
	t.Helper()
	path, err := exec.LookPath("busybox")
	if err == nil {
		files["bin/busybox"], err = os.ReadFile(path)
	}
	image := filepath.Join(t.TempDir(), name+".tar")
	if err == nil {
		err = fleet.WriteImage(image, name, []string{"/bin/busybox", "sh", "-c", script}, files, volumes...)
	}
	if err != nil {
		t.Fatal(err)
	}
	return image
}

// background runs a program until the test ends.
func (l *lab) background(t *testing.T, where string, argv ...string) {
	t.Helper()
	c, err := l.Command(t.Context(), where, argv...)
	if err == nil {
		err = c.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Wait() }) // the end of the context has killed it
}

// TestSlowAnAppReachesOnlyItsOwnVMs: alice-web and bob-web have the same private address on one node, and both customers call their VM db.
func TestSlowAnAppReachesOnlyItsOwnVMs(t *testing.T) {
	l := newLab(t, fleet.Options{Nodes: 3, Hoster: true, Config: appsConfig})
	l.lend(t, "front", "one")
	large := strings.Repeat(rand.Text(), 40_000)
	for _, guest := range []string{"alice-web", "bob-web", "nat-b"} {
		dir := t.TempDir()
		for name, text := range map[string]string{"index.html": guest, "large": large} {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		for _, port := range []string{"5432", "5433"} {
			l.background(t, guest, "busybox", "httpd", "-f", "-p", port, "-h", dir)
		}
	}
	sites := map[string]string{}
	for _, owner := range []string{"alice", "bob", "dave"} {
		image := busyboxImage(t, owner, "trap exit TERM; /bin/busybox httpd -f -p 8080 -h /www & wait",
			map[string][]byte{"www/cgi-bin/get": []byte(fetcher)})
		sites[owner] = strings.TrimSpace(l.palisade(t, "app", "run", image, "--account", owner, "--disk", "64MiB", "--cpu", "0.2"))
	}
	gets := func(app, from, want string) error {
		got, err := l.Exec(t.Context(), fleet.Outside, "curl", "-sS", "--max-time", "10", sites[app]+"cgi-bin/get?"+from)
		if strings.TrimSpace(string(got)) != want {
			return fmt.Errorf("the app of %s gets %d bytes from %s: %.50q, want %.50q (%w)", app, len(got), from, got, want, err)
		}
		return nil
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Error(err)
		}
	}
	l.palisade(t, "app", "connect", "alice", "db=alice-web@192.168.0.10:5432")
	l.palisade(t, "app", "connect", "bob", "db=bob-web@192.168.0.10:5432")
	l.palisade(t, "app", "connect", "dave", "nat-b:5432")
	must(gets("alice", "db:5432/", "alice-web"))
	must(gets("bob", "db:5432/", "bob-web"))
	must(gets("dave", "nat-b:5432/", "nat-b"))
	must(gets("alice", "db:5432/large", large))
	must(gets("alice", "db:5433/", "unreachable"))
	must(gets("bob", "10.64.1.240:5432/", "unreachable")) // where alice's app reaches her VM

	l.palisade(t, "block", "add", "alice-web", "--reason", "abuse")
	must(gets("alice", "db:5432/", "unreachable"))
	must(gets("bob", "db:5432/", "bob-web"))
	l.Heal(t)
	must(gets("alice", "db:5432/", "alice-web"))

	// While the fleet only watches, the VM's answers still go into the tunnel alone. The node would route them to its own gateway.
	node := l.guest(t, "alice-web").Node
	l.run(t, node, "nft", `add table inet leaks; add chain inet leaks answers { type filter hook prerouting priority 0; }; `+
		`add rule inet leaks answers tcp sport 5432 counter`)
	l.palisade(t, "watch-only", "on")
	must(gets("alice", "db:5432/", "alice-web"))
	if counted, err := l.Exec(t.Context(), node, "nft", "list table inet leaks"); err != nil || !strings.Contains(string(counted), "packets 0 ") {
		t.Errorf("answers to the app have reached the node's own stack: %s, %v", counted, err)
	}
	l.palisade(t, "watch-only", "off")

	l.api(t, "PUT", "/v1/vms/"+l.guest(t, "alice-web").VM, map[string]string{"owner": "bob"}, nil)
	must(gets("alice", "db:5432/", "unreachable"))
	must(gets("bob", "db:5432/", "bob-web"))
}
