package isolation

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/node/filestore"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// callbacksIn returns the paths of all functions that a feature can put into a value of a type.
func callbacksIn(path string, t reflect.Type) (paths []string) {
	switch t {
	case reflect.TypeFor[restrict.Any](): // these two are made from a struct of functions
		t = reflect.TypeFor[restrict.Definition[int]]()
	case reflect.TypeFor[filestore.Store]():
		t = reflect.TypeFor[filestore.Spec]()
	case reflect.TypeFor[feature.Extras]():
		paths = callbacksIn("Reconcilers", reflect.TypeFor[feature.Reconcilers]())
		extras := []any{feature.History{}, feature.Routers{}, feature.Invoices{}, feature.CustomerSite{}, feature.Hosting{}, feature.Tunnels{}}
		for _, e := range extras {
			paths = append(paths, callbacksIn("", reflect.TypeOf(e))...)
		}
		return paths
	case reflect.TypeFor[net.Listener](): // the agent sets it
		return nil
	case reflect.TypeFor[api.Route](), reflect.TypeFor[api.VMDetail]():
		return []string{path}
	}
	switch t.Kind() {
	case reflect.Func:
		return []string{path}
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return callbacksIn(path, t.Elem())
	case reflect.Interface:
		for m := range t.Methods() {
			paths = append(paths, path+"."+m.Name)
		}
	case reflect.Struct:
		for f := range t.Fields() {
			if f.Name != "TryFind" { // the agent sets it
				paths = append(paths, callbacksIn(strings.TrimPrefix(path+"."+f.Name, "."), f.Type)...)
			}
		}
	default:
	}
	return paths
}

// callbacksByFeature returns every kind of callback, by the faulty feature that has it.
func callbacksByFeature() map[string][]string {
	all := map[string][]string{}
	inLoops := []string{"Loops.Run.Events", "Loops.Run.While", "Loops.Run.Goroutine"}
	for _, callback := range append(callbacksIn("", reflect.TypeFor[feature.Parts]()), inLoops...) {
		all[featureOf(callback)] = append(all[featureOf(callback)], callback)
	}
	return all
}

func fieldOf(callback string) string {
	field, _, _ := strings.Cut(callback, ".")
	return field
}

// featureOf gives each callback a feature of its own, unless only one feature may set its field.
func featureOf(callback string) string {
	if field := fieldOf(callback); slices.Contains([]string{"Past", "Upstream", "Customers"}, field) {
		callback = field
	}
	return strings.ToLower(strings.ReplaceAll(callback, ".", "_"))
}

// The callbacks come from the type feature.Parts. So a new kind fails this test until faulty has it and trigger reaches it.
func TestSlowBlocksSurviveAPanicAndAHangInEveryCallback(t *testing.T) {
	t.Parallel()
	in := newInjector(t)
	in.whileBlocking(faultPanic)
	in.awaitNamed("feature_failed", "feature_quarantined") // the fifth panic of one feature puts it into quarantine
	log, err := os.ReadFile(in.AgentLog(node))
	in.must(err)
	for name, callbacks := range callbacksByFeature() {
		for _, callback := range callbacks {
			if !regexp.MustCompile(`feature=` + name + ` .*injected into ` + callback + `.*faulty_test\.go`).Match(log) {
				t.Errorf("the log has no stack of the panic in %s", callback)
			}
		}
	}

	in.whileBlocking(faultHang) // reaches the callbacks only in new instances
	in.awaitNamed("feature_stuck")
	seenByHealthy := func() (index uint64) {
		in.must(in.api.Get(t.Context(), "/v1/trigger/nothing", nil, &index))
		return index
	}
	before := seenByHealthy()
	in.blockAndUnblock()
	wait.Until(t, "the healthy feature has seen the block", func() bool { return seenByHealthy() > before })

	in.whileBlocking(faultNone)
	in.awaitNoProblem("feature_stuck")
}

// injector runs an agent with faulty features.
type injector struct {
	*bed
	dir       string
	onAllVMs  string // a block whose receipt depends on features
	recipient string // of backups
	announced atomic.Int64
}

