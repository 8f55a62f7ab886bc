package agent

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"log/slog"
	"net/netip"
	"runtime"
	rtrace "runtime/trace"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/exp/trace"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/palisade/palisade/agent/enforcing"
	"github.com/palisade/palisade/agent/enforcing/kerneltest"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
	"github.com/palisade/palisade/internal/util/logs"
)

// TestTheConfigOfABundleHasNoSecrets: the config in a bundle has every value that was set, except secrets and hashes of secrets.
func TestTheConfigOfABundleHasNoSecrets(t *testing.T) {
	b := &bundler{cfg: Config{DataDir: "/data/canary-dir"}}
	b.cfg.API.OIDC = OIDCConfig{ClientID: "billing", ClientSecretFile: "/etc/oidc.secret"}
	var out bytes.Buffer
	if err := b.config(t.Context(), &out); err != nil {
		t.Fatal(err)
	}
	if text := out.String(); !strings.Contains(text, "/data/canary-dir") || !strings.Contains(text, "billing") ||
		!strings.Contains(text, "/etc/oidc.secret") {
		t.Errorf("it is\n%s", text)
	}
	keys := "sha256 = 'c4nary'\nclient_secret = 'c4nary'\n\tpassword = \"c4nary\"\n'smtp_password' = 'c4nary'\ntoken = 'c4nary'\nkey_file = '/etc/key'\ntls_key = '/etc/api.key'\n"
	if got := secretKey().ReplaceAllString(keys, "$1x"); strings.Contains(got, "c4nary") || !strings.Contains(got, "/etc/key") ||
		!strings.Contains(got, "/etc/api.key") {
		t.Errorf("got\n%s", got)
	}
}

// TestATraceNamesTheStepsOfABlock reads the trace in a bundle with Go's own tools.
func TestATraceNamesTheStepsOfABlock(t *testing.T) {
	var out bytes.Buffer
	ended := make(chan error)
	go func() { ended <- traceFor(t.Context(), &out, 200*time.Millisecond) }()
	state, caughtUp := fsmtest.New(t), make(chan struct{})
	close(caughtUp)
	e := enforcing.New(enforcing.Options{
		Store: state.Store, CaughtUp: caughtUp, Kernel: kerneltest.New(0), Registry: prometheus.NewRegistry(),
		Logger: slog.New(slog.DiscardHandler),
	})
	e.Begin()
	var running sync.WaitGroup
	defer running.Wait()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	running.Go(func() { _ = e.Run(ctx) })
	for !rtrace.IsEnabled() {
		runtime.Gosched()
	}
	state.Apply(fsm.AddBlock{Target: fsm.Target{Prefix: netip.MustParsePrefix("198.51.100.7/32")}})
	if err := e.WaitEnforced(ctx, state.Index); err != nil {
		t.Fatal(err)
	}
	if err := <-ended; err != nil {
		t.Fatal(err)
	}
	r, err := trace.NewReader(&out)
	if err != nil {
		t.Fatal(err)
	}
	var steps []string
	for {
		ev, err := r.ReadEvent()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
		if ev.Kind() == trace.EventLog && ev.Log().Category == "block" {
			steps = append(steps, ev.Log().Message)
		}
	}
	if !slices.Contains(steps, "compiled") || !slices.Contains(steps, "in the kernel") {
		t.Errorf("the trace has the steps %q", steps)
	}
}

// TestTheProfileOfABundleNamesFunctions keeps a processor busy until a profile has caught it at that.
func TestTheProfileOfABundleNamesFunctions(t *testing.T) {
	files := (&bundler{}).files(0, 100*time.Millisecond)
	profile := files[len(files)-1]
	if profile.name != "cpu.pb.gz" || !profile.raw {
		t.Fatalf("the last part is %q", profile.name)
	}
	// A request that is given up must not keep the profiler, which a process has only once.
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if err := profileFor(ended, io.Discard, time.Hour); !errors.Is(err, context.Canceled) {
		t.Fatalf("after the request has ended: %v", err)
	}
	for range 100 {
		var out bytes.Buffer
		made := make(chan error, 1)
		go func() { made <- profile.make(t.Context(), &out) }()
		for len(made) == 0 {
			sha256.Sum256(make([]byte, 1<<10))
		}
		if err := <-made; err != nil {
			t.Fatal(err)
		}
		z, err := gzip.NewReader(&out)
		if err != nil {
			t.Fatal(err)
		}
		if text, err := io.ReadAll(z); err == nil && bytes.Contains(text, []byte("agent."+t.Name())) {
			return
		}
	}
	t.Error("no profile names the busy function")
}

// TestABundleIsBounded: a part that is too large is cut off, a part that fails is replaced by its error, and secrets are removed from text.
func TestABundleIsBounded(t *testing.T) {
	b := &bundler{scrub: logs.NewScrubber()}
	long := strings.Repeat("x", bundleFileMost)
	var out bytes.Buffer
	err := b.write(t.Context(), &out, []bundleFile{
		{"long.txt", false, func(_ context.Context, w io.Writer) error { _, err := io.WriteString(w, long+"yyy"); return err }},
		{"bad.txt", false, func(context.Context, io.Writer) error { return errors.New("get https://u:c4nary@h/") }},
		{"token.txt", false, func(_ context.Context, w io.Writer) error {
			_, err := io.WriteString(w, "Bearer c4naryc4nary")
			return err
		}},
	})
	if err != nil {
		t.Fatal(err)
	}
	z, err := gzip.NewReader(&out)
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]string{}
	for r := tar.NewReader(z); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		text, rerr := io.ReadAll(r)
		if err != nil || rerr != nil || h.Mode != 0o600 {
			t.Fatal(err, rerr, h)
		}
		got[h.Name] = string(text)
	}
	if text := got["palisade-debug/long.txt"]; !strings.HasPrefix(text, long) || !strings.HasSuffix(text, "and 3 bytes more\n") ||
		len(text) > bundleFileMost+100 {
		t.Errorf("the long part has %d bytes", len(text))
	}
	if text := got["palisade-debug/bad.txt.error"]; text != "this part could not be made: get https://…@h/\n" {
		t.Errorf("the bad part says %q", text)
	}
	if text := got["palisade-debug/token.txt"]; text != "Bearer …" {
		t.Errorf("the token is %q", text)
	}
}
