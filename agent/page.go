package agent

import (
	"context"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/palisade/palisade/agent/enforcing"
	"github.com/palisade/palisade/agent/internal/bridgevlan"
	"github.com/palisade/palisade/agent/internal/pagenet"
	"github.com/palisade/palisade/agent/internal/standin"
	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/page"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/links"
	"github.com/palisade/palisade/internal/state/language"
	"github.com/palisade/palisade/internal/util/loop"
)

// pager serves the web page to which blocks of kind redirect send visitors. Its port is open only while the kernel has such redirects. If
// the port can't be opened, these blocks drop all packets, because a block must not let packets pass that it can't redirect.
type pager struct {
	dormant  func() bool // reports whether the tables are dormant, so that no visitor is redirected
	log      *slog.Logger
	port     uint16
	store    *fsm.Store
	enforcer *enforcing.Enforcer
	node     string
	changed  chan struct{} // signals that Run has to start or stop serving

	links       *links.Monitor
	vlans       *bridgevlan.Manager
	handshakes  pagenet.Handshakes
	unreachable atomic.Value // a string: why visitors can't reach the open port

	portMu    sync.Mutex     // guards the following three fields
	listeners []net.Listener // nil while the port is closed
	stop      func()         // ends the server of the listeners; nil until Run has started it
	ended     bool           // Run has returned

	mu      sync.Mutex
	known   map[netip.Addr]lookedUp
	problem error
}

// lookedUp is a cached result of lookup, which costs much more than sending the page.
type lookedUp struct {
	redirect page.Redirect
	ok       bool
	at       time.Time
	index    uint64 // of the state
}

const (
	pageRetry  = 5 * time.Second
	lookupKeep = time.Second
	maxLookups = 4096
)

// probe tells the enforcer whether the port is free. It is called before the enforcer runs, so that the kernel's rules need no change when
// the agent is restarted. It adds no routing rule, because the kernel routes all packets a little slower once a rule was added.
func (p *pager) probe(ctx context.Context) {
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", ":"+strconv.Itoa(int(p.port)))
	if err == nil {
		err = l.Close()
	}
	p.report(err)
}

// retry checks whether the port and its routing rules can be set up by now. It closes the port again: the enforcer opens it when needed.
func (p *pager) retry(ctx context.Context) {
	p.portMu.Lock()
	defer p.portMu.Unlock()
	if p.listeners == nil {
		closeAll(p.listen(ctx))
	}
}

// listen opens the port. If it can't, it returns nil, and redirects drop everything.
func (p *pager) listen(ctx context.Context) []net.Listener {
	listeners, err := page.Listen(ctx, p.port)
	p.report(err)
	return listeners
}

// show opens the port, or closes it. The enforcer calls it when the kernel begins to send visitors here, and after the kernel has stopped
// doing so. Visitors who connect before Run has started wait until Run serves them.
func (p *pager) show(ctx context.Context, wanted bool) {
	p.portMu.Lock()
	defer p.portMu.Unlock()
	switch {
	case wanted && p.listeners == nil && !p.ended:
		p.listeners = p.listen(ctx)
		loop.Wake(p.changed)
	case !wanted && p.listeners != nil:
		if p.stop != nil {
			p.stop()
		}
		closeAll(p.listeners)
		p.listeners, p.stop = nil, nil
	}
}

// Run serves the page while the port is open, until ctx ends. While another program has the port, Run keeps trying to open it.
func (p *pager) Run(ctx context.Context) error {
	defer p.close(ctx)
	p.stopWatching(ctx) // an agent that was killed leaves its table
	for ctx.Err() == nil {
		if err := p.serve(ctx); err != nil {
			p.show(ctx, false)
			p.report(err)
		}
		var again <-chan time.Time
		if p.Warning() != "" {
			again = time.After(pageRetry)
		}
		select {
		case <-ctx.Done():
		case <-p.changed:
		case <-again:
			p.retry(ctx)
		}
	}
	return nil
}

// close closes the port for good.
func (p *pager) close(ctx context.Context) {
	p.portMu.Lock()
	p.ended = true
	p.portMu.Unlock()
	p.show(ctx, false)
}

