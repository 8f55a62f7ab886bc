package agent

import (
	"context"
	"crypto/tls"
	"net"
	"net/netip"
	"path/filepath"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/palisade/palisade/agent/certs"
	"github.com/palisade/palisade/agent/guests"
	"github.com/palisade/palisade/agent/internal/crashes"
	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/schedule"
	"github.com/palisade/palisade/agent/trail"
	"github.com/palisade/palisade/agent/watchdog"
	"github.com/palisade/palisade/cluster"
	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/internal/inventory"
	"github.com/palisade/palisade/internal/node/nodereport"
	"github.com/palisade/palisade/internal/state/dependency"
	"github.com/palisade/palisade/internal/state/fleetconfig"
	"github.com/palisade/palisade/internal/state/syncstate"
	"github.com/palisade/palisade/internal/util/configtype"
	"github.com/palisade/palisade/internal/util/logs"
	"github.com/palisade/palisade/web"
)

// wiring is shared by the steps that create the parts of an agent.
type wiring struct {
	*Agent
	member  *member
	reports *nodereport.Exchange
	plan    plan            // what runs
	vitals  watchdog.Vitals // functions that the watchdog calls; each step sets those of its own parts
	metrics *prometheus.Registry

	optional     optionalParts
	certificates adminCertificates
	crashes      *crashes.Recorder
}

// wire creates all parts, each after those that it needs, and returns the plan by which they run. It starts none of them, but it begins to
// read the state from the disk.
func (a *Agent) wire(ctx context.Context, id *cluster.Identity, fatal func(error)) (_ *plan, err error) {
	w := &wiring{Agent: a, metrics: prometheus.NewRegistry()}
	defer func() {
		if err != nil {
			w.plan.discard()
		}
	}()
	w.metrics.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	l, err := w.openListeners(ctx) // fails if another agent runs, before anything else is touched
	if err != nil {
		return nil, err
	}
	w.crashes = crashes.Start(a.cfg.DataDir, a.log)
	w.plan.closeLater(w.crashes)
	w.plan.add(stageBoot, "memory", w.crashes.WatchMemory)
	hooks := new(callbacks)
	if w.member, err = w.newMember(id, hooks, fatal); err != nil {
		return nil, err
	}
	audit := w.newTrail()                       // before Load, which drops old audit records from the state unless the trail holds them
	go func() { _ = w.member.cluster.Load() }() // reads the disk while this goroutine reads the kernel
	t, adopted, err := w.openTables(ctx)
	if err != nil {
		return nil, err
	}
	hooks.adoptedIndex = adopted.Index
	w.lockRulesAtStop()
	h, err := w.newHost(ctx, t, adopted)
	if err != nil {
		return nil, err
	}
	w.reports = w.newExchange()
	features := w.newFeatures(ctx, id, h, t)
	hooks.screen = features.screen
	observer, err := w.newObserver(h, features)
	if err != nil {
		return nil, err
	}
	w.newRegistrar(id, h, observer, l.own)
	w.newScheduler(h)
	dependency.Agent.Declare(features.answers, w.dependencies)
	features.checks = append(w.namingBlocks(features.checks), w.certificates.problems()...)
	health := w.newWatchdog(h, append(t.passive.Problems(), features.checks...))

	report := &reporter{
		node: a.cfg.Node.ID, version: a.version, log: a.log,
		enforcer: h.enforcer, vitals: &w.vitals, problems: health.Problems, audit: audit, answers: features.answers,
		view: w.member.store.View, discarded: features.discarded,
	}
	hooks.answer = report.Report
	provider, err := newOIDC(a.cfg.API.OIDC, &w.optional)
	if err != nil {
		return nil, err
	}
	bundle := &bundler{
		cfg: a.cfg, version: a.version, member: w.member, host: h, tables: t, problems: health.Problems,
		metrics: w.metrics, recent: a.recent, scrub: logs.NewScrubber(),
	}
	callers := w.listenCallers(ctx, features.callers, certs.TLS(l.own.Get))
	w.listenCustomers(ctx, features.customers, l.tls)
	w.plan.add(stageAPI, "optional parts", w.optional.run)
	m := w.member
	api, err := httpapi.New(api.Options{
		Backend: backend{m.store, m.cluster, m.sightings}, Audit: audit, DebugBundle: bundle.Write, LibvirtHook: a.libvirtHook(observer, m.store),
		Backups:  features.backups,
		HandOver: features.files.HandOver,
		Routes:   features.routes, Callers: callers, NeededBy: features.neededBy, VMDetails: features.details,
		Past: features.past, Upstream: features.routers, Services: features.services, Customers: features.customers,
		UI: web.Handler(), OIDC: provider, Proxies: configtype.Prefixes(a.cfg.API.Proxies), TrafficDays: features.days,
		Registry: w.metrics, Logger: a.log.With("room", "api"), Version: a.version,
	})
	if err != nil {
		return nil, err
	}
	report.answers.addOwn(h.enforcer, api, report.log)
	report.answers.add(fleetconfig.AskSeal.By(fleetconfig.Sealer{View: m.store.View, Screen: features.screen, Secrets: m.secrets}.Answer))
	w.plan.add(stageAPI, "api", func(ctx context.Context) error { return api.Serve(ctx, l.tcp, l.socket) })
	w.plan.look = a.lookAround(m.cluster, h.enforcer)
	return &w.plan, nil
}

