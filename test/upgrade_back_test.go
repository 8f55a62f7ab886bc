package test

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/testutil/testenv"
)

// lastRelease returns the program of the last release. test/run.sh builds it from the commit that test/previous names.
func lastRelease(t *testing.T) string {
	t.Helper()
	program := os.Getenv("PALISADE_PREVIOUS")
	if program == "" {
		testenv.Skip(t, "needs the build of the last release in PALISADE_PREVIOUS, which make test-all sets")
	}
	return program
}

// TestAnUpgradeFromTheLastReleaseAndBack follows docs/upgrade.md. It upgrades one node after the other, while blocks are written and
// packets are sent. Then one node goes back, then two together, then all. In each mix, the fleet elects a leader, all nodes have the same
// state, and blocks and tokens can be made through every node. At last the upgrade is made final. If both builds have the same format, it
// is final from the start.
//
// The fleet has not finished its upgrade to the last release. So the first new agent must raise the log, although it does not lead.
//
//test:upgrade it runs the last release
func TestAnUpgradeFromTheLastReleaseAndBack(t *testing.T) {
	t.Parallel()
	old := lastRelease(t)
	l := newOldLab(t, fleet.Options{GuestsPerNode: 2, Binary: old}, fsm.Floor-1)
	l.readsPackageConfig(t, old)
	b, err := shared.Binaries()
	if err != nil {
		t.Fatal(err)
	}
	before, err := l.Clients["node-1"].Node(t.Context(), "node-1")
	if err != nil {
		t.Fatal(err)
	}
	w := watch(t, l)
	l.awaitThreeVoters(t)
	first, leader := l.follower(t)
	if format := l.logFormat(t, leader); format >= fsm.Floor {
		t.Fatalf("the log has format %d already: the test shows nothing", format)
	}
	l.replace(t, first, b.Palisade)
	l.awaitFloor(t, leader)
	load := l.write(t)
	var all []string
	for _, n := range l.Nodes() {
		if n.Name != first {
			l.replace(t, n.Name, b.Palisade)
		}
		w.silent()
		all = append(all, n.Name)
	}
	load.end(t)
	l.works(t)
	newFormat := before.Format < fsm.Format
	if newFormat {
		l.awaitUnfinishedUpgrade(t, "status")
	}

	suspension := client.BlockRequest{Target: client.Target{VM: "guest5"}, Kind: "redirect"}
	suspended := l.add(t, suspension)
	for _, nodes := range [][]string{all[:1], all[1:], all} {
		for _, binary := range []string{old, b.Palisade} {
			t.Logf("%s on %v", filepath.Base(binary), nodes)
			l.replaceTogether(t, nodes, binary)
			l.works(t)
			w.silent()
			// Each build must serve the page of a redirect whose rules the other one has written, and be able to remove them.
			address := l.guest(t, "guest5").Addresses[0]
			l.Eventually(t, "the suspended guest has its page", func() error { return l.pageAt(t, fleet.Outside, address) })
			l.Lift(t, "node-1", suspended.ID)
			suspended = l.add(t, suspension)
		}
	}

	if newFormat {
		l.awaitUnfinishedUpgrade(t, "upgrade")
	} else if text := l.on(t, all[0], "", 0, "upgrade"); !strings.HasPrefix(text, "final") {
		t.Errorf("an upgrade within one format must be final without a finish: %s", text)
	}
	if text := l.on(t, all[0], "", 0, "upgrade", "finish"); !strings.HasPrefix(text, "final") {
		t.Errorf("after the finish: %s", text)
	}
	l.works(t)
	if newFormat {
		l.goBackTooLate(t, old)
		w.silent()
		l.replace(t, all[0], b.Palisade)
		l.works(t)
	}
	w.end()
}

// awaitUnfinishedUpgrade waits until a command says that all nodes have the new version and can still go back.
func (l *lab) awaitUnfinishedUpgrade(t *testing.T, command string) {
	t.Helper()
	l.Eventually(t, "the upgrade waits", func() error {
		if text := l.on(t, "node-1", "", 0, command); !strings.Contains(text, "not final: nodes can go back until") {
			return errors.New(text)
		}
		return nil
	})
}

// goBackTooLate starts an old build on node-1 after the upgrade is final. That build can't follow the log, and must say so.
func (l *lab) goBackTooLate(t *testing.T, old string) {
	t.Helper()
	if err := l.UseBinary("node-1", old); err != nil {
		t.Fatal(err)
	}
	if err := l.KillAgent(t.Context(), "node-1", syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if err := l.StartAgent(t.Context(), "node-1"); err != nil {
		t.Fatal(err)
	}
	l.Eventually(t, "the old build says why it does not go on", func() error {
		n, err := l.Clients["node-2"].Node(t.Context(), "node-1")
		if err == nil && !strings.Contains(n.Problem, "upgrade this node") {
			err = fmt.Errorf("its problem is %q", n.Problem)
		}
		return err
	})
}

// readsPackageConfig checks that a build takes the config file of the package, once an administrator has filled in what is empty there.
func (l *lab) readsPackageConfig(t *testing.T, binary string) {
	t.Helper()
	text, err := os.ReadFile("../deploy/debian/palisade.toml")
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "palisade.toml")
	filled := strings.NewReplacer(
		`id = ""`, `id = "n1"`, `listen = ""  # for example "10.0.0.1:7420"`, `listen = "127.0.0.1:7420"`,
		`gossip = ""`, `gossip = "127.0.0.1:7421"`, "# data_dir = \"/var/lib/palisade\"", fmt.Sprintf("data_dir = %q", t.TempDir()),
	).Replace(string(text))
	if err := os.WriteFile(path, []byte(filled), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := l.Exec(t.Context(), "node-1", binary, "agent", "--check", "--config", path); err != nil {
		t.Errorf("%s refuses the config of the package: %v\n%s", filepath.Base(binary), err, out)
	}
}

// replaceTogether stops the agents of some nodes at the same time, and then starts another build on each.
func (l *lab) replaceTogether(t *testing.T, nodes []string, binary string) {
	t.Helper()
	var wg sync.WaitGroup
	for _, n := range nodes {
		if err := l.UseBinary(n, binary); err != nil {
			t.Fatal(err)
		}
		wg.Go(func() {
			if err := l.KillAgent(t.Context(), n, syscall.SIGTERM); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	l.start(t, nodes...)
}

// works checks that a block and a token can be made through every node, and that all nodes have the same state.
func (l *lab) works(t *testing.T) {
	t.Helper()
	for _, n := range l.Nodes() {
		b, _ := l.Block(t, n.Name, client.Target{Prefix: "203.0.113.61"})
		l.Lift(t, n.Name, b.ID)
		err1 := l.Call(t.Context(), n.Name, http.MethodPost, "/v1/tokens", map[string]string{"name": "made", "scope": "viewer"}, nil)
		if err := errors.Join(err1, l.Call(t.Context(), n.Name, http.MethodDelete, "/v1/tokens/made", nil, nil)); err != nil {
			t.Error(err)
		}
	}
	l.Eventually(t, "all nodes have the same state", func() error {
		var states []string
		for _, n := range l.Nodes() {
			st, err := l.Clients[n.Name].Status(t.Context())
			if err != nil {
				return err
			}
			states = append(states, fmt.Sprint(st.Index, " ", st.StateHash))
		}
		if len(slices.Compact(slices.Clone(states))) > 1 {
			return fmt.Errorf("%q", states)
		}
		return nil
	})
}