// serve shows the page and answers ARP for redirected VMs, until the port is closed.
func (p *pager) serve(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	vrfs := pagenet.NewVRFListener(p.port)
	p.portMu.Lock()
	listeners := p.listeners
	if listeners != nil {
		p.stop = func() {
			cancel()
			_ = vrfs.Close() // at once, because the next redirect needs the port
		}
	}
	p.portMu.Unlock()
	if listeners == nil {
		return nil
	}
	server, err := page.New(page.Options{Lookup: p.lookup, Logger: p.log})
	if err != nil {
		return err
	}
	var standing sync.WaitGroup
	standing.Go(func() {
		standin.Run(ctx, standin.Options{
			Node: p.node, Store: p.store, Logger: p.log, SetAbsent: p.setAbsent, VLANs: p.vlans.Served,
			Redirected: func(a netip.Addr) bool { _, ok := p.lookup(a); return ok && !p.dormant() },
		})
	})
	standing.Go(func() { p.watch(ctx, listeners, vrfs) })
	if err = server.Serve(ctx, append(slices.Clone(listeners), vrfs)...); ctx.Err() != nil {
		err = nil // the port was closed on purpose
	}
	cancel()
	standing.Wait()
	return err
}

func (p *pager) setAbsent(macs map[string][]fsm.MAC) {
	known := p.enforcer.Local().Absent
	absent := known.Replace(macs, slices.Equal)
	for range enforce.Changed(known, absent, slices.Equal) {
		p.enforcer.SetLocal(func(l *enforce.Local) { l.Absent = absent })
		return
	}
}

// report records whether the page can be served, and tells the enforcer.
func (p *pager) report(err error) {
	port := p.port
	if err != nil {
		port = 0
	}
	if p.enforcer.Local().PagePort != port {
		p.enforcer.SetLocal(func(l *enforce.Local) { l.PagePort = port })
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if err != nil && (p.problem == nil || p.problem.Error() != err.Error()) {
		p.log.Error("can't serve the page for redirects, so they drop everything", "err", err)
	}
	p.problem = err
}

// Warning returns why there is no page, "" if there is one.
func (p *pager) Warning() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.problem == nil {
		return ""
	}
	return "redirects drop everything, because their page can't be served: " + p.problem.Error()
}

// lookup finds the block that redirects visitors of an address, in the same way as the kernel.
func (p *pager) lookup(wanted netip.Addr) (page.Redirect, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	view := p.store.View()
	// A visitor who comes right after a new block must not get the result from before it.
	if known, ok := p.known[wanted]; ok && now.Sub(known.at) < lookupKeep && (known.ok || known.index == view.Index()) {
		return known.redirect, known.ok
	}
	if p.known == nil || len(p.known) >= maxLookups {
		p.known = map[netip.Addr]lookedUp{}
	}
	found := lookedUp{at: now, index: view.Index()}
	found.redirect, found.ok = redirectOf(view, p.enforcer.Local(), wanted)
	p.known[wanted] = found
	return found.redirect, found.ok
}

func redirectOf(view *fsm.View, local enforce.Local, wanted netip.Addr) (page.Redirect, bool) {
	const tcp, http = 6, 80
	// The visitor's own address is left out: if a stricter block matched it, the kernel would not have sent the visitor here.
	e := enforce.Explain(view, local, fsm.Packet{Dst: wanted, Protocol: tcp, DstPort: http})
	if e.Verdict != fsm.VerdictRedirect {
		return page.Redirect{}, false
	}
	b, ok := view.Block(e.Holds[0].Block)
	if !ok {
		return page.Redirect{}, false
	}
	account := b.Target.Account
	if vms := slices.Collect(view.VMsWithin(netip.PrefixFrom(wanted, wanted.BitLen()))); len(vms) == 1 {
		account = vms[0].ConfirmedOwner()
	}
	s := language.SuspensionFor(view, account, b.Reason)
	return page.Redirect{To: b.RedirectTo, Title: s.Title, Text: s.Text, Link: s.Link, Language: s.Language}, true
}