// listeners has the API's listeners.
type listeners struct {
	socket net.Listener
	tcp    []net.Listener
	// own is the certificate that the fleet's authority has signed. The listeners for callers of features use it, and those of the API
	// for the names that the administrator's certificate lacks.
	own *certs.Fleet
	tls *tls.Config // of the API
}

func (w *wiring) openListeners(ctx context.Context) (l listeners, err error) {
	if l.own, err = certs.NewFleet(filepath.Join(w.cfg.DataDir, identityDir)); err != nil {
		return l, err
	}
	l.tls = certs.TLS(l.own.Get)
	if w.cfg.API.TLSCert != "" {
		l.tls = certs.TLS(w.certificate("api", w.cfg.API.TLSCert, w.cfg.API.TLSKey).Or(l.own))
	}
	if l.socket, err = listenSocket(ctx, w.cfg.API.Socket); err != nil {
		return l, err
	}
	w.plan.undo = append(w.plan.undo, func() { _ = l.socket.Close() })
	if l.tcp, err = w.listenAPI(ctx, l.tls); err != nil {
		return l, err
	}
	w.plan.undo = append(w.plan.undo, func() { closeAll(l.tcp) })
	return l, nil
}

// newTrail creates the keeper of the audit on this node's disk.
func (w *wiring) newTrail() *trail.Keeper {
	m, log := w.member, w.log.With("room", "audit")
	files := w.cfg.audit(log)
	files.IsBilling = func(actor string) bool { return syncstate.ScopeOf(m.store.View(), actor) == fsm.ScopeBilling }
	k := trail.New(trail.Options{
		Files: files, Node: w.cfg.Node.ID, Store: m.store, CaughtUp: m.caughtUp,
		Members: m.cluster.Members, Ask: m.cluster.Ask, Propose: m.cluster.Propose, Registry: w.metrics, Logger: log,
	})
	w.plan.add(stageFleet, "audit", k.Run)
	w.vitals.Audit = k.Warning
	return k
}

