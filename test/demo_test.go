package test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/internal/testutil/nstest"
	"github.com/palisade/palisade/internal/testutil/testenv"
	"github.com/palisade/palisade/internal/testutil/wait"
	"github.com/palisade/palisade/test/rig"
)

const nobody = 65534

var asNobody = []string{"setpriv", fmt.Sprint("--reuid=", nobody), fmt.Sprint("--regid=", nobody), "--clear-groups"}

// demoUser runs a copy of the program that every user may execute, with an ordinary user's PATH.
type demoUser struct {
	t             *testing.T
	binary, state string
	wrapper       []string // the command that drops privileges
}

func newDemoUser(t *testing.T, wrapper ...string) demoUser {
	t.Helper()
	testenv.NeedRoot(t)
	b, err := shared.Binaries()
	if err != nil {
		t.Fatal(err)
	}
	dir, err := os.MkdirTemp(b.Dir, "user") //nolint:usetesting // other users may not enter t.TempDir
	if err != nil {
		t.Fatal(err)
	}
	u := demoUser{t: t, binary: filepath.Join(dir, "palisade"), state: filepath.Join(dir, "demo"), wrapper: wrapper}
	if out, err := exec.Command("sh", "-ec", `install "$0" "$1"; chmod 1777 "$2"`, b.Palisade, u.binary, dir).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return u
}

func (u demoUser) try(command string) (string, error) {
	argv := slices.Concat(u.wrapper, []string{u.binary}, strings.Fields(command))
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Env = []string{"PATH=/usr/bin:/bin", "PALISADE_DEMO=" + u.state, "PALISADE_SOCKET=" + u.state + "/node-1/palisade.sock"}
	return nstest.Output(cmd)
}

func (u demoUser) run(command string) string {
	u.t.Helper()
	out, err := u.try(command)
	if err != nil {
		u.t.Fatalf("palisade %s: %v\n%s", command, err, out)
	}
	return out
}

func TestTheDemoWithoutRoot(t *testing.T) {
	t.Parallel()
	testenv.Take(t, testenv.Fleet)
	u := newDemoUser(t, asNobody...)
	t.Cleanup(func() {
		u.run("demo down")
		if left, err := os.ReadDir(u.state); !os.IsNotExist(err) {
			t.Errorf("the demo has left its directory: %v, %v", left, err)
		}
		wait.Until(t, "no process of the demo is left", func() bool { return exec.Command("pgrep", "-f", u.binary).Run() != nil })
	})
	printed := u.run("demo up --sample --prefix pal299") // a prefix has its own range of ports
	summary := regexp.MustCompile(`Web page: +(\S+) .*\nUser: +(\S+)\nPassword: +(\S+)\n$`).FindStringSubmatch(printed)
	if summary == nil {
		t.Fatalf("the demo does not end with a URL and a login:\n%s", printed)
	}
	f, err := fleet.Load(u.state)
	if err != nil {
		t.Fatal(err)
	}
	l, login := &lab{&rig.Rig{Fleet: f}}, fmt.Sprintf(`{"user":%q,"password":%q}`, summary[2], summary[3])
	res := l.raw(t, "node-1", http.MethodPost, "/v1/login", login, "Palisade-CSRF", "1")
	if res.status >= http.StatusMultipleChoices || summary[1] != f.Nodes()[0].API+"/" {
		t.Errorf("the printed login fails at %s: %+v", summary[1], res)
	}
	checkSample(t, f)

	const ping = "demo exec outside -- ping -c 1 10.90.1.1 -w "
	u.run("block add guest1 --reason abuse --wait")
	u.run("demo migrate guest1 node-2")
	u.run("demo stop node-2")
	if out, _ := u.try(ping + "1"); !strings.Contains(out, " 0 received") {
		t.Errorf("the blocked VM answers:\n%s", out)
	}
	if out, err := u.try("demo stop node-2"); err == nil || !strings.Contains(out, "does not run") {
		t.Errorf("a second stop: %v\n%s", err, out)
	}
	if out, err := u.try("demo migrate guest6 node-2"); err == nil || !strings.Contains(out, "may have missed a block") {
		t.Errorf("a migration to a node whose agent is down: %v\n%s", err, out)
	}
	u.run("demo start node-2")
	u.run("unblock guest1 --reason abuse --wait")
	wait.Succeeds(t, "the VM answers again", func() error { _, err := u.try(ping + "2"); return err })

	u.run("demo attack guest2 --for 1s")
	if out := u.run("incident overrides"); !strings.Contains(out, "300") {
		t.Errorf("the attack has not lowered the VM's threshold:\n%s", out)
	}
	if out, err := u.try("demo attack guest2 --for 1h"); err == nil || !strings.Contains(out, "give 1s to 10m") {
		t.Errorf("a long attack: %v\n%s", err, out)
	}

	if out, err := u.try("demo up"); err == nil || !strings.Contains(out, "is up already") {
		t.Errorf("a second start: %v\n%s", err, out)
	}
	root := u
	root.wrapper = nil
	if out, err := root.try("demo down"); err == nil || !strings.Contains(out, "belongs to another user") {
		t.Errorf("root must not trust the process ids in a user's files: %v\n%s", err, out)
	}
}

// checkSample checks that no page of a demo with sample data is empty.
func checkSample(t *testing.T, f *fleet.Fleet) {
	t.Helper()
	for path, want := range map[string]string{
		"/v1/vms/vm106":            `"owner":"photo-blog"`,
		"/v1/blocks?state=pending": `"account":"game-club"`,
		"/v1/config":               `"attacks-on-us"`,
		"/v1/lists":                `"name":"scanners"`,
		"/v1/quotas/vm:vm106":      `"bytes_out":[1-9]`,
		"/v1/incidents":            `"kind":"(mail|flood_in)"`,
		"/v1/reports":              `"vm":"vm105"`,
	} {
		wait.Succeeds(t, path+" has "+want, func() error {
			var answer json.RawMessage
			if err := f.Call(t.Context(), "node-1", http.MethodGet, path, nil, &answer); err != nil {
				return err
			}
			return errorUnless(regexp.MustCompile(want).Match(answer), string(answer))
		})
	}
}

func TestTheDemoSaysWhyItCannotRun(t *testing.T) {
	t.Parallel()
	// The limit applies only below this new user namespace.
	limited := []string{"unshare", "--map-root-user", "sh", "-ec", `echo $0 > /proc/sys/user/max_user_namespaces; exec "$@"`}
	for want, wrapper := range map[string][]string{
		"capabilities SYS_ADMIN and NET_ADMIN: start the container with --privileged": slices.Concat(limited,
			[]string{"0", "setpriv", "--bounding-set=-sys_admin,-net_admin"}),
		"which this system forbids: run the demo as root": slices.Concat(limited,
			[]string{"1", "unshare", "--map-user=1000", "--map-group=1000"}),
	} {
		u := newDemoUser(t, wrapper...)
		if out, err := u.try("demo up"); err == nil || !strings.Contains(out, want) || strings.Count(out, "\n") != 1 {
			t.Errorf("%v: %q, want one line with %q", err, out, want)
		}
		if _, err := os.Stat(u.state); err == nil {
			t.Error("the refused demo has left its directory")
		}
	}
}
