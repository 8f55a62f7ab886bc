package test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/testutil/testenv"
	"github.com/palisade/palisade/internal/testutil/wait"
)

const module = "github.com/palisade/palisade/"

// nextBuild returns a build of the next release. It reads one more command format, and writes settings in it.
func nextBuild(t *testing.T) string {
	t.Helper()
	testenv.NeedRoot(t)
	b, err := shared.Binaries()
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(b.Dir, "palisade-next")
	cmd := exec.CommandContext(t.Context(), "go", "build", "-trimpath", "-tags", "nextformat", "-ldflags", "-X main.version=next", "-o",
		path, module+"cmd/palisade")
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("build: %v\n%s", err, out)
	}
	return path
}

// replace stops a node's agent normally, and starts another build.
func (l *lab) replace(t *testing.T, node, binary string) {
	t.Helper()
	if err := l.UseBinary(node, binary); err != nil {
		t.Fatal(err)
	}
	if err := l.KillAgent(t.Context(), node, syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	l.start(t, node)
}

// writer adds and lifts blocks through all running nodes in turn, until it is stopped.
type writer struct {
	stop  chan struct{}
	ended sync.WaitGroup
	done  atomic.Int64
}

func (l *lab) write(t *testing.T) *writer {
	t.Helper()
	w := &writer{stop: make(chan struct{})}
	w.ended.Go(func() {
		for i := 0; ; i++ {
			select {
			case <-w.stop:
				return
			default:
			}
			ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
			nodes := slices.DeleteFunc(l.Nodes(), func(n fleet.Node) bool { return !n.Agent.Alive() })
			c := l.Clients[nodes[i%len(nodes)].Name]
			b, err := c.AddBlock(ctx, client.BlockRequest{Target: client.Target{Prefix: fmt.Sprintf("198.51.100.%d", i%250+1)}, Reason: "attack"},
				client.Write{})
			if err == nil {
				_, err = c.LiftBlock(ctx, b.Block.ID, client.Write{})
			}
			cancel()
			var down *client.ConnectError
			switch {
			case errors.As(err, &down): // the agent of this node is just being replaced
			case err != nil:
				t.Errorf("write %d: %v", i, err)
				return
			default:
				w.done.Add(1)
			}
		}
	})
	return w
}

func (w *writer) end(t *testing.T) {
	t.Helper()
	if !wait.Reached(func() bool { return w.done.Load() >= 10 }) {
		t.Error("hardly anything was written: the test shows nothing")
	}
	close(w.stop)
	w.ended.Wait()
	t.Logf("%d blocks were made and lifted meanwhile", w.done.Load())
}

// setting changes a setting that only the next build can read.
func (l *lab) setting(t *testing.T, node string, maxVMs uint64) error {
	t.Helper()
	_, err := l.Clients[node].PutSettings(t.Context(), client.SettingsRequest{MaxVMs: maxVMs, MaxAddresses: 4096}, client.Write{})
	return err
}

// TestReleaseARollingUpgrade replaces each agent in turn by a build with a new format, while blocks are written and packets are sent.
// New settings are refused until the upgrade is final. No packet of a blocked guest passes, none of the others is lost, and no write fails.
// Then one node returns to the old build. It stops at the first entry that it can't read, continues to enforce what it has, and reports
// that.
func TestReleaseARollingUpgrade(t *testing.T) {
	t.Parallel()
	l := newLab(t, fleet.Options{GuestsPerNode: 2})
	next := nextBuild(t)
	before := l.Binary("node-1")
	w := watch(t, l)
	load := l.write(t)
	follower, leader := l.follower(t)
	third := ""
	for _, n := range l.Nodes() {
		if n.Name != follower && n.Name != leader {
			third = n.Name
		}
	}
	refused := func(asked string, behind ...string) {
		t.Helper()
		err := l.setting(t, asked, 7)
		var p *client.Problem
		if !errors.As(err, &p) || p.Code != "upgrade_pending" || p.Status != 409 {
			t.Fatalf("%s must refuse a setting that not all nodes can read, with upgrade_pending: %v", asked, err)
		}
		for _, n := range l.Nodes() {
			named := strings.Contains(p.Detail, n.Name)
			if want := slices.Contains(behind, n.Name); named != want {
				t.Errorf("%q names %s: %t, want %t", p.Detail, n.Name, named, want)
			}
		}
	}
	l.replace(t, follower, next)
	l.Eventually(t, "the fleet knows what the new build reads", l.reads(t, follower, fsm.Format+1))
	refused(follower, leader, third)
	w.silent()
	l.replace(t, third, next)
	l.Eventually(t, "the fleet knows what the new build reads", l.reads(t, third, fsm.Format+1))
	refused(third, leader)
	w.silent()
	l.replace(t, leader, next)
	l.Eventually(t, "the fleet knows what the new build reads", l.reads(t, leader, fsm.Format+1))
	refused(follower) // the upgrade is not final
	l.on(t, follower, "", 0, "upgrade", "finish")
	if err := l.setting(t, follower, 7); err != nil {
		t.Fatalf("the new setting is refused although the upgrade is final: %v", err)
	}
	load.end(t)
	w.silent()

	// One node returns to the old build.
	rules := l.Ruleset(t, third)
	if err := l.UseBinary(third, before); err != nil {
		t.Fatal(err)
	}
	l.kill(t, third)
	if err := l.StartAgent(t.Context(), third); err != nil {
		t.Fatal(err)
	}
	// The others continue, even if that node leads before it knows that it can't read the log.
	other, err := l.Clients[follower].AddBlock(t.Context(), client.BlockRequest{Target: client.Target{Prefix: "203.0.113.60"}}, client.Write{})
	if err != nil {
		t.Fatal(err)
	}
	l.Eventually(t, "the block lacks the confirmation of the node with the old build", func() error {
		b, err := l.Clients[follower].Block(t.Context(), other.Block.ID)
		if err == nil && len(b.Unconfirmed) == 0 {
			err = errors.New("it confirms an entry that it can't read")
		}
		return err
	})
	l.Eventually(t, "it says why it does not go on", func() error {
		n, err := l.Clients[follower].Node(t.Context(), third)
		if err == nil && !strings.Contains(n.Problem, "upgrade this node") {
			err = fmt.Errorf("its problem is %q", n.Problem)
		}
		return err
	})
	if ruleset := l.Ruleset(t, third); strings.Contains(ruleset, "203.0.113.60") || !strings.Contains(ruleset, firstLineOf(rules)) {
		t.Errorf("the rules of the node that returned to the old build have changed:\n%s", ruleset)
	}
	w.silent()
	l.replace(t, third, next)
	l.Eventually(t, "it has caught up", func() error {
		if ruleset := l.Ruleset(t, third); !strings.Contains(ruleset, "203.0.113.60") {
			return errors.New("not yet")
		}
		return nil
	})
	w.end()
}

func firstLineOf(s string) string {
	line, _, _ := strings.Cut(s, "\n")
	return line
}

// reads returns a check for Eventually: every node must know that the build of the given node reads this command format.
func (l *lab) reads(t *testing.T, node string, format uint32) func() error {
	return func() error {
		for _, n := range l.Nodes() {
			m, err := l.Clients[n.Name].Node(t.Context(), node)
			if err == nil && m.Format != format {
				err = fmt.Errorf("%s has it at %d", n.Name, m.Format)
			}
			if err != nil {
				return err
			}
		}
		return nil
	}
}
