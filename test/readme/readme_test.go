// Package readme follows the README as a new user would, and checks the scripts that make runs first.
package readme

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/palisade/palisade/internal/testutil/testenv"
	"github.com/palisade/palisade/test/internal/command"
	"github.com/palisade/palisade/test/internal/debroot"
)

func TestMain(m *testing.M) {
	testenv.Isolate()
	m.Run()
}

// system is a minimal Debian 13 that has only sudo, and a clone of HEAD.
type system struct {
	root, proxy   string
	install, demo string // the README's commands before make demo, and from there on
}

func newSystem(t *testing.T) system {
	t.Helper()
	root := debroot.Overlay(t, debroot.Get(t, "trixie", "sudo"))
	readme, err := os.ReadFile("../../README.md")
	if err != nil {
		t.Fatal(err)
	}
	steps := regexp.MustCompile("(?s)## Try it.*?```sh\n(.*?)(make demo .*?)```.*?```sh\n(.*?)```").FindStringSubmatch(string(readme))
	if steps == nil {
		t.Fatal("the README has no commands around make demo")
	}
	command.Must(t, "git", "clone", "-q", debroot.Checkout(t), root+"/srv/palisade")
	// Downloads may pass a proxy that only this machine's certificates and settings know.
	command.Must(t, "install", "-D", "/etc/ssl/certs/ca-certificates.crt", root+"/usr/local/share/ca-certificates/machine.crt")
	proxy := "GOPROXY=" + strings.TrimSpace(command.Must(t, "go", "env", "GOPROXY"))
	return system{root: root, proxy: proxy, install: steps[1], demo: steps[2] + steps[3]}
}

// as returns the command line that runs a script in the clone.
func (s system) as(user, script string, wrapper ...string) []string {
	return slices.Concat([]string{"./enter.sh", s.root, s.proxy}, wrapper,
		[]string{"su", "--login", "-w", "GOPROXY", user, "-c", "set -eux; cd /srv/palisade\n" + script})
}

// TestReleaseTheDemoOnDebian13 runs the README's commands as an ordinary user, and as root.
func TestReleaseTheDemoOnDebian13(t *testing.T) {
	s := newSystem(t)
	command.Must(t, s.as("root", "useradd -m -s /bin/bash user; chown -R user .; echo 'user ALL=NOPASSWD: ALL' > /etc/sudoers.d/user")...)
	// Only the steps that download have the machine's network.
	command.Must(t, testenv.Online(s.as("user", s.install+"make build-dev")...)...)
	command.Must(t, "rm", s.root+"/etc/sudoers.d/user")

	testenv.Take(t, testenv.Fleet)
	for _, user := range []string{"user", "root"} {
		if user == "root" { // takes over the checkout and Go's caches
			command.Must(t, s.as("root", "chown -R root .; ln -s /home/user/go /home/user/.cache /root")...)
		}
		checkDemo(t, user, command.Must(t, s.as(user, "set +e\n"+s.demo+"make demo-down")...))
	}
}

func checkDemo(t *testing.T, user, out string) {
	t.Helper()
	received := regexp.MustCompile(`\d+ received`).FindAllString(out, -1)
	if !slices.Equal(received, []string{"0 received", "1 received"}) || !strings.Contains(out, "Password: ") {
		t.Errorf("as %s, want a login, and an answer only after the block:\n%s", user, out)
	}
}
