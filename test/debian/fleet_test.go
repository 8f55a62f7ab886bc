package debian

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/palisade/palisade/internal/testutil/testenv"
	"github.com/palisade/palisade/internal/testutil/wait"
	"github.com/palisade/palisade/test/internal/command"
	"github.com/palisade/palisade/test/internal/nspawn"
	"github.com/palisade/palisade/test/rig"
)

// bootThree starts the machines kvm1 to kvm3 in one network.
func bootThree(t *testing.T) (all []*machine) {
	t.Helper()
	const wire = "paldeb-switch"
	addNamespace := func(name string) {
		_, _ = command.Try("ip", "netns", "del", name)
		must(t, "ip", "netns", "add", name)
		t.Cleanup(func() { _, _ = command.Try("ip", "netns", "del", name) })
	}
	addNamespace(wire)
	must(t, "ip", "-n", wire, "link", "add", "sw", "up", "type", "bridge")
	for i := 1; i <= 3; i++ {
		name := fmt.Sprintf("kvm%d", i)
		ns := "paldeb-" + name
		addNamespace(ns)
		for _, line := range []string{
			fmt.Sprintf("ip -n %s link add m%d up master sw type veth peer name eth0 netns %s", wire, i, ns),
			fmt.Sprintf("ip -n %s addr add 10.99.3.%d/24 dev eth0", ns, i),
			fmt.Sprintf("ip -n %s link set eth0 up", ns),
		} {
			must(t, strings.Fields(line)...)
		}
		m := newDisk(t)
		m.write("/etc/hostname", name+"\n")
		m.Boot(t, nspawn.Options{Netns: ns})
		all = append(all, m)
	}
	return all
}

func packTwo(t *testing.T) (first, second string) {
	t.Helper()
	built, err := rig.Build(t.Context())
	t.Cleanup(func() { _ = os.RemoveAll(built.Dir) })
	if err != nil {
		t.Fatal(err)
	}
	return pack(t, t.TempDir(), built.Palisade, "1.0.0"), pack(t, t.TempDir(), built.Palisade, "1.0.1")
}

// TestSlowThreeMachinesBecomeAFleet does it by hand with two commands on each, removes it as the manual says, and does it again with
// Ansible. At the end, it uninstalls one node after the other.
func TestSlowThreeMachinesBecomeAFleet(t *testing.T) {
	testenv.Take(t, testenv.Fleet)
	machines := bootThree(t)
	first, second := packTwo(t)
	isFleet := func(want ...string) {
		t.Helper()
		wait.Succeeds(t, "gossip has seen all nodes", func() error {
			nodes := machines[0].must("palisade", "nodes")
			for _, id := range want {
				if !regexp.MustCompile(`(?m)^` + id + ` +\w+ +active +yes `).MatchString(nodes) {
					return fmt.Errorf("%s is not a healthy member:\n%s", id, nodes)
				}
			}
			return nil
		})
	}
	token := ""
	for i, m := range machines {
		must(t, "cp", first, filepath.Join(m.Root, "var/p.deb"))
		m.must("dpkg", "-i", "/var/p.deb")
		if i > 0 {
			t.Log(m.must("palisade", "join", token))
			continue
		}
		t.Log(m.must("palisade", "init"))
		token = strings.TrimSpace(m.must("palisade", "join-token", "create", "--uses", "40"))
	}
	isFleet("kvm1", "kvm2", "kvm3")
	machines[1].must("palisade", "join", token, "--if-missing")
	machines[1].must("palisade", "check")

	machines[2].remove(machines[0], "kvm3")
	machines[2].must("dpkg", "-i", "/var/p.deb")
	machines[2].must("palisade", "join", token)
	isFleet("kvm1", "kvm2", "kvm3-2")
	if out := machines[0].must("palisade", "node", "show", "kvm3-2"); !strings.HasPrefix(out, "kvm3-2  kvm3  ") {
		t.Errorf("the reinstalled machine does not have its old name:\n%s", out)
	}

	for _, m := range machines {
		m.must("dpkg", "-P", "palisade")
	}
	fleetFile := filepath.Join(t.TempDir(), "fleet.toml")
	variables := fmt.Sprintf(`{"palisade_config": %q, "palisade_config_env": {"URL": "smtp://ann:it's-$ecret@127.0.0.1"}}`, fleetFile)
	for _, run := range []struct {
		deb, flags     string
		sender, stored string // in the file, and in the fleet afterwards
		unchanged      int
	}{
		{deb: first, sender: "ann", stored: "ann"},
		{deb: first, sender: "ann", stored: "ann", unchanged: 3},
		{deb: first, flags: "--check --diff --tags config", sender: "bob", stored: "ann", unchanged: 2},
		{deb: second, sender: "bob", stored: "bob"},
	} {
		if err := os.WriteFile(fleetFile, []byte("[channels.mail]\nurl.env = 'URL'\nfrom = '"+run.sender+"@example.com'"), 0o600); err != nil {
			t.Fatal(err)
		}
		out := playbook(t, machines, run.deb, append(strings.Fields(run.flags), "-e", variables)...)
		if unchanged := strings.Count(out, " changed=0 "); unchanged != run.unchanged {
			t.Fatalf("%d machines were not changed:\n%s", unchanged, out)
		}
		isFleet("kvm1", "kvm2", "kvm3")
		if err := wants(machines[0].must("palisade", "config", "export"), run.stored+"@example.com"); err != nil {
			t.Error(err)
		}
		traces := out + machines[0].must("sh", "-c", "journalctl; cat /run/palisade-config.*/.variables || true")
		if strings.Contains(traces, "$ecret") {
			t.Errorf("Ansible has shown or left the password:\n%s", traces)
		}
	}
	if journal := machines[2].must("journalctl", "--grep", "Invoked with"); regexp.MustCompile(`stdin=\S{20}`).MatchString(journal) {
		t.Errorf("Ansible has logged the join token:\n%s", journal)
	}
	if version := machines[2].must("dpkg-query", "-W", "-f", "${Version}", "palisade"); version != "1.0.1" {
		t.Errorf("after the upgrade the version is %s", version)
	}

	const config = "/etc/palisade/palisade.toml"
	last := machines[2]
	valid := last.must("cat", config)
	last.must("systemctl", "stop", "palisade")
	last.write(config, "data_dir = '/srv'\nmistake = 1\n"+valid)
	if out, err := last.Try("palisade", "uninstall", "--yes"); err == nil {
		t.Fatalf("a member with an invalid config was removed:\n%s", out)
	}
	last.write(config, valid)
	last.must("systemctl", "start", "palisade")
	last.must("palisade", "status", "--wait")
	last.failOnStop()
	for i, warning := range []string{"Two nodes stay", "drain and retire kvm2", "LAST node"} {
		machines[i].must("palisade", "block", "add", fmt.Sprintf("203.0.113.%d", i+1), "--retry-for", "1m") // the rest has a quorum
		machines[i].uninstall(warning)
	}
}