// newObserver creates the observer, which knows the guests on this node, and the parts that it needs.
func (w *wiring) newObserver(h *host, features *featureParts) (*guests.Observer, error) {
	m, log := w.member, w.log.With("room", "inventory")
	config := w.cfg.Inventory
	registry := inventory.Registry{Node: w.cfg.Node.ID, Store: m.store, CaughtUp: m.caughtUp}
	config.Incus.Registry, config.Proxmox.Registry, config.Libvirt.Registry = registry, registry, registry
	driver, err := config.newDriver(log, h.links.Hints)
	if err != nil {
		return nil, err
	}
	features.host.driver.Store(&driver)
	if source, ok := driver.(interface{ VLANs() map[string][]uint16 }); ok {
		h.vlans.Configured = source.VLANs
	}
	binder := guests.NewBinder(m.store, h.links, h.enforcer.SetLocal)
	o := guests.New(guests.Options{
		Node: w.cfg.Node.ID, Store: m.store, CaughtUp: m.caughtUp, Fleet: m.cluster, Kernel: h.enforcer, Binder: binder, Driver: driver,
		Links: h.links, Networks: h.devices.Networks, Arriving: features.arriving(), Distance: m.cluster.Distance(), Logger: log,
	})
	h.devices.Changed = o.Relabel
	w.plan.add(stageKernel, "taps", binder.Run)
	w.plan.add(stageFleet, "inventory", o.Run)
	w.vitals.InventoryFailing, w.vitals.Unprepared = o.Unreadable, o.Unprepared
	w.vitals.AddressesFailing = o.UnreadableAddresses
	w.vitals.RunningTwice = o.RunningTwice
	features.answers.add(o.PlatformOwners())
	features.answers.add(o.OverridingOwner())
	features.checks = append(features.checks, w.prefixProblem(o.TakenIDs), feature.Problem{
		Code: "vm_owner_restored", Severity: fsm.Warning, Look: o.DoubtedOwners,
		Advice: "Correct the VM's owner tag. If the tag is right, confirm it with palisade vm set VM --owner ACCOUNT.",
	})
	w.metrics.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "palisade_inventory_running_vms",
		Help: "Number of running VMs that this node's hypervisor lists; NaN while the agent has no complete list."}, o.RunningVMs))
	w.vitals.SharedAddress = (&watchdog.Shared{Store: m.store, Node: w.cfg.Node.ID, Refused: o.RefusedHints}).Problem
	return o, nil
}

// newRegistrar creates the parts that keep this node's entry in the registry and its certificates up to date.
func (w *wiring) newRegistrar(id *cluster.Identity, h *host, o *guests.Observer, api *certs.Fleet) {
	m := w.member
	r := &registrar{
		log: w.log.With("room", "registrar"), cfg: w.cfg, version: w.version,
		store: m.store, propose: m.cluster.Propose, enforcer: h.enforcer, taps: o.Taps, generation: id.Generation, routes: &h.routes,
	}
	renewer := certs.NewRenewer(certs.Options{
		Store: m.store, Cluster: m.cluster, API: api, Names: func() ([]string, []netip.Addr) { return w.apiNames(r) },
		AuthorityFile: w.cfg.CAFile(), Logger: w.log.With("room", "certificates"),
	})
	w.plan.add(stageFleet, "registrar", m.afterLoad(r.Run))
	w.plan.add(stageFleet, "certificates", renewer.Run)
}

// newScheduler creates the parts that start and end blocks at their due times and that forget deleted VMs.
func (w *wiring) newScheduler(h *host) {
	m := w.member
	forgetter := &schedule.Forgetter{
		Store: m.store, Leads: m.leads, Clock: m.clock, Propose: m.cluster.Propose, Logger: w.log.With("room", "forgetter"),
	}
	scheduler := schedule.New(schedule.Options{
		Node: w.cfg.Node.ID, Store: m.store, Status: m.cluster.Status, Clock: m.clock, Propose: m.cluster.Propose,
		Started: func(ids map[string]struct{}) {
			h.enforcer.SetLocal(func(l *enforce.Local) { l.Started = ids })
		},
		Enforced: func() uint64 {
			blocks, _ := h.enforcer.Standing()
			lists, _ := h.lists.Standing() // lists are loaded by a loop of their own
			return min(blocks, lists)
		},
		WaitEnforced: h.enforcer.WaitEnforced, Elements: h.enforcer.CountElements,
		Registry: w.metrics, Logger: w.log.With("room", "scheduler"),
	})
	w.plan.add(stageFleet, "scheduler", scheduler.Run)
	w.plan.add(stageFleet, "forgetter", forgetter.Run)
}
