package test

import (
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/test/rig"
)

// replaced is the time after which a dead voter is replaced: the shortest allowed one.
const replaced = fsm.MinReplaceVoterAfter

// crew is a fleet of five nodes, three of which vote, with the present role of each. Its stages run one after the other.
type crew struct {
	*lab
	voters, nonVoters []string
}

// TestSlowVotersAndNonVoters: three of five nodes vote. The others receive the log as a stream, accept writes, give receipts, and enforce
// from their own disk without a network. One of them replaces a dead voter.
//
//test:long its fleet runs too long for CI
func TestSlowVotersAndNonVoters(t *testing.T) {
	t.Parallel()
	c := &crew{lab: newLab(t, fleet.Options{Nodes: 5, GuestsPerNode: 1, Unmanaged: true, LogLevel: "debug"})}
	c.Eventually(t, "three vote and two don't", func() (err error) {
		if c.voters, c.nonVoters, err = c.roles(t, "node-1"); err == nil && (len(c.voters) != 3 || len(c.nonVoters) != 2) {
			err = fmt.Errorf("%v vote, %v don't", c.voters, c.nonVoters)
		}
		return err
	})
	for _, stage := range []struct {
		name string
		do   func(*testing.T)
	}{
		{"writes through a non-voter reach five kernels", c.writesThroughANonVoter},
		{"a non-voter starts without a network", c.nonVoterAlone},
		{"the source of a non-voter dies", c.sourceDies},
		{"a dead voter is replaced", c.voterDies},
		{"the leader is drained and retired", c.leaderRetires},
	} {
		if !t.Run(stage.name, stage.do) {
			return // the later stages would only fail for the same reason
		}
	}
}

// roles returns the ids of the voters and of the non-voters, as a node sees them.
func (l *lab) roles(t *testing.T, asked string) (voters, nonVoters []string, err error) {
	t.Helper()
	for n, err := range l.Clients[asked].Nodes(t.Context()) {
		if err != nil {
			return nil, nil, err
		}
		if n.Voter {
			voters = append(voters, n.ID)
		} else {
			nonVoters = append(nonVoters, n.ID)
		}
	}
	return voters, nonVoters, nil
}

// but returns all running nodes except some.
func (l *lab) but(none ...string) (out []string) {
	for _, n := range l.Nodes() {
		if n.Agent.Alive() && !slices.Contains(none, n.Name) {
			out = append(out, n.Name)
		}
	}
	return out
}

// guestOn returns the first guest of a node.
func (l *lab) guestOn(t *testing.T, node string) string {
	t.Helper()
	for _, g := range l.Guests() {
		if g.Node == node {
			return g.Name
		}
	}
	t.Fatalf("no guest is on %s", node)
	return ""
}

func (c *crew) leader(t *testing.T, asked string) (leader string) {
	t.Helper()
	c.Eventually(t, "there is a leader", func() error {
		s, err := c.Clients[asked].Status(t.Context())
		if leader = s.Leader; err == nil && leader == "" {
			err = errors.New("none is known")
		}
		return err
	})
	return leader
}

var sourceLine = regexp.MustCompile(`msg="?following(?: a better source)?"? .*\bsource=(\S+)`)

// source returns the node from which a non-voter receives the log.
func (c *crew) source(t *testing.T, node string) string {
	t.Helper()
	all := sourceLine.FindAllStringSubmatch(c.log(t, node), -1)
	if len(all) == 0 {
		t.Fatalf("%s never said whom it follows", node)
	}
	return all[len(all)-1][1]
}