func newInjector(t *testing.T) *injector {
	t.Helper()
	in := &injector{bed: newBed(t)}
	in.dir = filepath.Join(in.Nodes()[0].Dir, "faults")
	self, err := os.Executable()
	in.must(errors.Join(err, os.Mkdir(in.dir, 0o700), in.UseBinary(node, self)))
	identity, err := age.GenerateX25519Identity()
	in.must(err)
	in.recipient, in.onAllVMs = identity.Recipient().String(), in.closeMailPort()
	in.restart(syscall.SIGTERM)
	return in
}

// whileBlocking injects a fault into all callbacks, and blocks and unblocks a VM until each has been called.
func (in *injector) whileBlocking(fault string) {
	var features sync.WaitGroup
	defer features.Wait()
	var pending atomic.Int64
	for _, callbacks := range callbacksByFeature() {
		pending.Add(1)
		features.Go(func() {
			defer pending.Add(-1)
			in.inject(callbacks, fault)
		})
	}
	for pending.Load() > 0 {
		in.blockAndUnblock()
	}
	if in.t.Failed() {
		in.t.FailNow()
	}
}

// inject arms the callbacks of one feature in turn, because the fault of one can keep the next from being called.
func (in *injector) inject(callbacks []string, fault string) {
	if fault == faultNone {
		slices.Reverse(callbacks)
	}
	for _, callback := range callbacks {
		path := filepath.Join(in.dir, callback)
		if err := os.WriteFile(path, []byte(fault), 0o600); err != nil {
			in.t.Error(err)
		}
		reached := wait.Poll{Pause: 500 * time.Millisecond}.Reached(func() bool {
			in.trigger(callback)
			_, err := os.Stat(path + "." + fault)
			return err == nil
		})
		if !reached {
			in.t.Errorf("%s was not called with the fault %q. A new kind needs a proxy in package supervisor, and a place in faulty", callback, fault)
		}
	}
}

// trigger makes the agent call a callback. It ignores errors, which the faults cause.
func (in *injector) trigger(callback string) {
	ctx, cancel := context.WithTimeout(in.t.Context(), 3*time.Second) // a client that gives up; inject tries again
	defer cancel()
	switch field := fieldOf(callback); {
	case callback == "Restrictions.Enforces", callback == "Reconcilers.Receipt", callback == "Upstream.Routes":
		_, _ = in.api.Block(ctx, in.onAllVMs)
	case callback == "Restrictions.Outdated":
		_, _ = in.api.PutVM(ctx, "declared", client.VMRequest{Name: time.Now().Format("150405.000")}, client.Write{})
	case callback == "Restrictions.NamedIn": // a change that touches only one of the node's VMs
		_, _ = in.api.PutVM(ctx, "vm101", client.VMRequest{Name: time.Now().Format("150405.000")}, client.Write{})
	case field == "Upstream":
		target := client.Target{Prefix: fmt.Sprintf("2001:db8::%x", in.announced.Add(1))}
		_, _ = in.api.AddBlock(ctx, client.BlockRequest{Target: target, Reason: "abuse", Upstream: true}, client.Write{})
	case field == "Stores", field == "Blobs":
		_ = in.api.Backup(ctx, []string{in.recipient}, io.Discard)
	case field == "Routes", field == "Callers":
		_ = in.api.Get(ctx, "/v1/"+featureOf(callback), nil, nil)
	case field == "VMDetail":
		_, _ = in.api.VM(ctx, "vm101")
	case field == "NeededBy":
		_, _ = in.api.Status(ctx)
	case field == "Arriving":
		_ = in.Tell("vm102", node, "incoming")
	default:
		_ = in.api.Get(ctx, "/v1/trigger/"+callback, nil, nil)
	}
}

// awaitNamed waits until each faulty feature is named in a problem with one of these codes. The healthy feature must not be named.
func (in *injector) awaitNamed(codes ...string) {
	wait.Poll{Pause: time.Second, Limit: 3 * wait.Patience}.Succeeds(in.t, codes[0]+" names the faulty features", func() (err error) {
		var texts []string
		for _, code := range codes {
			text, failure := in.problem(code)
			texts, err = append(texts, text), errors.Join(err, failure)
		}
		text := strings.Join(texts, "\n")
		for name := range callbacksByFeature() {
			if !regexp.MustCompile(`[:,] ` + name + `\b`).MatchString(text) {
				err = errors.Join(err, fmt.Errorf("%s is missing", name))
			}
		}
		if strings.Contains(text, "healthy") {
			return errors.New(text)
		}
		return err
	})
}
