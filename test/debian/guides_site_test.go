package debian

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/internal/testutil/wait"
	"github.com/palisade/palisade/test/internal/command"
	"github.com/palisade/palisade/test/internal/debroot"
	"github.com/palisade/palisade/test/internal/nspawn"
)

const (
	siteSwitch   = "guides-switch"
	sitePackages = `systemd systemd-sysv systemd-resolved dbus iproute2 nftables procps iputils-ping python3 curl jq ca-certificates openssl
		nginx-light certbot pebble php-cli php-curl mariadb-server dnsmasq-base fail2ban prometheus postfix`
	siteVMs = 6 // vm1 has 198.18.1.1, and belongs to acct-1
)

// site is a hoster's machines on one switch, which has no way out. Scripts run in /shared, a folder that all machines have.
type site struct {
	t              *testing.T
	system, shared string
	office         *server   // runs everything that is attached to the fleet
	nodes          []*server // the running members
	vmHost         *server
	namespaces     int
	marks          int
}

type server struct {
	*nspawn.Machine
	site                 *site
	name, address, netns string
}

func newSite(t *testing.T) *site {
	s := &site{t: t, system: debroot.Get(t, "bookworm", strings.Fields(sitePackages)...), shared: t.TempDir()}
	first, second := packTwo(t)
	must(t, "cp", first, filepath.Join(s.shared, "first.deb"))
	must(t, "cp", second, s.shared)
	must(t, "cp", "testdata/guides.sh", "testdata/webhook.py", "../../deploy/billing/Palisade.php", s.shared)
	s.addNamespace(siteSwitch)
	s.ip("-n %s link add sw up type bridge", siteSwitch)
	s.office = s.newServer("office", "10.0.0.5")
	s.office.run("start_office")
	return s
}

func (s *site) ip(format string, args ...any) {
	s.t.Helper()
	must(s.t, strings.Fields("ip "+fmt.Sprintf(format, args...))...)
}

func (s *site) addNamespace(name string) {
	s.ip("netns add %s", name)
	s.t.Cleanup(func() { _, _ = command.Try("ip", "netns", "del", name) })
}

func (s *site) newNamespace() string {
	s.namespaces++
	name := fmt.Sprint("guides-", s.namespaces)
	s.addNamespace(name)
	return name
}

// newServer boots a machine that has the package, but is in no fleet.
func (s *site) newServer(name, address string) *server {
	m := &server{Machine: nspawn.New(s.t, s.system), site: s, name: name, address: address}
	m.Write(s.t, "/etc/hostname", name+"\n")
	m.Write(s.t, "/etc/hosts", fmt.Sprintf("127.0.0.1 localhost\n127.0.1.1 %s.example.com %[1]s\n", name))
	m.Write(s.t, "/etc/systemd/resolved.conf", "[Resolve]\nDNS=198.18.0.53\nFallbackDNS=\nLLMNR=no\nMulticastDNS=no\nCache=no\n")
	for _, unit := range []string{"nginx", "mariadb", "fail2ban", "prometheus", "postfix"} {
		must(s.t, "find", m.Root+"/etc/systemd/system", "-name", unit+".service", "-delete")
	}
	m.powerOn()
	m.run("ln -sf /run/systemd/resolve/stub-resolv.conf /etc/resolv.conf; dpkg -i first.deb")
	return m
}

// powerOn boots the machine with an empty kernel.
func (m *server) powerOn() {
	s := m.site
	m.netns = s.newNamespace()
	s.ip("-n %s link add %s up master sw type veth peer name eth0 netns %s", siteSwitch, m.name, m.netns)
	s.ip("-n %s link add br0 address 02:00:00:00:00:0%s up type bridge", m.netns, strings.TrimPrefix(m.address, "10.0.0."))
	s.ip("-n %s link set eth0 up master br0", m.netns)
	s.ip("-n %s addr add %s/24 dev br0", m.netns, m.address)
	s.ip("-n %s route add 198.18.0.0/16 dev br0", m.netns)
	m.Boot(s.t, nspawn.Options{Netns: m.netns, Binds: map[string]string{"/shared": s.shared}, Nesting: true})
}

