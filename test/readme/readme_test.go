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

// TestReleaseTheDemoOnDebian13 runs the README's commands in a clone of HEAD, on a minimal system that has only sudo.
func TestReleaseTheDemoOnDebian13(t *testing.T) {
	root := debroot.Overlay(t, debroot.Get(t, "trixie", "sudo"))
	readme, err := os.ReadFile("../../README.md")
	if err != nil {
		t.Fatal(err)
	}
	steps := regexp.MustCompile("(?s)## Try it.*?```sh\n(.*?)(make demo .*?)```").FindStringSubmatch(string(readme))
	if steps == nil {
		t.Fatal("the README has no commands around make demo")
	}
	install, demo := steps[1], steps[2]
	command.Must(t, "git", "clone", "-q", debroot.Checkout(t), root+"/srv/palisade")
	// Downloads may pass a proxy that only this machine's certificates and settings know.
	command.Must(t, "install", "-D", "/etc/ssl/certs/ca-certificates.crt", root+"/usr/local/share/ca-certificates/machine.crt")
	proxy := "GOPROXY=" + strings.TrimSpace(command.Must(t, "go", "env", "GOPROXY"))
	as := func(user, script string) []string {
		return []string{"./enter.sh", root, proxy, "su", "--login", "-w", "GOPROXY", user, "-c", "set -eux; cd /srv/palisade\n" + script}
	}
	command.Must(t, as("root", "useradd -m -s /bin/bash user; chown -R user .; echo 'user ALL=NOPASSWD: ALL' > /etc/sudoers.d/user")...)
	// Only the steps that download have the machine's network.
	command.Must(t, testenv.Online(as("user", install+"make build")...)...)
	command.Must(t, "rm", root+"/etc/sudoers.d/user")

	testenv.Take(t, testenv.Fleet)
	for _, user := range []string{"user", "root"} {
		if user == "root" { // takes over the checkout and Go's caches
			command.Must(t, as("root", "chown -R root .; ln -s /home/user/go /home/user/.cache /root")...)
		}
		out := command.Must(t, as(user, "set +e\n"+demo+"make demo-down")...)
		received := regexp.MustCompile(`\d+ received`).FindAllString(out, -1)
		if !slices.Equal(received, []string{"0 received", "1 received"}) || !strings.Contains(out, "Password: ") {
			t.Errorf("as %s, want a login, and an answer only after the block:\n%s", user, out)
		}
	}
}