// failOnStop adds a drop-in that leaves palisade.service in the state "failed" after a stop. Uninstalling must clear that state.
func (m *machine) failOnStop() {
	m.t.Helper()
	m.must("sh", "-ec", `mkdir /run/systemd/system/palisade.service.d
		printf '[Service]\nExecStopPost=/bin/false\n' > /run/systemd/system/palisade.service.d/fail.conf
		systemctl daemon-reload`)
}

// uninstall checks that the command says warning, and removes all of Palisade and nothing else.
func (m *machine) uninstall(warning string) {
	m.t.Helper()
	const hook = "/etc/libvirt/hooks/qemu.d/other"
	m.write(hook, "#!/bin/sh\n")
	m.must("nft", "add", "table", "inet", "firewall")
	m.must("palisade", "status", "--wait")
	out := m.must("sh", "-c", "palisade uninstall --yes 2>&1")
	m.t.Log(out)
	if err := wants(out, warning); err != nil {
		m.t.Error(err)
	}
	m.must("test", "-e", hook)
	left := m.must("sh", "-c", `nft list tables; ip -o link | grep -i palisade; pgrep -l palisade
		systemctl list-units --no-legend --state=active,failed 'palisade*'; find /etc /usr /var/lib -iname '*palisade*'`)
	if left != "table inet firewall\n" {
		m.t.Errorf("only the firewall's table must be left:\n%s", left)
	}
}

// remove retires the node, runs the commands of "By hand" in docs/guides/nodes.md, and checks that nothing is left in the kernel.
func (m *machine) remove(member *machine, id string) {
	m.t.Helper()
	page, err := os.ReadFile("../../docs/guides/nodes.md")
	if err != nil {
		m.t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "### By hand")
	script := regexp.MustCompile("(?s)```sh\n(.*?)```").FindStringSubmatch(section)[1]
	member.must("palisade", "node", "drain", id)
	member.must("palisade", "node", "retire", id)
	m.must("ip", "link", "add", "ps7", "type", "bridge") // as the link of a moved VM has it
	m.must("ip", "link", "set", "ps7", "alias", "Palisade: VM web")
	m.must("sh", "-ec", script)
	if left := m.must("sh", "-c", "nft list tables; ip -o link; ip rule"); regexp.MustCompile(`(?i)pal|4789`).MatchString(
		strings.ReplaceAll(left, "paldeb", "")) {
		m.t.Errorf("after the removal, the kernel has:\n%s", left)
	}
}

// playbook runs the playbook of deploy/ansible. A script enters the machines in the place of ssh.
func playbook(t *testing.T, machines []*machine, deb string, flags ...string) string {
	t.Helper()
	dir := t.TempDir()
	var inventory strings.Builder
	inventory.WriteString("[palisade]\n")
	for i, m := range machines {
		fmt.Fprintf(&inventory, "kvm%d ansible_host=%d ansible_user=root ansible_python_interpreter=/usr/bin/python3\n", i+1, m.PID)
	}
	const enter = `#!/bin/bash
exec nsenter -t "${@: -2:1}" -m -u -i -n -p -r -w -- env -i HOME=/root PATH=/usr/sbin:/usr/bin:/sbin:/bin sh -c "${@: -1}"
`
	for name, content := range map[string]string{"inventory": inventory.String(), "enter": enter} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	return must(t, append([]string{"env", "LC_ALL=C.UTF-8", "ANSIBLE_HOME=" + dir, "ANSIBLE_SSH_EXECUTABLE=" + filepath.Join(dir, "enter"),
		"ANSIBLE_SSH_TRANSFER_METHOD=piped", "ANSIBLE_PIPELINING=1", "ansible-playbook", "-i", filepath.Join(dir, "inventory"),
		"../../deploy/ansible/palisade.yml", "-e", "palisade_package=" + deb}, flags...)...)
}
