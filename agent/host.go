package agent

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/palisade/palisade/agent/enforcing"
	"github.com/palisade/palisade/agent/guests"
	"github.com/palisade/palisade/agent/internal/bridgevlan"
	"github.com/palisade/palisade/agent/internal/pagenet"
	"github.com/palisade/palisade/agent/internal/passive"
	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/links"
	"github.com/palisade/palisade/agent/ruleset"
	"github.com/palisade/palisade/agent/watchdog"
	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/canary"
	"github.com/palisade/palisade/enforce/nft"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/linux/datadir"
	"github.com/palisade/palisade/internal/linux/routes"
	netlinks "github.com/palisade/palisade/internal/node/links"
)

// kernelTables are the connections to this node's nftables tables. The tables keep their rules when the connections are closed.
type kernelTables struct {
	blocks   *nft.Kernel
	lists    *nft.Lists
	changes  *nft.Changes
	passive  *passive.Switch
	ofLinks  *nft.Tables // those tables of features that are never dormant
	declared *nft.Tables // tables that features declare
}

// lockRulesAtStop keeps libvirt's hook waiting from the end of the API until the agent has stopped. Without the socket, the hook would
// write rules, and the agent would take that for damage and undo it.
func (w *wiring) lockRulesAtStop() {
	const patience = 2 * time.Second // while the socket is open, others hold the lock only for a moment
	lock := new(takenLock)
	w.plan.closeLater(lock)
	w.plan.add(stageLock, "lock", func(ctx context.Context) error {
		<-ctx.Done()
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), patience)
		defer cancel()
		lock.unlock, _ = datadir.LockRules(ctx, w.cfg.DataDir) // the agent must stop in any case
		return nil
	})
}

// takenLock releases a lock, if it was taken, when it is closed.
type takenLock struct{ unlock func() }

func (l *takenLock) Close() error {
	if l.unlock != nil {
		l.unlock()
	}
	return nil
}

// openTables connects to the tables. If the kernel has no rules, it loads the saved ones. held describes the rules that the kernel has
// then.
func (w *wiring) openTables(ctx context.Context) (t *kernelTables, adopted nft.Contents, err error) {
	unlock, err := datadir.LockRules(ctx, w.cfg.DataDir)
	if err != nil {
		return nil, adopted, err
	}
	defer unlock() // from now on, the open socket keeps libvirt's hook from writing rules
	changes := nft.NewChanges()
	t = &kernelTables{changes: changes, passive: w.newPassive(changes, w.log.With("room", "passive"))}
	o := nft.Options{Changes: changes, Dormancy: t.passive, Logger: w.log}
	if t.blocks, t.lists, err = openBlocking(o); err != nil {
		return nil, adopted, err
	}
	w.plan.closeLater(t.blocks, t.lists)
	if _, err := loadSaved(ctx, w.cfg, t.blocks, t.lists, tables("boot", o)); err != nil {
		// This is not a reason to stop: the kernel gets the rules as soon as this node has caught up with the fleet.
		w.log.Error("the saved ruleset is not loaded", "err", err)
	}
	adopted, known := t.blocks.Contents()
	if !known { // there was nothing to load, or the kernel had rules already
		if adopted, err = t.blocks.Adopt(ctx); err != nil {
			return nil, adopted, fmt.Errorf("adopt the kernel's rules: %w", err)
		}
	}
	w.log.Info("adopted the kernel's rules", "index", adopted.Index, "elements", len(adopted.Elements), "intact", adopted.Intact)
	t.declared = nft.NewTables(tables("tables", o))
	o.Dormancy = nil
	t.ofLinks = nft.NewTables(tables("tables", o))
	w.plan.closeLater(t.declared, t.ofLinks)
	return t, adopted, nil
}

func (t *kernelTables) forFeatures() feature.Tables {
	return feature.Tables{New: func(name string) feature.Table {
		if passive.OfLinks("palisade_" + name) {
			return t.ofLinks.Open(name)
		}
		return t.declared.Open(name)
	}}
}

// host has the parts that enforce blocks and lists on this node, and those that watch its network interfaces.
type host struct {
	enforcer   *enforcing.Enforcer
	lists      *enforcing.Lists
	links      *netlinks.Monitor
	routes     routes.Tracker
	devices    *links.Devices
	flowtables *links.Flowtables
	vlans      *bridgevlan.Manager
}

