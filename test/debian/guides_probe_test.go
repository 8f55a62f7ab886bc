package debian

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/palisade/palisade/test/internal/command"
)

// step is a script that must succeed on a machine, sooner or later.
type step struct {
	on     *server
	script string
}

// probes returns the steps that show each attachment at work. Each call uses new addresses and texts, so that no earlier success counts.
func (s *site) probes(leader *server) map[string][]step {
	s.marks++
	office := s.office
	mark, attacker := fmt.Sprintf("mark%dx", s.marks), fmt.Sprint("192.0.2.", s.marks)
	curlSync := s.guide("reference/billing-api.md#The whole list", 1, "192.0.2.1", s.nodes[0].address, "billing.token", "cron.token")
	_, nodeSync, _ := strings.Cut(s.guide("reference/billing-api.md#The whole list", 0), "&&")
	all := map[string][]step{
		"billing":        {{office, "bill suspend; offline 1"}, {office, "bill unsuspend; online 1"}},
		"sync by curl":   {{office, "unpaid 2;" + curlSync + "offline 2"}, {office, "unpaid;" + curlSync + "online 2"}},
		"sync on a node": {{leader, "unpaid 3;" + nodeSync}, {office, "offline 3"}, {leader, "unpaid;" + nodeSync}, {office, "online 3"}},
		"fail2ban": {
			{office, "fail2ban-client set sshd banip " + attacker}, {leader, "banned " + attacker},
			{office, "fail2ban-client set sshd unbanip " + attacker}, {leader, "not_banned " + attacker},
		},
		"abuse mailbox": {{office, "report_abuse " + attacker}, {leader, "palisade report ls --result unclear -o json | grep -wF " + attacker}},
		"mail, webhook and database": {
			{leader, "announce " + mark}, {office, "grep -q " + mark + " /var/mail/root"}, {office, "grep -q " + mark + " webhooks"},
			{office, "mariadb -e 'SELECT * FROM palisade.blocks' | grep " + mark}, {leader, "palisade notify rules rm " + mark},
		},
		"nginx":         {{office, "api https://panel.example.com/v1/vms | grep vm1"}},
		"quota":         {{office, "offline 6"}},
		"configuration": {{leader, "palisade config diff fleet.toml; palisade policy ls | grep -w scans"}},
		"entry host":    {{leader, "host_is_ready"}},
		"feed":          {{leader, fmt.Sprint("reload_feed 203.0.113.", s.marks)}, {leader, fmt.Sprint("feed_has 203.0.113.", s.marks)}},
	}
	for _, n := range s.nodes {
		all["Prometheus"] = append(all["Prometheus"], step{office, "scraped " + n.address})
		all["customer page"] = append(all["customer page"], step{office, "customer_page " + n.address})
	}
	return all
}

// probe ends the test unless everything works. It returns the leader.
func (s *site) probe() *server {
	s.t.Helper()
	for _, n := range s.nodes {
		n.await("palisade status --wait")
	}
	leader := s.leader()
	leader.run("date +%s > probe.start")
	var running sync.WaitGroup
	for name, steps := range s.probes(leader) {
		running.Go(func() {
			for _, step := range steps {
				if err := step.on.retry(step.script); err != nil {
					s.t.Errorf("%s, while %s leads: %v", name, leader.name, err)
					return
				}
			}
		})
	}
	running.Wait()
	if exempt, closed := sendMail("vm4"), sendMail("vm5"); exempt != nil || closed == nil {
		s.t.Errorf("port 25 must be open only for vm4: %v", errors.Join(exempt, closed))
	}
	if s.t.Failed() {
		s.t.Fatal(leader.try("palisade status"))
	}
	return leader
}

func sendMail(vm string) error {
	_, err := command.Try("ip", "netns", "exec", "guides-"+vm, "timeout", "3", "bash", "-c", ": < /dev/tcp/198.18.0.25/25")
	return err
}

func (s *site) leader() *server {
	s.t.Helper()
	s.nodes[0].await("leader > leader.id")
	id := s.office.run("cat leader.id")
	i := slices.IndexFunc(s.nodes, func(n *server) bool { return n.name == id })
	if i < 0 {
		s.t.Fatalf("the leader is %q", id)
	}
	return s.nodes[i]
}

func (s *site) nodesBut(excluded ...*server) []*server {
	return slices.DeleteFunc(slices.Clone(s.nodes), func(n *server) bool { return slices.Contains(excluded, n) })
}

// elect makes one of three voters the leader. The third misses a write, so it can't win the election when the leader stops.
func (s *site) elect(next *server) {
	next.await("has_voters 3")
	leader := s.leader()
	if leader == next {
		return
	}
	third := s.nodesBut(leader, next)[0]
	third.run("systemctl stop palisade")
	next.await("palisade list patch scanners --note $RANDOM")
	leader.run("systemctl stop palisade")
	third.run("systemctl start palisade")
	next.await(`test "$(leader)" = ` + next.name)
	leader.run("systemctl start palisade")
}

// probeWithEachLeader probes the fleet as a job has left it, and then under each other voter. Fewer than three nodes have only one.
func (s *site) probeWithEachLeader() {
	s.t.Helper()
	s.office.run("touch job.done")
	first := s.probe()
	if len(s.nodes) >= 3 {
		for _, n := range s.nodesBut(first) {
			s.elect(n)
			s.probe()
		}
	}
	for _, n := range s.nodes {
		n.await("find /var/backups/palisade -name '*.age' -newer job.done | grep .")
	}
}
