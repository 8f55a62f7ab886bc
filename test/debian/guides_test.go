package debian

import (
	"testing"
	"time"

	"github.com/palisade/palisade/internal/testutil/testenv"
)

// TestReleaseNoGuideUndoesAnother attaches everything to one fleet, with the manual's own code blocks and Debian's programs, and probes
// all of it after each maintenance job. A job may repair only what the manual or the command has named beforehand, or status reports.
func TestReleaseNoGuideUndoesAnother(t *testing.T) {
	testenv.Take(t, testenv.Fleet)
	s := newSite(t)
	for _, job := range []struct {
		name string
		do   func()
	}{
		{"set up one node", s.setUp},
		{"install and renew a certificate", s.installCertificate},
		{"block the resolver", s.blockResolver},
		{"join a node that lacks a section", s.joinSecond},
		{"join a third node", s.joinThird},
		{"upgrade", s.upgrade},
		{"reboot", s.reboot},
		{"bypass, and turn a feature off", s.suspendNode},
		{"rotate a token", s.rotateToken},
		{"rotate the CA and the gossip key", func() { s.nodes[0].run(s.guide("reference/security.md#Replace the CA and the gossip key", 0)) }},
		{"replace all keys", s.replaceKeys},
		{"restore a backup", s.restore},
		{"change an address", s.changeAddress},
		{"retire a node", s.retire},
		{"lose the voter", s.loseVoter},
	} {
		t.Log(time.Now().Format(time.TimeOnly), job.name)
		job.do()
		s.probeWithEachLeader()
	}
}

const restartAgent = "palisade agent --check; systemctl restart palisade; palisade status --wait"

func (s *site) setUp() {
	s.startDatabase()
	node := s.newNode("kvm1", "10.0.0.1")
	s.nodes = []*server{node}
	node.attachDatabase()
	node.startVMs()
	node.run(s.guide("getting-started/install.md#Form a fleet", 0))
	s.attachClients()
	s.attachFeatures()
}

func (s *site) installCertificate() {
	const certbot = "guides/access.md#With certbot"
	node := s.nodes[0]
	node.run(s.guide(certbot, 0))
	node.configure(s.guide(certbot, 1))
	node.says(restartAgent, "clients that call palisade.example.com")
	node.await("serves_newest_certificate")
	node.run("chmod 600 /etc/palisade/api.key")
	node.await("has_problem tls_cert_unreadable")
	node.run("certbot renew --force-renewal --no-random-sleep-on-renew")
	node.await("serves_newest_certificate; ! has_problem tls_cert")
}

// blockResolver cuts off the server behind systemd-resolved: first by a list that needs an admin, then by a feed's, which repairs itself.
func (s *site) blockResolver() {
	node := s.nodes[0]
	node.run("echo 198.18.0.53 | palisade list put manual -; palisade block add manual --list --reason attack --wait")
	node.await("has_problem 'block b.*manual.*198.18.0.53, which is a resolver'")
	node.run("palisade list patch scanners --add 198.18.0.53 --wait; palisade block lift manual --list --reason attack")
	node.await("getent hosts lists.example.com; ! has_problem server_blocked")
}

// join returns the command with which a machine joins.
func (s *site) join(m *server) string {
	s.nodes[0].run("palisade join-token create > join.token")
	s.nodes = append(s.nodes, m)
	return "palisade join --token-file join.token"
}

func (s *site) joinSecond() {
	node := s.newNode("kvm2", "10.0.0.2")
	node.says(s.join(node), "[record]")
	s.nodes[0].await("palisade status | grep -F '[record]'")
	node.attachDatabase()
	node.run(restartAgent)
}

func (s *site) joinThird() {
	node := s.newNode("kvm3", "10.0.0.3")
	node.attachDatabase()
	node.run(s.join(node))
}

func (s *site) upgrade() {
	for _, n := range s.nodes {
		n.run(s.guide("upgrade.md#Upgrading", 0))
	}
}

