package hook

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// member returns the call for a migration to a node that has these files in its data directory, and the path of its agent's socket.
func member(t *testing.T, config string, files ...string) (Call, string) {
	t.Helper()
	dir := t.TempDir()
	for _, name := range files {
		file := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, nil, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	call, socket := Call{Config: filepath.Join(dir, "toml"), Guest: "web", Operation: "migrate", Sub: "begin"}, filepath.Join(dir, "s")
	if err := os.WriteFile(call.Config, fmt.Appendf(nil, "data_dir = %q\napi.socket = %q\n%s", dir, socket, config), 0o600); err != nil {
		t.Fatal(err)
	}
	return call, socket
}

const identity = "identity/fleet.json"

func TestWhichNodesRefuseWithoutAnAgent(t *testing.T) {
	const quick, libvirt = "inventory.libvirt.hook_timeout = '50ms'\n", "inventory.driver = 'libvirt'\n"
	for name, c := range map[string]struct {
		config  string
		files   []string
		refuses bool
	}{
		"a member":             {libvirt, []string{identity}, true},
		"with two drivers":     {"inventory.driver = ['static', 'libvirt']", []string{identity}, true},
		"with another driver":  {"inventory.driver = 'static'", []string{identity}, false},
		"not strict":           {libvirt + "inventory.libvirt.hook_strict = false", []string{identity}, false},
		"in no fleet":          {libvirt, nil, false},
		"in no fleet, strict":  {libvirt + "inventory.libvirt.hook_strict = true", nil, true},
		"retired":              {libvirt, []string{identity, "retired"}, false},
		"bypassed":             {libvirt, []string{identity, "bypass"}, false},
		"in a watching fleet":  {libvirt, []string{identity, "watch-only"}, false},
		"watch-only by config": {libvirt + "node.watch_only = true", []string{identity}, false},
	} {
		call, _ := member(t, quick+c.config, c.files...)
		err := call.Decide(t.Context(), strings.NewReader("<domain/>"))
		if refused := err != nil; refused != c.refuses || refused && !strings.Contains(err.Error(), "hook_strict = false") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestARestartOfTheAgentRefusesNoMigration(t *testing.T) {
	call, socket := member(t, "inventory.driver = 'libvirt'\ninventory.libvirt.hook_timeout = '1m'", identity)
	listener, err := new(net.ListenConfig).Listen(t.Context(), "unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	var asked atomic.Int32
	agent := &http.Server{ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		switch asked.Add(1) {
		case 1: // it ends
			panic(http.ErrAbortHandler)
		case 2: // it starts
			w.WriteHeader(http.StatusServiceUnavailable)
		default:
			_, _ = io.WriteString(w, `{"allow":true}`)
		}
	})}
	go func() { _ = agent.Serve(listener) }()
	defer func() { _ = agent.Close() }()
	if err := call.Decide(t.Context(), strings.NewReader("<domain/>")); err != nil || asked.Load() != 3 {
		t.Errorf("after %d attempts: %v", asked.Load(), err)
	}
}
