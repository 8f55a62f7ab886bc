package agent

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/palisade/palisade/agent/internal/configwatch"
	"github.com/palisade/palisade/agent/internal/lifecycle"
	"github.com/palisade/palisade/agent/internal/supervisor"
	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/cluster"
	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/internal/inventory"
	"github.com/palisade/palisade/internal/node/filestore"
)

// section returns a pointer to a struct that the whole config file can be decoded into: the fields of Config and one field for each feature
// with a section. With a single struct the decoder knows every valid key and reports the line of an unknown one. done copies the decoded
// values back into cfg and the features.
func section(cfg *Config, features []feature.Feature) (into any, done func()) {
	core := reflect.ValueOf(cfg).Elem()
	var fields []reflect.StructField
	var from []reflect.Value
	for i := range core.NumField() {
		if f := core.Type().Field(i); f.Tag.Get("toml") != "-" {
			fields, from = append(fields, reflect.StructField{Name: f.Name, Type: f.Type, Tag: f.Tag}), append(from, core.Field(i))
		}
	}
	for _, f := range features {
		if f.Config != nil {
			own := reflect.ValueOf(f.Config).Elem()
			fields = append(fields, reflect.StructField{Name: "Feature_" + f.Name, Type: own.Type(),
				Tag: reflect.StructTag(`toml:"` + f.Name + `"`)})
			from = append(from, own)
		}
	}
	file := reflect.New(reflect.StructOf(fields))
	for i, v := range from {
		file.Elem().Field(i).Set(v) // the defaults
	}
	return file.Interface(), func() {
		for i, v := range from {
			v.Set(file.Elem().Field(i))
		}
	}
}

// validateDisabled checks the names in node.disabled_features.
func validateDisabled(disabled []string, features []feature.Feature, bad func(key, format string, args ...any)) {
	var names []string
	for _, f := range features {
		names = append(names, f.Name)
	}
	slices.Sort(names)
	for _, name := range disabled {
		if !slices.Contains(names, name) {
			bad("node.disabled_features", "%q is not one of %s", name, strings.Join(names, ", "))
		}
	}
}

func validateFeatures(features []feature.Feature) (errs []error) {
	for _, f := range features {
		if f.Config == nil {
			continue
		}
		if err := f.Config.Validate(); err != nil {
			errs = append(errs, fmt.Errorf("%s.%w", f.Name, err))
		}
	}
	return errs
}

// featureParts collects the parts of all features.
type featureParts struct {
	checks    []feature.Problem
	routes    []api.Route
	details   map[string]*api.VMDetail
	needed    []func(*fsm.View) map[string][]string
	screens   []func(fsm.Op) (fsm.Op, *fsm.Error, error)
	samples   []func(*feature.Samples)
	arrivals  []func(context.Context, feature.Guest) error // see feature.Tunnels
	answers   answers
	steps     []feature.Step
	past      api.Past
	routers   api.Upstream
	days      api.TrafficDays
	callers   []callersOf
	customers *api.Customers
	host      hypervisor
	files     *filestore.Replicator
	backups   *backups
	services  []*api.Services
	discards  []discardedOf // see feature.Parts.Discarded
}

// discardedOf returns which packets of a VM were discarded.
type discardedOf = func(ctx context.Context, vm string) ([]feature.Discarded, error)

// discarded returns which packets of a VM features have discarded on this node.
func (p *featureParts) discarded(ctx context.Context, vm string) (all []feature.Discarded, err error) {
	for _, of := range p.discards {
		more, failed := of(ctx, vm)
		all, err = append(all, more...), errors.Join(err, failed)
	}
	return all, err
}

// callersOf has the callers that may use only the routes of one feature (see api.Callers), and the address of their listener.
type callersOf struct {
	*api.Callers
	feature, address string
}

// screen lets features check or replace an op. The leader calls it before it appends the op to the log.
func (p *featureParts) screen(op fsm.Op) (instead fsm.Op, refused *fsm.Error, err error) {
	for _, screen := range p.screens {
		if instead, refused, err = screen(op); instead != nil || refused != nil || err != nil {
			return instead, refused, err
		}
	}
	return nil, nil, nil
}

// neededBy returns for each node the VMs that run elsewhere but whose packets pass through that node.
func (p *featureParts) neededBy(v *fsm.View) map[string][]string {
	all := map[string][]string{}
	for _, needed := range p.needed {
		for node, vms := range needed(v) {
			all[node] = append(all[node], vms...)
		}
	}
	return all
}