func (s *site) reboot() {
	const place = "guides/nodes.md#Reboot a node"
	node := s.vmHost
	node.run(s.guide(place, 0, "node-3", node.name) + "systemctl stop palisade")
	node.powerOff()
	node.powerOn()
	node.startVMs()
	node.run(s.guide(place, 1, "node-3", node.name))
}

func (s *site) suspendNode() {
	s.vmHost.run("palisade node bypass")
	s.office.await("online 6")
	s.nodes[1].await("has_problem bypassed")
	s.vmHost.run("palisade node bypass --undo")
	s.vmHost.configure("[node]\ndisabled_features = [\"apps\"]")
	s.vmHost.run(restartAgent)
	s.nodes[1].await("has_problem feature_disabled")
	s.vmHost.run("sed -i /^disabled_features/d /etc/palisade/palisade.toml;" + restartAgent)
}

func (s *site) rotateToken() {
	node := s.nodes[0]
	node.run("palisade token rotate billing > new.token")
	s.office.run("bill unsuspend")
	node.says("palisade token rotate billing --finish --dry-run", "locks out", s.office.address)
	node.run("mv new.token billing.token; palisade token rotate billing --finish")
}

// replaceKeys is the second rotation of the CA. The clients still have their first file, and get the one that the first recipe has saved.
func (s *site) replaceKeys() {
	node := s.nodes[0]
	node.says("palisade keys rotate --dry-run",
		"token billing", "token cron", "token fail2ban", "token mailbox", "token prometheus", "reverse proxies")
	s.office.run("distribute_ca")
	node.says("palisade keys rotate --help", "signed URLs")
	node.run("palisade keys rotate --wait 5m; palisade account url acct-1 > customer.url")
}

func (s *site) restore() {
	node := s.nodes[0]
	node.run("(umask 077; openssl rand -hex 16 > /root/backup.pass)\n" + s.guide("guides/backups.md#Back up by hand", 0))
	for _, n := range s.nodesBut(node) {
		n.run("systemctl stop palisade")
	}
	node.run(s.guide("reference/recovery.md#Restore a backup", 0))
	for _, n := range s.nodesBut(node) {
		n.run("systemctl start palisade")
	}
	node.await(s.guide("reference/recovery.md#After a recovery or restore", 0))
}

func (s *site) changeAddress() {
	node := s.nodes[2]
	node.address = "10.0.0.9"
	node.run(`ip addr del 10.0.0.3/24 dev br0; ip addr add 10.0.0.9/24 dev br0; ip route replace 198.18.0.0/16 dev br0
		palisade join --address 10.0.0.9`)
	s.office.run("sed -i s/10.0.0.3/10.0.0.9/ /etc/prometheus/prometheus.yml; systemctl reload prometheus")
}

func (s *site) retire() {
	node := s.nodes[2]
	s.nodes = s.nodesBut(node)
	s.nodes[0].await(s.guide("guides/nodes.md#Retire a node", 0, "node-3", node.name))
	node.run("palisade uninstall --yes --force --backups delete")
	node.powerOff()
	s.nodes[0].await("has_voters 1")
}

func (s *site) loseVoter() {
	voter := s.leader()
	s.nodes = s.nodesBut(voter)
	survivor := s.nodes[0]
	fleet := survivor.run("palisade keys ca show -o json | jq -r .id")
	voter.powerOff()
	s.office.run(": > /var/mail/root")
	survivor.await("has_problem no_quorum")
	s.office.await("mail_text | grep 'palisade recover'")
	survivor.run(s.guide("reference/recovery.md#The quorum is lost", 0, "palisade recover", "palisade recover --yes-lose-quorum "+fleet))
	survivor.await("palisade node retire --force " + voter.name)
	survivor.await("palisade settle 3")
	if s.vmHost == voter {
		survivor.startVMs()
	}
}