// writesThroughANonVoter: each write waits for all kernels, and every node gives its receipt.
func (c *crew) writesThroughANonVoter(t *testing.T) {
	took := map[bool][]time.Duration{} // by whether the node votes
	for i := range 20 {
		begin := time.Now()
		b, _ := c.Block(t, c.nonVoters[i%2], client.Target{Prefix: fmt.Sprintf("203.0.113.%d", i+1)})
		var from []string
		for _, r := range b.Receipts {
			from = append(from, r.Node)
			votes := slices.Contains(c.voters, r.Node)
			took[votes] = append(took[votes], r.At.Sub(begin)) // all nodes have the same clock
		}
		slices.Sort(from)
		if want := []string{"node-1", "node-2", "node-3", "node-4", "node-5"}; !slices.Equal(from, want) || len(b.Unconfirmed) > 0 {
			t.Fatalf("receipts of %v, not of %v: %+v", from, b.Unconfirmed, b)
		}
	}
	for _, n := range c.Nodes() {
		if rules := c.Ruleset(t, n.Name); !strings.Contains(rules, "203.0.113.20") {
			t.Errorf("%s gave a receipt for a block that is not in its kernel", n.Name)
		}
	}
	for _, of := range took {
		slices.Sort(of)
	}
	median := func(of []time.Duration) time.Duration { return of[len(of)/2].Round(100 * time.Microsecond) }
	t.Logf("from a request through a non-voter to a kernel, median of %d: %s in those of voters, %s in those of non-voters",
		len(took[true])/3, median(took[true]), median(took[false]))
	if median(took[false]) > 20*median(took[true]) {
		t.Error("non-voters get entries by looking for them now and then, not as a stream")
	}
	pass := t.TempDir() + "/pass"
	if err := os.WriteFile(pass, []byte("correct horse battery staple\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	// A command that only a voter can execute is refused, with the names of the voters.
	out := c.on(t, c.nonVoters[0], "", 3, "backup", "--out", t.TempDir()+"/fleet.age", "--passphrase-file", pass)
	for _, want := range append([]string{"does not vote", "no key to the fleet's secrets", "make the backup on one of"}, c.voters...) {
		if !strings.Contains(out, want) {
			t.Errorf("a backup on a non-voter does not say %q:\n%s", want, out)
		}
	}
}

// nonVoterAlone: a non-voter that reboots while it is cut off has an empty kernel, and all that it needs on its disk. It reports its state
// correctly, and starts the agreed blocks. When it is connected again, a copy of its disk is refused.
func (c *crew) nonVoterAlone(t *testing.T) {
	alone := c.nonVoters[1]
	guest := c.guestOn(t, alone)
	starts := time.Now().Add(30 * time.Second) // the node's own clock starts the block, after steps that take some seconds
	delayed, err := c.Clients[alone].AddBlock(t.Context(),
		client.BlockRequest{Target: client.Target{VM: guest}, Reason: "abuse", StartsAt: starts},
		rig.InForce())
	if err != nil {
		t.Fatal(err)
	}
	earlier, err := c.Clients[alone].Status(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if err := c.CutNode(t.Context(), alone); err != nil {
		t.Fatal(err)
	}
	before := c.Rulesets(t)
	c.kill(t, alone)
	c.unchanged(t, map[string]string{alone: before[alone]}, true)
	second := c.copyOf(t, alone)
	for _, table := range []string{"bridge", "inet"} {
		if out, err := c.Exec(t.Context(), alone, "nft", "delete", "table", table, "palisade"); err != nil {
			t.Fatal(err, string(out))
		}
	}
	if err := c.StartAgent(t.Context(), alone); err != nil {
		t.Fatal(err)
	}
	c.Eventually(t, alone+" enforces without a network", func() error {
		rules := c.Ruleset(t, alone)
		for i := range 20 {
			if element := fmt.Sprintf("203.0.113.%d", i+1); !regexp.MustCompile(regexp.QuoteMeta(element) + `\b`).MatchString(rules) {
				return fmt.Errorf("its kernel lacks %s", element)
			}
		}
		return nil
	})
	f := c.Flows(t)
	victims := f.UDP(guest, fleet.Outside)
	f.Passing(victims)

	// The node answers reads with the age of its state, and refuses writes.
	s, err := c.Clients[alone].Status(t.Context())
	if err != nil || s.Quorum || s.CaughtUp || s.Leader != "" || s.AgeMS <= 0 || s.Index < earlier.Index {
		t.Errorf("without a network it says %+v, %v; it was at index %d", s, err, earlier.Index)
	}
	if got := c.raw(t, alone, "GET", "/v1/blocks/"+delayed.Block.ID, ""); got.status != http.StatusOK ||
		strings.HasPrefix(got.header.Get("Palisade-Age-Ms"), "-") {
		t.Errorf("a read: %d, %v", got.status, got.header)
	}
	got := c.raw(t, alone, "POST", "/v1/blocks", `{"target":{"prefix":"203.0.113.99"},"reason":"abuse"}`)
	if p := got.problem(t); got.status != http.StatusServiceUnavailable || p.Code != wire.CodeNoQuorum {
		t.Errorf("a write: %d, %+v", got.status, p)
	}
	if b := c.state(t, alone, delayed.Block.ID); b.State != "pending" || !time.Now().Before(starts) {
		t.Fatalf("%s before its start, the block must be pending (if that is negative, the test was too slow): %+v", time.Until(starts), b)
	}
	passed := time.Now()
	c.Eventually(t, "the delayed block starts", func() error {
		if !strings.Contains(c.Ruleset(t, alone), `"`+guestTap(c.lab, guest)+`"`) {
			return fmt.Errorf("it is not in the kernel %s after its time", time.Since(starts))
		}
		return nil
	})
	started := time.Now()
	f.Silent(victims, started)
	if n := arrived(t, victims, passed, starts); n == 0 {
		t.Error("nothing passed before the start of the delayed block")
	}

	// Connected again, it continues with the next entry of the log.
	mark := len(c.log(t, alone))
	if err := c.HealNode(t.Context(), alone); err != nil {
		t.Fatal(err)
	}
	if err := c.AwaitReady(t.Context()); err != nil {
		t.Fatal(err)
	}
	c.AwaitGossip(t)
	b := c.await(t, alone, delayed.Block.ID, "active")
	if b.StartedAt.Before(starts) {
		t.Errorf("the fleet started it %v early", starts.Sub(b.StartedAt))
	}
	lines := c.log(t, alone)[mark:]
	if strings.Contains(lines, "receiving a snapshot") || !sourceLine.MatchString(lines) {
		t.Errorf("it did not go on with the next entry:\n%s", lines)
	}
	c.refusedCopy(t, alone, second)
	f.Silent(victims, started)
	c.Lift(t, alone, delayed.Block.ID)
	f.Passing(victims)
}

// secondLife is a copy of a node's disk on another machine.
type secondLife struct{ dir, config, socket string }

// copyOf copies the data of a node whose agent does not run. It writes a config with which a second agent can run beside the first.
func (c *crew) copyOf(t *testing.T, node string) secondLife {
	t.Helper()
	dir := t.TempDir()
	if err := os.CopyFS(dir+"/data", os.DirFS(c.Dir()+"/"+node+"/data")); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(c.config(node))
	if err != nil {
		t.Fatal(err)
	}
	n, err := c.Node(node)
	if err != nil {
		t.Fatal(err)
	}
	s := secondLife{dir: dir, config: dir + "/agent.toml", socket: c.Dir() + "/copy.sock"}
	moved := strings.NewReplacer(c.Dir()+"/"+node+"/data", dir+"/data", n.Socket, s.socket, n.Addresses[0], c.UnmanagedAddresses()[0].String())
	if err := os.WriteFile(s.config, []byte(moved.Replace(string(text))), 0o600); err != nil {
		t.Fatal(err)
	}
	return s
}

// refusedCopy starts an agent on a copy of a running node. The other nodes must refuse it, and its log must say so. The original continues.
func (c *crew) refusedCopy(t *testing.T, node string, s secondLife) {
	t.Helper()
	cmd, err := c.Command(t.Context(), fleet.Unmanaged, "unshare", "-m", "sh", "-c", `mount -t tmpfs none /run && exec "$@"`, "sh",
		c.Binary(node), "agent", "--config", s.config)
	if err != nil {
		t.Fatal(err)
	}
	var output strings.Builder
	cmd.Stdout, cmd.Stderr = &output, &output
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	status := func() string {
		ask, err := c.Command(t.Context(), fleet.Unmanaged, c.Binary(node), "--socket", s.socket, "--retry-for", "0s", "status")
		if err != nil {
			t.Fatal(err)
		}
		out, _ := ask.CombinedOutput() // the output counts, not the exit code
		return string(out)
	}
	c.Eventually(t, "the copy is refused and says so", func() error {
		if out := status(); !strings.Contains(out, "copy of node "+node) || !strings.Contains(out, "join under a new id") {
			return fmt.Errorf("it says %q", out)
		}
		return nil
	})
	if err := errors.Join(cmd.Process.Signal(syscall.SIGTERM), cmd.Wait()); err != nil {
		t.Errorf("the copy's agent: %v\n%s", err, output.String())
	}
}

// sourceDies: the upstream of a non-voter dies. The flows of a blocked guest are not affected, and the next block arrives from another
// node.
func (c *crew) sourceDies(t *testing.T) {
	nonVoter, other := c.nonVoters[0], c.voters[0]
	guest := c.guestOn(t, nonVoter)
	f := c.Flows(t)
	victims := append(f.UDP(guest, fleet.Outside), f.UDP(guest, c.guestOn(t, other))...)
	unblocked := f.UDP(c.guestOn(t, other), fleet.Outside)
	f.Passing(slices.Concat(victims, unblocked))
	b, since := c.Block(t, other, client.Target{VM: guest})
	dead := c.source(t, nonVoter)
	asked := c.but(dead, nonVoter)[0]
	c.kill(t, dead)
	killed := time.Now()
	next, _ := c.Block(t, asked, client.Target{Prefix: "198.51.100.1"})
	at := slices.IndexFunc(next.Receipts, func(r wire.Receipt) bool { return r.Node == nonVoter })
	if at < 0 {
		t.Fatalf("%s gave no receipt: %+v", nonVoter, next.Receipts)
	}
	t.Logf("%s had the next block %s after its source %s was killed", nonVoter, next.Receipts[at].At.Sub(killed).Round(time.Millisecond), dead)
	f.Silent(victims, since)
	c.start(t, dead)
	f.Silent(victims, since)
	c.Lift(t, asked, b.ID)
	f.Passing(victims)
	f.Lossless(unblocked)
}

// voterDies: another node replaces a dead voter after the time in the settings. Writes that are acknowledged after that are
// not lost when another of the original voters dies, too.
func (c *crew) voterDies(t *testing.T) {
	asked := c.nonVoters[0]
	s, err := c.Clients[asked].Settings(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	s.ReplaceVoterAfter = replaced.String()
	if _, err := c.Clients[asked].PutSettings(t.Context(), s.SettingsRequest, client.Write{}); err != nil {
		t.Fatal(err)
	}
	dead := c.leader(t, asked)
	c.kill(t, dead)
	begin := time.Now()
	var now []string
	c.Eventually(t, "another votes in the place of "+dead, func() (err error) {
		if now, _, err = c.roles(t, asked); err == nil && (len(now) != 3 || slices.Contains(now, dead)) {
			err = fmt.Errorf("%v vote", now)
		}
		return err
	})
	if took := time.Since(begin); took < replaced {
		t.Errorf("a dead voter was replaced after only %s, earlier than the settings allow", took)
	}
	promoted := slices.DeleteFunc(slices.Clone(now), func(id string) bool { return slices.Contains(c.voters, id) })
	if len(promoted) != 1 {
		t.Fatalf("%v vote, before it was %v", now, c.voters)
	}
	if out := c.on(t, asked, "", 0, "node", "ls"); !regexp.MustCompile(promoted[0]+`\s.*\b(voter|leader)\b`).MatchString(out) ||
		!regexp.MustCompile(dead+`\s.*\bfollower\b`).MatchString(out) {
		t.Errorf("node ls does not show %s as a voter and the dead %s as a non-voter:\n%s", promoted[0], dead, out)
	}
	if out := c.on(t, asked, "", 0, "status"); !regexp.MustCompile(dead + `\s+node_silent`).MatchString(out) {
		t.Errorf("status does not say that %s is gone:\n%s", dead, out)
	}

	// A majority of the present voters has the block, and one of them is new.
	b, _ := c.Block(t, asked, client.Target{Prefix: "198.51.100.2"})
	second := slices.DeleteFunc(slices.Clone(now), func(id string) bool { return !slices.Contains(c.voters, id) || id == asked })[0]
	c.kill(t, second)
	ask := c.but(asked)[0]
	if _, err := c.Clients[ask].AddBlock(t.Context(), client.BlockRequest{Target: client.Target{Prefix: "198.51.100.3"}, Reason: "abuse"},
		client.Write{}); err != nil {
		t.Errorf("with %s and %s dead: %v", dead, second, err)
	}
	for _, n := range c.but() {
		if got := c.state(t, n, b.ID); got.State != "active" || !strings.Contains(c.Ruleset(t, n), "198.51.100.2") {
			t.Errorf("%s has lost an acknowledged block: %+v", n, got)
		}
	}
	c.start(t, dead, second)
	c.Eventually(t, dead+" has no key to the fleet's secrets any more", func() error {
		if _, err := os.Stat(c.Dir() + "/" + dead + "/data/seal.key"); !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("it is there: %w", err)
		}
		return nil
	})
	c.Lift(t, dead, b.ID)
	for _, n := range c.Nodes() {
		if strings.Contains(c.Ruleset(t, n.Name), "198.51.100.2") {
			t.Errorf("the kernel of %s still has the address of a lifted block", n.Name)
		}
	}
}

// leaderRetires: no write fails while the leader is drained and retired. Its VMs are reported as lost, it knows that it was retired, and
// its kernel continues to block.
func (c *crew) leaderRetires(t *testing.T) {
	leader := c.leader(t, c.but()[0])
	others := c.but(leader)
	guest := c.guestOn(t, leader)
	f := c.Flows(t)
	victims := append(f.UDP(guest, fleet.Outside), f.UDP(guest, c.guestOn(t, others[0]))...)
	unblocked := f.UDP(c.guestOn(t, others[0]), c.guestOn(t, others[1]))
	f.Passing(slices.Concat(victims, unblocked))
	block, since := c.Block(t, others[0], client.Target{VM: guest})
	var writes []*writing
	for _, n := range others[:3] {
		writes = append(writes, c.writing(t, n))
	}
	if out := c.on(t, others[0], "", 0, "node", "drain", leader); !strings.Contains(out, "1 VM") {
		t.Errorf("drain does not say what still runs there:\n%s", out)
	}
	c.Eventually(t, "others vote", func() error {
		now, _, err := c.roles(t, others[0])
		if err == nil && (len(now) != 3 || slices.Contains(now, leader)) {
			err = fmt.Errorf("%v vote", now)
		}
		return err
	})
	if out := c.on(t, others[0], "", 0, "node", "retire", leader, "--force"); !strings.Contains(out, "lost") {
		t.Errorf("retire does not say what is lost:\n%s", out)
	}
	c.Eventually(t, "its VM is lost", func() error {
		vm, err := c.Clients[others[1]].VM(t.Context(), guest)
		if err == nil && (vm.State != "lost" || vm.Node != leader || !vm.Blocked) {
			err = fmt.Errorf("%+v", vm)
		}
		return err
	})
	c.Eventually(t, "the retired node knows it", func() error {
		ask, err := c.Command(t.Context(), leader, c.Binary(leader), "--socket", c.socket(t, leader), "--retry-for", "0s", "status")
		if err != nil {
			return err
		}
		if out, _ := ask.CombinedOutput(); !strings.Contains(string(out), "was retired") {
			return fmt.Errorf("it says %q", out)
		}
		return nil
	})
	for _, w := range writes {
		w.end(t)
	}
	c.Block(t, others[2], client.Target{Prefix: "198.51.100.250"})
	if strings.Contains(c.Ruleset(t, leader), "198.51.100.250") {
		t.Error("the retired node still receives blocks")
	}
	for _, n := range others {
		if b := c.state(t, n, block.ID); b.State != "active" {
			t.Errorf("%s: %+v", n, b)
		}
	}
	f.Silent(victims, since)
	f.Lossless(unblocked)
}

func (l *lab) socket(t *testing.T, node string) string {
	t.Helper()
	n, err := l.Node(node)
	if err != nil {
		t.Fatal(err)
	}
	return n.Socket
}
