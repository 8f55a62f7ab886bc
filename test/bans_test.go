package test

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/testutil/probe"
	"github.com/palisade/palisade/internal/testutil/testenv"
	"github.com/palisade/palisade/test/rig"
)

const (
	banned4, banned6 = "198.51.100.7", "2001:db8:bad::7"
	neverBanned      = "198.51.100.200"
)

// banBed is a fleet with traffic from public addresses, and a host with Debian's package of a tool that bans them.
type banBed struct {
	*lab

	t     *testing.T
	enter []string // runs a script on the host
	env   []string
	flows *rig.Flows
	from  map[string][]*probe.Flow // by source address, to a guest on each node
}

func newBanBed(t *testing.T, tool string) *banBed {
	t.Helper()
	testenv.NeedRoot(t)
	testenv.NeedPrograms(t, "apt-get", "curl", "python3")
	l := newLab(t, fleet.Options{Nodes: 2, GuestsPerNode: 1})
	b := &banBed{lab: l, t: t, flows: l.Flows(t), from: map[string][]*probe.Flow{}}
	b.flows.UsePort(161) // a service's port: a list that stops only new connections lets UDP to high ports pass
	built, err := shared.Binaries()
	if err != nil {
		t.Fatal(err)
	}
	release := strings.ReplaceAll(strings.TrimSpace(read(t, "/etc/debian_version")), "/", "-")
	unpacked, err := filepath.Abs("../.cache/" + tool + "-" + release)
	if err != nil {
		t.Fatal(err)
	}
	b.must(testenv.Online("testdata/unpack-package.sh", tool, unpacked)...)
	b.enter = []string{"unshare", "--mount", "testdata/with-package.sh", tool, unpacked, t.TempDir()}
	bin := t.TempDir()
	b.must("ln", "-sr", built.Palisade, bin+"/palisade")
	b.env = []string{"PATH=" + bin + ":" + os.Getenv("PATH"), "PALISADE_SOCKET=" + l.Nodes()[0].Socket}
	for _, address := range []string{banned4, banned6, neverBanned} {
		b.sendFrom(address)
	}
	return b
}

func (b *banBed) sendFrom(address string) {
	source := netip.MustParseAddr(address)
	end := func(where string) probe.End {
		v4, v6 := b.Ends(b.t, where)
		if source.Is6() {
			return v6
		}
		return v4
	}
	outside := end(fleet.Outside)
	b.must("ip", "-n", outside.Netns, "address", "add", address, "dev", "lo", "nodad")
	for _, guest := range []string{"guest1", "guest2"} {
		b.must("ip", "-n", end(guest).Netns, "route", "add", address, "via", outside.Addr.String())
		b.from[address] = append(b.from[address], b.flows.One(fleet.Outside, guest, probe.End{Netns: outside.Netns, Addr: source}, end(guest)))
	}
	b.flows.Passing(b.from[address])
}

func (b *banBed) try(argv ...string) error {
	cmd := exec.CommandContext(context.WithoutCancel(b.t.Context()), argv[0], argv[1:]...) // cleanups use it, too
	cmd.Env = append(os.Environ(), b.env...)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", argv[len(argv)-1], err, out)
	}
	return nil
}

func (b *banBed) must(argv ...string) {
	b.t.Helper()
	if err := b.try(argv...); err != nil {
		b.t.Fatal(err)
	}
}

func (b *banBed) onHost(script string) []string { return append(slices.Clone(b.enter), script) }

func (b *banBed) run(script string) {
	b.t.Helper()
	b.must(b.onHost(script)...)
}

func (b *banBed) await(script string) {
	b.t.Helper()
	b.Eventually(b.t, script, func() error { return b.try(b.onHost(script)...) })
}

// stopAtEnd ends the tool with a script when the test ends, and shows its log after a failure.
func (b *banBed) stopAtEnd(script string) {
	b.t.Cleanup(func() {
		if b.t.Failed() {
			b.t.Log(b.try(b.onHost("tail -n 40 /var/log/*.log; false")...))
		}
		b.run(script)
	})
}

// recipe returns the commands of a section of the manual. replacements are pairs of an example address and the real one.
func (b *banBed) recipe(section string, replacements ...string) string {
	_, text, _ := strings.Cut(read(b.t, "../docs/guides/lists.md"), "\n## "+section+"\n")
	text, _, _ = strings.Cut(text, "\n## ")
	var commands strings.Builder
	for _, block := range shellBlock.FindAllStringSubmatch(text, -1) {
		commands.WriteString(block[1])
	}
	return strings.NewReplacer(replacements...).Replace(commands.String())
}

// expect waits until so many blocks are active and in force, and returns them. It checks that exactly the given sources are dropped.
func (b *banBed) expect(count int, dropped ...string) (active []client.Block) {
	b.t.Helper()
	api := b.Clients["node-1"]
	b.Eventually(b.t, fmt.Sprint(count, " blocks are in force"), func() error {
		active = nil
		for block, err := range api.Blocks(b.t.Context(), client.BlockFilter{State: "active"}) {
			if err != nil {
				return err
			}
			active = append(active, block)
		}
		if len(active) != count {
			return fmt.Errorf("active are %+v", active)
		}
		for _, block := range active {
			got, err := api.Block(b.t.Context(), block.ID)
			if err != nil {
				return err
			}
			if len(got.Receipts) != len(b.Clients) {
				return fmt.Errorf("%s has the receipts %v", block.ID, got.Receipts)
			}
		}
		return nil
	})
	for source, flows := range b.from {
		if slices.Contains(dropped, source) {
			silent(b.flows, flows)
		} else {
			b.flows.Passing(flows)
		}
	}
	return active
}

