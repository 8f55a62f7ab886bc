// Package isolation tests with real agents and packets that no feature's failure stops blocking and unblocking.
package isolation

import (
	"context"
	"crypto/tls"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/palisade/palisade/agent"
	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/util/logs"
	"github.com/palisade/palisade/test/rig"
)

const (
	node             = "node-1"
	customersAddress = "127.0.0.1:8443" // in the node's namespace
)

var (
	fleets = rig.NewShared(nil) // only for its binaries
	pokes  = objects.Declare(objects.Spec[time.Time]{Name: "poke"})
)

// TestMain also serves as "palisade agent --config FILE", with faulty features instead of the real ones.
func TestMain(m *testing.M) {
	if len(os.Args) < 4 || os.Args[1] != "agent" {
		os.Exit(fleets.Main(m))
	}
	if err := runFaultyAgent(os.Args[3]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func runFaultyAgent(config string) error {
	features := []feature.Feature{{Name: "healthy", New: healthyParts}}
	for name, callbacks := range callbacksByFeature() {
		features = append(features, newFaulty(name, fieldOf(callbacks[0]), filepath.Join(filepath.Dir(config), "faults")))
	}
	cfg, err := agent.LoadConfig(config, features...)
	if err != nil {
		return err
	}
	a, err := agent.New(cfg, "faulty", logs.New(logs.Options{Writer: os.Stderr}))
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	return a.Run(ctx)
}

type triggerInput struct {
	Callback string `path:"callback"`
}

// healthyParts is a feature without faults. Its route triggers a callback of another feature, and returns the log index that its own loop
// has seen.
func healthyParts(n feature.Node) feature.Parts {
	var seen atomic.Uint64
	loop := reconcile.Loop{
		Node: &n, Events: func(e *fsm.Event) bool { return e.Block != nil },
		Reconcile: func(context.Context) (time.Duration, error) {
			seen.Store(n.View().Index())
			return reconcile.Idle, nil
		},
	}
	o := api.Operation{Method: http.MethodGet, Path: "/v1/trigger/{callback}", ID: "trigger", Scope: fsm.ScopeViewer, Customers: true}
	route := api.Handle(o, func(ctx context.Context, f api.Fleet, in *triggerInput) (*feature.Output[uint64], error) {
		triggerInAgent(ctx, &n, f, in.Callback)
		return &feature.Output[uint64]{Body: seen.Load()}, nil
	})
	return feature.Parts{Leading: []feature.Loop{{Name: "blocks", Run: loop.Run}}, Routes: []api.Route{route}}
}

// triggerInAgent ignores errors, which the faults cause.
func triggerInAgent(ctx context.Context, n *feature.Node, f api.Fleet, callback string) {
	switch name := featureOf(callback); fieldOf(callback) {
	case "Loops", "Leading", "Restrictions", "Reconcilers", "Screen":
		_, _ = n.Commit(ctx, "node:"+n.ID, pokes.Put("last", time.Now(), nil))
	case "Answers":
		_, _ = n.Ask(ctx, n.ID, fsm.Query{Questions: map[string][]byte{name: nil}})
	case "Reported":
		n.Reports.Changed(name)
	case "Discarded":
		_, _ = feature.Find[feature.Evidence](n.Extras).Discarded(ctx, "vm101")
	case "Samples":
		n.Publish(&feature.Samples{})
	case "Past":
		f.Past().Had(f.View(), netip.Prefix{})
		f.Past().ChangedHands(f.View(), fsm.Target{})
		f.Past().FormerOwners(f.View(), time.Now())
		f.Past().VMsOf(f.View(), "ann", netip.Prefix{})
		f.Past().Then(f.View(), "vm101", time.Now())
	case "TrafficDays":
		f.TrafficDays(ctx, "ann", "")
	case "Services":
		for _, s := range f.Services() {
			if s.Kind == name {
				s.Of("")
				s.Running(ctx, "")
				s.Change("", "")
			}
		}
	case "Steps":
		for _, s := range feature.Find[feature.Responding](n.Extras).Steps() {
			if s.Kind == name && s.Check("") == nil {
				_ = s.Take(ctx, "", "", "")
			}
		}
	case "Customers":
		visitAsCustomer(ctx, callback)
	}
}

func visitAsCustomer(ctx context.Context, callback string) {
	url := "https://" + customersAddress
	if strings.HasSuffix(callback, ".Find") {
		url += "/v1/trigger/nothing"
	}
	req, _ := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
	token, _ := api.NewToken()
	req.Header.Set("Authorization", "Bearer "+token)
	transport := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true}
	if res, err := transport.RoundTrip(req); err == nil {
		_ = res.Body.Close()
	}
}
