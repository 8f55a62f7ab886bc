package networks

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/palisade/palisade/internal/testutil/testenv"
)

// privateUFW gives a node its own copy of ufw's default files, and turns ufw on. The test reaches the API through br0.
const privateUFW = `mount -t tmpfs -o mode=0755 none /etc/ufw
cp /usr/share/ufw/ufw.conf /usr/share/ufw/iptables/*.rules /etc/ufw
mkdir /etc/ufw/applications.d
touch /etc/ufw/sysctl.conf
ufw logging off
ufw allow in on br0
ufw allow 8079/tcp
ufw --force enable`

// TestSlowThePageBesideUFW follows the advice of "check" and page_failing on a node with the real ufw.
func TestSlowThePageBesideUFW(t *testing.T) {
	t.Parallel()
	testenv.NeedPrograms(t, "ufw")
	s := newPageSite(t)
	n, _ := s.Node("node-1")
	sh := func(script string, args ...string) string {
		t.Helper()
		out, err := s.Exec(t.Context(), n.Name, append([]string{"sh", "-ec", script, "sh"}, args...)...)
		if err != nil {
			t.Fatal(err)
		}
		return string(out)
	}
	check := func() string {
		return sh(`"$1" --socket "$2" check --config "$3" -o json`, s.Binary(n.Name), n.Socket, filepath.Join(n.Dir, "agent.toml"))
	}
	sh(privateUFW)
	visitor := s.visitors["routed"]
	eventually(t, "an open port is enough for IPv6", func() error { return visit(visitor, suspended[1]) })

	pattern := regexp.MustCompile(`put '(.+?)' above '(.+?)' in (\S+) and run '(.+?)'`)
	var advice []string
	eventually(t, "page_failing names a rule", func() error {
		if visit(visitor, suspended[0]) == nil {
			t.Fatal("an open port is enough for IPv4 too, so the advice is outdated")
		}
		problems := s.problems(t, n.Name)
		advice = pattern.FindStringSubmatch(problems)
		return errorIf(advice == nil, problems)
	})
	if out := check(); !strings.Contains(out, advice[0]) {
		t.Errorf("check does not name the rule: %s", out)
	}

	sh(`sed -i "s/^$2\$/$1\n&/" "$3"; $4`, advice[1:]...)
	s.everybodyGetsThePage(t, "with the rule")
	s.awaitProblem(t, n.Name, "page_failing", false)
	if out := check(); pattern.MatchString(out) {
		t.Errorf("check still asks for the rule: %s", out)
	}
}
