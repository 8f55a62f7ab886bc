package placement

import (
	"context"
	"crypto/ecdh"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"net/netip"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/palisade/palisade/apphost/entryhost"
	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/apphost/tunnel"
	"github.com/palisade/palisade/enforce/page"
	"github.com/palisade/palisade/internal/util/loop"
)

const (
	// saveEvery is how often the endpoints of the backs are checked and saved.
	saveEvery = time.Second
	// applyEvery is how often the fronts are compared with their orders, and what failed is tried again.
	applyEvery = 5 * time.Second
)

// proxies runs the proxies of all apps on this entry host. They share listeners and the table of nftables.
type proxies struct {
	dir     string
	log     *slog.Logger
	changed func()
	wake    chan struct{}

	sites entryhost.Sites

	lock sync.Mutex
	want Orders
	open map[string]*proxy // by id

	// Only run uses these.
	ways      []entryhost.Way // as last set
	listen    []string
	hasRules  bool                      // the rules for ways and listen are in the kernel
	cleared   bool                      // the devices that a crashed unit has left were removed
	endpoints map[string]netip.AddrPort // of the backs by key, as an earlier unit has saved them
	saved     map[string]netip.AddrPort
	counters  map[netip.Addr]uint64 // the last result of entryhost.Forwarded for the present rules
}

type proxy struct {
	want      Proxy
	link      *tunnel.Tunnel // nil until it could be opened
	balancer  *entryhost.Balancer
	lines     lines
	forwarded map[string]uint64 // bytes to the internet and to linked VMs, by the id of the back
	state     hostapi.State
	reason    string
	domains   []hostapi.DomainState
}

func newProxies(dir string, log *slog.Logger, changed func()) *proxies {
	return &proxies{dir: dir, log: log, changed: changed, wake: make(chan struct{}, 1), open: map[string]*proxy{},
		endpoints: map[string]netip.AddrPort{}}
}

func (f *proxies) set(o Orders) {
	f.lock.Lock()
	defer f.lock.Unlock()
	f.want = o
	if err := f.sites.SetCertificates(o.Certificates, o.Thumbprint); err != nil {
		f.log.Error("use the certificates of domains", "err", err)
	}
	loop.Wake(f.wake)
}

func (f *proxies) places(after uint64) []hostapi.Place {
	f.lock.Lock()
	defer f.lock.Unlock()
	var all []hostapi.Place
	for _, w := range f.want.Fronts {
		p := hostapi.Place{ID: w.ID, State: hostapi.Starting}
		if o := f.open[w.ID]; o != nil {
			p.State, p.Reason, p.Domains, p.Log = o.state, o.reason, o.domains, o.lines.after(after)
			p.Backs, p.Used.Requests = o.balancer.States()
			if o.link != nil {
				p.Workers = o.want.Workers // a tunnel is open only while its rules are set
				o.count(&p)
			}
		}
		all = append(all, p)
	}
	return all
}

// count adds what went through the tunnel, and what was forwarded for each back.
func (o *proxy) count(p *hostapi.Place) {
	for _, peer := range o.link.Peers() {
		p.Used.Sent, p.Used.Received = p.Used.Sent+peer.Sent, p.Used.Received+peer.Received
	}
	for i := range p.Backs {
		p.Backs[i].Sent += o.forwarded[p.Backs[i].ID]
	}
}

func (f *proxies) run(ctx context.Context) {
	f.loadEndpoints()
	tick := time.NewTicker(saveEvery)
	defer tick.Stop()
	for applied := (time.Time{}); ctx.Err() == nil; {
		select {
		case <-f.wake:
		case now := <-tick.C:
			f.saveEndpoints()
			f.resetSilent(ctx, now)
			if now.Sub(applied) < applyEvery {
				continue
			}
		case <-ctx.Done():
		}
		applied = time.Now()
		f.lock.Lock()
		want := f.want
		f.lock.Unlock()
		if ctx.Err() != nil {
			want = Orders{}
		}
		f.countForwarded(ctx) // first, because new rules begin at zero
		f.apply(context.WithoutCancel(ctx), want)
	}
}