func TestSlowFail2banBansOnAllNodes(t *testing.T) {
	t.Parallel()
	b := newBanBed(t, "fail2ban")
	b.run(`touch /var/log/auth.log
		printf '[sshd]\nbackend = polling\nlogpath = /var/log/auth.log\nignoreself = false\nbantime = 1h\n' > /etc/fail2ban/jail.local
		fail2ban-client start`)
	b.stopAtEnd("fail2ban-client stop")
	const nodeThatIsDown = "https://127.0.0.1:1"
	b.run(b.recipe("fail2ban", "https://10.0.0.1:8440", nodeThatIsDown, "https://10.0.0.2:8440", b.Nodes()[1].API))
	b.AwaitApplied(t)

	t.Log("failed logins from outside and from a VM")
	guest, _ := b.Ends(t, "guest1")
	b.run(fmt.Sprintf(`pid=100; for from in %s %s %s; do for _ in 1 2 3 4 5; do
			echo "$(date -Iseconds) panel sshd[$((++pid))]: Failed password for root from $from port 40000 ssh2"
		done; done >> /var/log/auth.log`, guest.Addr, banned4, banned6))
	for _, block := range b.expect(2, banned4, banned6) {
		if length := block.EndsAt.Sub(block.CreatedAt); length != time.Hour || !strings.HasPrefix(block.Note, "ban: sshd@") {
			t.Errorf("the ban lasts %s, and has the note %q", length, block.Note)
		}
	}
	b.await("grep 'has an address of a VM' /var/log/fail2ban.log")

	t.Log("an unban leaves an operator's block")
	byOperator, _ := b.Block(t, "node-1", client.Target{Prefix: banned4})
	b.run("fail2ban-client unban --all")
	b.expect(1, banned4)
	b.Lift(t, "node-1", byOperator.ID)
	b.expect(0)

	t.Log("a ban without an end is lifted when a VM gets the address")
	b.run("fail2ban-client set sshd bantime -1; fail2ban-client set sshd banip " + banned4 + " " + banned6)
	if end := b.expect(2, banned4, banned6)[0].EndsAt; !end.IsZero() {
		t.Errorf("the ban ends at %s", end)
	}
	b.run("palisade vm set guest2 --address " + banned4)
	b.expect(1, banned6)
	b.flows.Lossless(b.from[neverBanned])
}

//test:long its fleet runs too long for CI
func TestSlowCrowdSecBansOnAllNodes(t *testing.T) {
	t.Parallel()
	b := newBanBed(t, "crowdsec")
	outside, _ := b.Ends(t, fleet.Outside)
	b.enter = append([]string{"ip", "netns", "exec", outside.Netns}, b.enter...)
	listen := outside.Addr.String() + ":8080"
	// Without online_client, CrowdSec does not call its makers' servers. The namespace has no route to them either.
	b.run(`sed -i '/online_client:/,+1d; s/127.0.0.1:8080/` + listen + `/' /etc/crowdsec/config.yaml
		mkdir /var/lib/crowdsec/{data,hub}; echo {} > /var/lib/crowdsec/hub/.index.json; touch /etc/crowdsec/local_api_credentials.yaml
		cscli machines add test --auto
		crowdsec -no-cs > /var/log/output.log 2>&1 & echo $! > pid`)
	b.stopAtEnd(`kill -KILL "$(cat pid)"`)
	b.await("cscli decisions list")
	recipe := b.recipe("CrowdSec", "10.0.0.5:8080", listen)
	b.run(recipe)

	// A feed with a changed interval is loaded at once, which saves waiting a minute at each step.
	_, source, _ := strings.Cut(recipe, "palisade list source")
	source, _, _ = strings.Cut(source, "--interval")
	minutes := 1
	load := func(entries ...string) {
		t.Helper()
		minutes++
		b.run(fmt.Sprintf("palisade list source %s --interval %dm", source, minutes))
		b.await(fmt.Sprintf(`diff <(palisade list show crowdsec --entries | xargs) - <<< %q`, strings.Join(entries, " ")))
		b.AwaitApplied(t)
	}
	guest, _ := b.Ends(t, "guest1")
	const network = "198.51.100.0/28"
	b.run(fmt.Sprintf(`cscli decisions add --range %s; cscli decisions add --ip %s; cscli decisions add --ip %s
		cscli decisions add --ip %[4]s --type captcha; cscli decisions add --scope username --value %[4]s`,
		network, banned6, guest.Addr, neverBanned))
	load(network, banned6)
	b.expect(1, banned4, banned6)

	t.Log("the key is neither shown nor stored in clear")
	b.run(fmt.Sprintf(`palisade list show crowdsec > shown; palisade -o json list ls >> shown; palisade audit export >> shown
		grep 'X-Api-Key: xxxxx' shown
		[ -z "$(grep -rlFs -e "$(cut -d' ' -f2 crowdsec.header)" shown %q/node-*)" ]`, filepath.Dir(filepath.Dir(b.Nodes()[0].Socket))))

	t.Log("a wrong key lifts nothing")
	b.run("cp -p crowdsec.header right; echo 'X-Api-Key: wrong' > crowdsec.header; cscli decisions delete --ip " + banned6)
	load(network, banned6)
	b.await("palisade list show crowdsec | grep '403 Forbidden'")
	b.expect(1, banned4, banned6)

	t.Log("unbans, down to an empty list")
	b.run("mv right crowdsec.header")
	load(network)
	b.expect(1, banned4)
	b.run("cscli decisions delete --all")
	load()
	b.expect(1)
	b.flows.Lossless(b.from[neverBanned])
}
