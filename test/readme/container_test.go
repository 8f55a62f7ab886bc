package readme

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/palisade/palisade/internal/testutil/testenv"
	"github.com/palisade/palisade/test/internal/command"
)

const afterTheDemo = `set -e
curl -fsSk https://127.0.0.1:18441/ | grep -i '<html'
curl -fsSk https://127.0.0.1:18444/ -o /dev/null || [ $? = 22 ] # the customer's page answers, but wants its signed URL
make demo 2>&1 | grep 'is up already'
palisade demo migrate guest1 node-2
make demo-down
test ! -e /var/tmp/palisade-demo
test -z "$(pgrep qemu-system)"`

// TestReleaseTheReadmeInAContainer runs the README's commands as root without SYS_ADMIN, NET_ADMIN and user namespaces.
func TestReleaseTheReadmeInAContainer(t *testing.T) {
	s := newSystem(t)
	restricted := func(script string) []string { return s.as("root", script, "/srv/palisade/test/readme/restrict.sh") }
	// Only the steps that download have the machine's network. make demo and make test would take them by themselves.
	command.Must(t, testenv.Online(restricted(s.install+
		"deploy/demo/kernel.sh; make deps-quick; go mod download; . test/goenv.sh; go -C test/tools mod download")...)...)
	if kernels, _ := filepath.Glob(s.root + "/boot/vmlinuz*"); len(kernels) > 0 {
		t.Errorf("a kernel was installed: %v", kernels)
	}
	testenv.Take(t, testenv.WholePool)
	t.Run("demo", func(t *testing.T) {
		out := command.Must(t, restricted("set +e\n"+s.demo+afterTheDemo)...)
		checkDemo(t, "root", out)
		if before, _, _ := strings.Cut(out, "compiling"); !strings.Contains(before, "QEMU emulates") {
			t.Errorf("make demo does not announce the VM before it compiles:\n%s", out)
		}
	})
	t.Run("tests", func(t *testing.T) {
		out := command.Must(t, restricted("make test")...)
		if !regexp.MustCompile(`(?s)passed +emulated.* \d+ failed.*\d+ tests were left out.*SYS_ADMIN.*--privileged`).MatchString(out) {
			t.Errorf("want a test in the VM, and at the end what was left out:\n%s", out)
		}
		command.Must(t, restricted(". test/goenv.sh; go test ./...")...)
	})
}
