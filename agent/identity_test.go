package agent

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/testutil/testenv"
	"github.com/palisade/palisade/internal/testutil/wait"
)

func testConfig(t *testing.T, id string) Config {
	t.Helper()
	dir := t.TempDir()
	cfg := Config{
		DataDir: filepath.Join(dir, "data"), Node: NodeConfig{ID: id},
		Cluster: ClusterConfig{Listen: "127.0.0.1:7420", Gossip: "127.0.0.1:7421"},
		API:     APIConfig{Socket: filepath.Join(dir, "s")},
	}
	cfg.setDefaults()
	return cfg
}

// TestAnAgentWaitsForItsIdentity: until the node belongs to a fleet, the agent answers every request with the commands that form or join
// one. Then it continues without a restart. A node whose id was changed afterwards does not start.
func TestAnAgentWaitsForItsIdentity(t *testing.T) {
	cfg := testConfig(t, "n1")
	log := slog.New(slog.DiscardHandler)
	a := &Agent{cfg: cfg, log: log}
	var err error
	got := make(chan error, 1)
	go func() {
		id, err := a.awaitIdentity(t.Context(), newService(log))
		if err == nil && id.Node() != "n1" {
			t.Errorf("the identity is of %s", id.Node())
		}
		got <- err
	}()
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", cfg.API.Socket)
	}
	hc := http.Client{Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}
	var res *http.Response
	wait.Succeeds(t, "the agent answers", func() (err error) {
		res, err = hc.Get("http://agent/v1/blocks")
		return err
	})
	defer res.Body.Close()
	var p wire.Problem
	if err := json.NewDecoder(res.Body).Decode(&p); err != nil || res.StatusCode != http.StatusServiceUnavailable ||
		!strings.Contains(p.Detail, "palisade join") {
		t.Errorf("it answers %d %q, %v", res.StatusCode, p.Detail, err)
	}
	formed, err := Init(cfg, InitOptions{Actor: "unix:0", Zone: "z1"}, log)
	if err != nil {
		t.Fatal(err)
	}
	if err := <-got; err != nil {
		t.Fatal(err)
	}
	if _, err := net.Dial("unix", cfg.API.Socket); err == nil {
		t.Error("awaitIdentity has returned, but its server still answers on the socket")
	}
	if formed.Node != "n1" || !strings.HasPrefix(formed.Token, "plt_") || len(formed.Authority) != 64 {
		t.Errorf("formed %+v", formed)
	}
	for _, path := range []string{"identity/node.key", "seal.key", "identity/gossip.json"} {
		info, err := os.Stat(filepath.Join(cfg.DataDir, path))
		if err != nil || info.Mode().Perm() != 0o600 {
			t.Errorf("%s: %v, %v", path, info, err)
		}
	}
	a.cfg.Node.ID = "n2"
	if _, err := a.awaitIdentity(t.Context(), newService(log)); err == nil || !strings.Contains(err.Error(), "an id can't be changed") {
		t.Errorf("under another id: %v", err)
	}
}

// TestWhatRootIsMakingIsWaitedFor: "palisade join" runs as root and takes some time. Until it has finished, the agent's user can't read the
// new files, and the agent waits.
func TestWhatRootIsMakingIsWaitedFor(t *testing.T) {
	testenv.NeedRoot(t)
	const user = 65534
	cfg := testConfig(t, "n1")
	dir := filepath.Dir(cfg.DataDir)
	if err := errors.Join(os.Chmod(dir, 0o777), os.Chmod(filepath.Dir(dir), 0o755),
		os.MkdirAll(filepath.Join(cfg.DataDir, identityDir), 0o700), os.Chown(cfg.DataDir, user, user)); err != nil {
		t.Fatal(err)
	}
	log := slog.New(slog.DiscardHandler)
	a := &Agent{cfg: cfg, log: log}
	got := make(chan error, 1)
	go func() {
		runtime.LockOSThread() // only this thread changes its user, and it ends with the goroutine
		_, _, _ = unix.RawSyscall(unix.SYS_SETFSUID, user, 0, 0)
		_, err := a.awaitIdentity(t.Context(), newService(log))
		got <- err
	}()
	wait.Succeeds(t, "the agent listens", func() error {
		if len(got) > 0 {
			t.Fatalf("it does not wait: %v", <-got)
		}
		conn, err := net.Dial("unix", cfg.API.Socket)
		if err != nil {
			return err
		}
		return conn.Close()
	})
	if _, err := Init(cfg, InitOptions{Actor: "unix:0"}, log); err != nil {
		t.Fatal(err)
	}
	if err := <-got; err != nil {
		t.Error(err)
	}
}

// TestARefusedNodeGoesOnWithItsNewCertificate: a refused node stops waiting as soon as it has a new certificate. It may already have loaded
// that one from the disk when the fleet refused the old one.
func TestARefusedNodeGoesOnWithItsNewCertificate(t *testing.T) {
	cfg := testConfig(t, "n1")
	log := slog.New(slog.DiscardHandler)
	if _, err := Init(cfg, InitOptions{Actor: "unix:0"}, log); err != nil {
		t.Fatal(err)
	}
	a := &Agent{cfg: cfg, log: log}
	id, err := a.loadIdentity()
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), outsideStep/2)
	defer cancel()
	if err := a.waitOutside(ctx, newService(log), refusal{id, id.Certificate().Serial - 1, "it has ended"}); err != nil || ctx.Err() != nil {
		t.Errorf("waitOutside failed, or did not notice the new certificate: %v, %v", err, ctx.Err())
	}
}

// TestAStopIsNoFailure: an agent that is stopped during its start, or right after its node was retired, must not return an error.
// Otherwise systemd marks its unit as failed.
func TestAStopIsNoFailure(t *testing.T) {
	a := &Agent{cfg: testConfig(t, "n1"), log: slog.New(slog.DiscardHandler)}
	if _, err := Init(a.cfg, InitOptions{Actor: "unix:0"}, a.log); err != nil {
		t.Fatal(err)
	}
	id, err := a.loadIdentity()
	if err != nil {
		t.Fatal(err)
	}
	stopped, stop := context.WithCancel(t.Context())
	stop()
	if err := a.waitOutside(stopped, newService(a.log), refusal{id, id.Certificate().Serial, "it was retired"}); err != nil {
		t.Errorf("stopped after the fleet has refused the node: %v", err)
	}
	if err := a.live(stopped, id, newService(a.log)); err != nil {
		t.Errorf("stopped during the start: %v", err)
	}
}

// TestWhatRootMadeIsTheAgents: init and join run as root, so they must give their files to the agent's user.
func TestWhatRootMadeIsTheAgents(t *testing.T) {
	testenv.NeedRoot(t)
	const user = 65534
	cfg := testConfig(t, "n1")
	if err := os.Mkdir(cfg.DataDir, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.Chown(cfg.DataDir, user, user); err != nil {
		t.Fatal(err)
	}
	if _, err := Init(cfg, InitOptions{Actor: "unix:0"}, slog.New(slog.DiscardHandler)); err != nil {
		t.Fatal(err)
	}
	n := 0
	err := filepath.WalkDir(cfg.DataDir, func(path string, d os.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := d.Info()
		if err != nil {
			return err
		}
		n++
		if owner, ok := info.Sys().(*syscall.Stat_t); !ok || owner.Uid != user || owner.Gid != user {
			t.Errorf("%s is not the agent's", path)
		}
		return nil
	})
	if err != nil || n < 8 {
		t.Errorf("%d files, %v", n, err)
	}
}