func (m *server) powerOff() {
	m.site.ip("-n %s link del %s", siteSwitch, m.name)
	m.PowerOff(m.site.t)
}

// startVMs starts the VMs on this node. Their last host must have been switched off since.
func (m *server) startVMs() {
	s := m.site
	s.vmHost = m
	for i := 1; i <= siteVMs; i++ {
		ns := fmt.Sprint("guides-vm", i)
		_, _ = command.Try("ip", "netns", "del", ns)
		s.addNamespace(ns)
		s.ip("-n %s link add eth0 address 52:54:00:00:00:0%d up type veth peer name tap%[2]d netns %s", ns, i, m.netns)
		s.ip("-n %s link set tap%d up master br0", m.netns, i)
		s.ip("-n %s addr add 198.18.1.%d/16 dev eth0", ns, i)
		s.ip("-n %s route add 10.0.0.0/24 dev eth0", ns)
		m.run(fmt.Sprint("list_vm ", i))
	}
}

// try runs a script that may use the functions of testdata/guides.sh. It returns both of its outputs.
func (m *server) try(script string) (string, error) {
	out, err := m.Try("timeout", "10m", "bash", "-ec", "exec 2>&1; cd /shared; . ./guides.sh\n"+script)
	return strings.TrimSpace(out), err
}

func (m *server) run(script string) string {
	m.site.t.Helper()
	out, err := m.try(script)
	if err != nil {
		m.site.t.Fatalf("on %s: %v", m.name, err)
	}
	return out
}

// retry repeats a script until it succeeds, or returns its last error. Backups and alarms take minutes.
func (m *server) retry(script string) (err error) {
	wait.Poll{Pause: time.Second, Limit: 5 * time.Minute}.Reached(func() bool {
		_, err = m.try(script)
		return err == nil
	})
	return err
}

func (m *server) await(script string) {
	m.site.t.Helper()
	if err := m.retry(script); err != nil {
		status, _ := m.site.nodes[0].try("palisade status")
		m.site.t.Fatalf("on %s: %v\n%s", m.name, err, status)
	}
}

// says runs a script, whose output must have all parts.
func (m *server) says(script string, parts ...string) {
	m.site.t.Helper()
	out := m.run(script)
	for _, part := range parts {
		if err := wants(out, part); err != nil {
			m.site.t.Errorf("%s: %v", script, err)
		}
	}
}

func (m *server) appendTo(path, content string) {
	m.run("cat >> " + path + " <<'END'\n" + content + "\nEND")
}

// configure adds the keys of a TOML table to the node's config.
func (m *server) configure(table string) {
	const path = "/etc/palisade/palisade.toml"
	table = strings.TrimSpace(table)
	header, _, _ := strings.Cut(table, "\n")
	before, after, _ := strings.Cut(m.run("cat "+path)+"\n", "\n"+header+"\n")
	m.Write(m.site.t, path, before+"\n"+table+"\n"+after)
}

var codeBlock = regexp.MustCompile("(?s)```[a-z]*\n(.*?)```")

// guide returns a code block of the manual. place is "PAGE#HEADING", and n counts the blocks after that heading from 0. replacements are
// pairs of a text in the manual and this site's text for it.
func (s *site) guide(place string, n int, replacements ...string) string {
	s.t.Helper()
	page, heading, _ := strings.Cut(place, "#")
	text, err := os.ReadFile("../../docs/" + page)
	_, section, _ := strings.Cut(string(text), "# "+heading+"\n")
	blocks := codeBlock.FindAllStringSubmatch(section, n+1)
	if len(blocks) <= n {
		s.t.Fatalf("%s has no block %d: %v", place, n, err)
	}
	return strings.NewReplacer(replacements...).Replace(blocks[n][1])
}