// apply opens, changes and closes fronts until they match the orders. The next call tries again what has failed.
func (f *proxies) apply(ctx context.Context, orders Orders) {
	f.lock.Lock()
	defer f.lock.Unlock()
	before, want := f.states(), orders.Fronts
	var sites []entryhost.Site
	var owners []*proxy   // of sites
	own := map[int]bool{} // sites at an app's own port
	var ways []entryhost.Way
	var listen []string
	for _, w := range want {
		ways = append(ways, entryhost.Way{Device: entryhost.Device(w.ID), Egress: w.Egress, Links: w.Links, Workers: w.Workers})
		if w.Worker {
			continue
		}
		listen = append(listen, w.Listen)
		for _, site := range f.sites.DomainSites(&w.Front, nil) {
			if !slices.Contains(listen, site.Listen) {
				listen = append(listen, site.Listen)
			}
		}
	}
	for id, p := range f.open {
		if !slices.ContainsFunc(want, func(w Proxy) bool { return w.ID == id }) {
			p.balancer.Set(nil)
			p.close()
			delete(f.open, id)
		}
	}
	// The rules are set before the devices exist, and removed after them: they keep the apps out of this machine's networks.
	err := f.setRules(ctx, ways, listen)
	for _, w := range want {
		p := f.open[w.ID]
		if p == nil {
			p = f.newPlace()
			f.open[w.ID] = p
		}
		p.state, p.reason = hostapi.Running, ""
		if err != nil {
			p.close()
			p.fail(err)
		} else if err := f.connect(p, w); err != nil {
			p.fail(err)
		}
		p.domains = nil
		for _, name := range w.Domains {
			p.domains = append(p.domains, hostapi.DomainState{Name: name, Secure: f.sites.Secure(name)})
		}
		var handler http.Handler = p.balancer
		if s := w.Suspended; w.Worker || s != nil && s.Title == "" {
			continue
		} else if s != nil {
			handler = page.Redirect{Title: s.Title, Text: s.Text, Link: s.Link, Language: s.Language}
		}
		own[len(sites)] = true
		sites = append(sites, entryhost.Site{Listen: w.Listen, Names: w.Names, Handler: f.sites.OwnPort(w.Domains, handler)})
		sites = append(sites, f.sites.DomainSites(&w.Front, handler)...)
		for len(owners) < len(sites) {
			owners = append(owners, p)
		}
	}
	for i, err := range f.sites.Set(sites) { //nolint:contextcheck // sites end by themselves
		if p := owners[i]; own[i] {
			p.fail(err)
		} else { // visitors still reach it at its own port
			p.domains, p.reason = nil, hostapi.CleanLine(err.Error())
		}
	}
	if !maps.Equal(before, f.states()) {
		f.changed()
	}
}

func (f *proxies) newPlace() *proxy {
	p := &proxy{balancer: entryhost.New()}
	p.balancer.Changed = f.changed
	p.balancer.Note = func(text string) {
		p.lines.add(logPrefix + text)
		f.changed()
	}
	return p
}

func (f *proxies) setRules(ctx context.Context, ways []entryhost.Way, listen []string) error {
	if !f.cleared { // while the rules for these devices still exist
		if err := tunnel.RemoveLeft(entryhost.DevicePrefix); err != nil {
			return err
		}
		f.cleared = true
	}
	if f.hasRules && reflect.DeepEqual(ways, f.ways) && slices.Equal(listen, f.listen) && (len(ways) == 0 || entryhost.HasRules(ctx)) {
		return nil
	}
	if err := entryhost.SetWays(ctx, ways, listen); err != nil {
		f.hasRules = false
		return err
	}
	f.hasRules, f.ways, f.listen, f.counters = true, ways, listen, nil
	return nil
}

// states returns a summary of each place; a change in it is reported at once. It includes the backs, because a front without a working
// back can't answer visitors.
func (f *proxies) states() map[string]string {
	all := map[string]string{}
	for id, p := range f.open {
		backs, _ := p.balancer.States()
		for _, b := range backs {
			all[id] += fmt.Sprint(b.ID, b.Up, b.Drain, " ")
		}
		all[id] += fmt.Sprint(p.state, p.reason, p.domains, p.want.Workers)
	}
	return all
}

func (o *proxy) fail(err error) {
	o.state, o.reason = hostapi.Failed, hostapi.CleanLine(err.Error())
}

func (o *proxy) close() {
	if o.link != nil {
		o.link.Close()
		o.link = nil
	}
}

// connect opens the tunnel and sets its peers.
func (f *proxies) connect(p *proxy, w Proxy) error {
	if p.want.Tunnel != w.Tunnel || !reflect.DeepEqual(p.want.Addresses, w.Addresses) {
		p.close()
	}
	p.want = w
	if p.link == nil {
		key, err := ecdh.X25519().NewPrivateKey(w.Key)
		if err != nil {
			return err
		}
		if p.link, err = tunnel.Open(tunnel.Options{Name: entryhost.Device(w.ID), Key: key, Port: w.Tunnel, Addresses: w.Addresses,
			Log: f.log}); err != nil {
			return err
		}
	}
	var peers []tunnel.Peer
	var backs []entryhost.Replica
	for _, b := range w.Backs {
		peers = append(peers, tunnel.Peer{Key: b.Key, Endpoint: f.endpoints[b.Key.String()], Allowed: hosts(b.Addresses)})
		if len(b.Addresses) > 0 {
			backs = append(backs, entryhost.Replica{
				ID: b.ID, Address: netip.AddrPortFrom(b.Addresses[0], b.Port), Drain: b.Drain,
				NotReady: netip.AddrPortFrom(b.Addresses[0], hostapi.NotReadyPort),
			})
		}
	}
	for _, l := range w.Links {
		peers = append(peers, tunnel.Peer{Key: l.Key, Endpoint: f.endpoints[l.Key.String()], Allowed: hosts([]netip.Addr{l.Address})})
	}
	err := p.link.SetPeers(peers)
	p.balancer.SetTimeout(hostapi.TimeoutOf(w.Timeout))
	p.balancer.SetCookie(w.Cookie)
	p.balancer.Set(backs)
	return err
}