// arriving returns the function that asks all features at the same time about a guest that migrates to this node; nil if no feature has
// such a check.
func (p *featureParts) arriving() func(ctx context.Context, vm inventory.VM, from string) error {
	if len(p.arrivals) == 0 {
		return nil
	}
	return func(ctx context.Context, vm inventory.VM, from string) error {
		g := feature.Guest{ID: vm.ID, Name: vm.Name, NICs: vm.NICs, From: from}
		errs := make([]error, len(p.arrivals))
		var asked sync.WaitGroup
		for i, ask := range p.arrivals {
			asked.Go(func() { errs[i] = ask(ctx, g) })
		}
		asked.Wait()
		return errors.Join(errs...)
	}
}

// newFeatures creates the parts of all features.
func (w *wiring) newFeatures(ctx context.Context, id *cluster.Identity, h *host, t *kernelTables) *featureParts {
	out := &featureParts{answers: answers{}, details: map[string]*api.VMDetail{}}
	publish := func(s *feature.Samples) { // called by loops only, so all features are known by then
		for _, take := range out.samples {
			take(s)
		}
	}
	m := w.member
	limits := &objectLimits{view: m.store.View}
	out.screens, out.checks = append(out.screens, limits.screen), append(out.checks, limits.problem())
	out.files = w.newReplicator(out)
	out.backups = &backups{
		node: w.cfg.Node.ID, version: w.version, store: m.store, members: m.cluster.Members, sealKeys: id.SealKeys, files: out.files,
	}
	maps.Copy(out.answers, w.reports.Answers())
	loops := reconcile.NewMonitor(w.metrics)
	out.checks = append(out.checks, loops.Problem())
	extras := w.nodeExtras(out, h, t)
	var all []*supervisor.Feature
	missingKinds := func() []fsm.Kind { return h.enforcer.Local().Missing }
	builtIn := []feature.Feature{lifecycle.New(), configwatch.New(w.cfg.SharedKeys()), publishKernelGaps(missingKinds)}
	for i, f := range append(builtIn, w.cfg.Features...) {
		asLeader := func(run supervisor.Runner) supervisor.Runner { return m.asLeader(afterRaise(m.store.View, run)) }
		if i < len(builtIn) { // these change only the state, and must end exemptions on time
			asLeader = m.asLeader
		}
		node := feature.Node{
			ID: w.cfg.Node.ID, DataDir: w.cfg.DataDir, Log: w.log.With("room", f.Name), Metrics: w.metrics,
			View: m.store.View, Watch: m.store.Watch, Propose: m.cluster.Propose, Ask: m.cluster.Ask, Now: m.now,
			CaughtUp: m.caughtUp, Secrets: m.secrets, Reports: w.reports, Voters: out.backups.voters,
			Doubt: w.doubt, Leaderless: m.cluster.Leaderless, Distance: m.cluster.Distance(),
			Guests: h.enforcer.Guests, Links: h.links, Publish: publish, Tables: t.forFeatures(), Extras: extras,
		}
		supervised := supervisor.New(ctx, f, supervisor.Options{
			Node: node, Loops: loops, AsLeader: asLeader,
			Disabled: slices.Contains(w.cfg.Node.DisabledFeatures, f.Name), SafeUntil: w.crashes.SafeUntil,
		})
		all = append(all, supervised)
		w.planFeature(f.Name, supervised, h, t)
		p := supervised.Parts() //nolint:contextcheck // callbacks without a context have their own deadlines
		maps.Copy(out.answers, p.Answers)
		w.reports.Add(p.Reported)
		out.addExtras(f.Name, p.Extras)
		blobs := feature.Find[feature.Hosting](p.Extras).Blobs
		out.files.Add(p.Stores, blobs) //nolint:contextcheck // reading a file has no context, so its repair has its own timeout
		out.routes = append(out.routes, p.Routes...)
		out.steps = append(out.steps, p.Steps...)
		if p.Screen != nil {
			out.screens = append(out.screens, p.Screen)
		}
		if p.Samples != nil {
			out.samples = append(out.samples, p.Samples)
		}
		if p.Discarded != nil {
			out.discards = append(out.discards, p.Discarded)
		}
		if p.VMDetail != nil {
			out.details[f.Name] = p.VMDetail
		}
		out.checks = append(out.checks, p.Problems...)
	}
	out.checks = append(out.checks, supervisor.Problems(all)...)
	return out
}

// planFeature adds the loops of a feature to the plan.
func (w *wiring) planFeature(name string, f *supervisor.Feature, h *host, t *kernelTables) {
	log := w.log.With("room", name)
	enforce := f.Enforcing(
		func(r restrict.Any) func(context.Context) error { return w.restrictionLoop(r, h, t, log) },
		func(r feature.Reconciler) func(context.Context) error { return h.enforcer.Reconcile(r, log) },
	)
	w.plan.add(stageBoot, name, f.Run)
	if enforce != nil {
		w.plan.add(stageKernel, name+" tables", enforce)
	}
	w.plan.add(stageFleet, name+" loops", w.member.afterLoad(f.RunLoops))
}