func (w *wiring) newHost(ctx context.Context, t *kernelTables, adopted nft.Contents) (*host, error) {
	missing, err := t.blocks.Missing(ctx)
	if err != nil {
		return nil, fmt.Errorf("ask the kernel which features it supports: %w", err)
	}
	m, log, h := w.member, w.log, new(host)
	saver := ruleset.NewSaver(log.With("room", "boot"), w.cfg.bootDir(), adopted, m.caughtUp)
	incidents := watchdog.NewIncidents(log.With("room", "incidents"), w.cfg.Node.ID, m.cluster.Propose)
	var probed []enforce.Element // what the canary sends packets to
	if w.cfg.Canary.Mode == canaryOn {
		probed = canary.Elements()
	}
	h.lists = enforcing.NewLists(enforcing.ListsOptions{
		Store: m.store, CaughtUp: m.caughtUp, Kernel: passiveLists{savedLists{t.lists, saver}, t.passive}, TimesDir: w.cfg.bootDir(),
		Intact:    adopted.Intact,
		Loose:     func() map[string]error { return h.devices.WithNew(t.lists.Unenforced()) },
		Incidents: incidents, Registry: w.metrics, Logger: log.With("room", "lists"),
	})
	var announcer *guests.Announcer
	pages := &pager{
		log: log.With("room", "page"), port: w.cfg.Redirect.Port, node: w.cfg.Node.ID, store: m.store, dormant: t.passive.Dormant,
		changed: make(chan struct{}, 1), handshakes: pagenet.Handshakes{Table: t.declared.Open("page"), Port: w.cfg.Redirect.Port},
	}
	h.vlans = bridgevlan.New()
	h.enforcer = enforcing.New(enforcing.Options{
		Node: w.cfg.Node.ID, Store: m.store, CaughtUp: m.caughtUp, Kernel: passiveKernel{savedKernel{t.blocks, saver}, t.passive},
		Adopted:  adopted,
		TimesDir: w.cfg.bootDir(), ProxmoxPrefix: w.cfg.Inventory.proxmoxPrefix(), Answering: h.vlans.SetNeeded,
		Lists: h.lists, Missing: missing, Canary: probed, Now: m.now, ShowPage: pages.show, Venet: w.cfg.Inventory.hasOpenVZ(),
		Loose:     func() map[string]error { return h.devices.WithNew(t.blocks.Unenforced()) },
		Passive:   t.passive.Why,
		Blocked:   saver.Blocked,
		Freed:     func(macs []fsm.MAC) { announcer.Freed(macs) },
		Incidents: incidents, Registry: w.metrics, Logger: log.With("room", "enforcer"),
	})
	announcer = guests.NewAnnouncer(log.With("room", "announcer"), w.cfg.Node.ID, m.store.View, h.enforcer)
	h.links = netlinks.New(log.With("room", "links")) // the parts below subscribe to it before it runs
	bridges := links.NewBridges(h.links, h.enforcer.SetBridges)
	h.devices = links.NewDevices(log.With("room", "devices"), h.links, t.blocks, h.lists)
	h.devices.Routes = &h.routes
	w.plan.closeLater(&h.routes)
	h.flowtables = links.NewFlowtables(links.FlowtablesOptions{
		List: t.blocks.Flowtables, Links: h.links, Routes: &h.routes, Guests: h.enforcer.Guests, Logger: log.With("room", "watchdog"),
	})

	w.plan.add(stageBoot, "boot ruleset", saver.Run)
	w.plan.add(stageKernel, "enforcer", h.enforcer.Run)
	w.plan.add(stageKernel, "lists", h.lists.Run)
	if w.cfg.Nftables.Events {
		log.Warn("nftables.events has no effect: the agent checks its tables every 50 ms. Remove the key from the config")
	}
	w.plan.add(stageKernel, "links", h.links.Run)
	w.plan.add(stageKernel, "bridges", bridges.Run)
	w.plan.add(stageKernel, "devices", h.devices.Run)
	w.plan.add(stageFleet, "drops", h.enforcer.Series().Run)
	w.plan.add(stageFleet, "announcer", announcer.Run)
	w.plan.add(stageFleet, "incidents", incidents.Run)
	w.vitals.BootRuleset = func() string { return cmp.Or(saver.Warning(), h.enforcer.Unsaved()) }
	h.vlans.Links, h.vlans.Dormant = h.links.All, t.passive.Dormant
	w.plan.add(stageFleet, "bridge VLANs", h.vlans.Run)
	pages.links, pages.vlans = h.links, h.vlans
	w.addPager(ctx, pages, h.enforcer)
	w.addProxyPorts(h, t)
	w.newCanary(h.enforcer, incidents, t.passive)
	return h, nil
}

// addPager connects the web server for the page that visitors of redirected targets see.
func (w *wiring) addPager(ctx context.Context, p *pager, e *enforcing.Enforcer) {
	p.enforcer = e
	p.probe(ctx)
	w.plan.undo = append(w.plan.undo, func() { p.close(ctx) })
	w.plan.add(stageFleet, "page", p.Run)
	w.vitals.Page = func() string { return cmp.Or(p.Problem(), p.vlans.Problem()) }
}

// newCanary creates the canary, which tests whether the kernel drops blocked packets.
func (w *wiring) newCanary(e *enforcing.Enforcer, incidents *watchdog.Incidents, p *passive.Switch) {
	o := watchdog.CanaryOptions{
		Ready: func() bool { enforced, _ := e.Standing(); return enforced > 0 && !p.Dormant() }, Tell: incidents.Tell, Registry: w.metrics,
		Logger: w.log.With("room", "canary"),
	}
	if w.cfg.Canary.Mode == canaryOn {
		o.Prober = canary.New(canary.Options{})
	}
	c := watchdog.NewCanary(o)
	w.plan.add(stageFleet, "canary", c.Run)
	w.vitals.Passing, w.vitals.Blind = c.Passing, c.Failing
}
