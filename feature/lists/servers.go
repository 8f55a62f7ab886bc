package lists

import (
	"context"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/nodereport"
	"github.com/palisade/palisade/internal/state/dependency"
	"github.com/palisade/palisade/internal/util/supervise"
	"github.com/palisade/palisade/internal/util/text"
)

const (
	lookupEvery   = 5 * time.Minute
	lookupTimeout = 6 * time.Second // long enough to try a second name server
	// A name keeps its former addresses for addressLifetime, because many services answer with changing parts of a pool. maxAddresses
	// limits what the owner of a name can keep out of feeds.
	addressLifetime = 24 * time.Hour
	maxAddresses    = 32

	feedServer = "a feed's server"
)

// server is an address or network of a dependency.Server.
type server struct {
	Role   string
	Prefix netip.Prefix
}

// askServers asks a node for the servers that it needs.
const askServers fsm.Question[struct{}, []server] = "list_servers"

func serversSection() nodereport.Section {
	return nodereport.While(hasFeeds, askServers.Ask(struct{}{}))
}

// serverTracker knows the addresses of the servers that this node needs, and reports blocks on them.
type serverTracker struct {
	node    *feature.Node
	lookup  func(ctx context.Context, network, host string) ([]netip.Addr, error)
	current atomic.Pointer[[]server]
	blocked atomic.Value // the text of the problem

	refreshing sync.Mutex
	names      map[string]*resolvedName
}

type resolvedName struct {
	due  time.Time // of the next lookup
	seen map[netip.Addr]time.Time
}

func newServerTracker(n *feature.Node) *serverTracker {
	t := &serverTracker{node: n, lookup: net.DefaultResolver.LookupNetIP}
	t.current.Store(new([]server))
	return t
}

func (t *serverTracker) run(ctx context.Context) error {
	return reconcile.Loop{
		Node: t.node, Every: time.Minute, Pause: 5 * time.Second,
		While: func(v *fsm.View) bool { return hasFeeds(v) || v.CountActive() > 0 },
		Events: func(e *fsm.Event) bool {
			return e.List != nil || e.Block != nil && e.Block.Target.List != "" || t.problem(time.Time{}) != ""
		},
		Reconcile: func(ctx context.Context) (time.Duration, error) { return reconcile.Idle, t.refresh(ctx, time.Now()) },
	}.Run(ctx)
}

// refresh reads this node's dependencies again, and looks up the names that are due.
func (t *serverTracker) refresh(ctx context.Context, now time.Time) error {
	t.refreshing.Lock()
	defer t.refreshing.Unlock()
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	configured, err := dependency.Collect(func(q fsm.Query) (fsm.Report, error) { return t.node.Ask(ctx, t.node.ID, q) })
	if err != nil {
		return err
	}
	hasLists := false
	for list := range t.node.View().Lists("") {
		hasLists = true
		configured = append(configured, dependency.At(feedServer, list.Source.URL))
	}
	if hasLists { // other fleets are spared the lookups
		t.resolve(ctx, configured, now)
	}
	var found []server
	for _, s := range configured {
		for _, p := range t.prefixesOf(s.Host) {
			if one := (server{s.Role, p}); !slices.Contains(found, one) {
				found = append(found, one)
			}
		}
	}
	t.current.Store(&found)
	t.blocked.Store(blockedServers(t.node.View(), found))
	return nil
}

// resolve looks up the servers' names in parallel, and forgets all other names.
func (t *serverTracker) resolve(ctx context.Context, configured []dependency.Server, now time.Time) {
	names := map[string]*resolvedName{}
	var lookups sync.WaitGroup
	for _, s := range configured {
		if s.Host == "" || literal(s.Host).IsValid() || names[s.Host] != nil {
			continue
		}
		name := t.names[s.Host]
		if name == nil {
			name = &resolvedName{seen: map[netip.Addr]time.Time{}}
		}
		names[s.Host] = name
		if now.Before(name.due) {
			continue
		}
		name.due = now.Add(time.Minute / 2)
		lookups.Go(func() {
			defer supervise.Recover(ctx)
			if addresses, err := t.lookup(ctx, "ip", s.Host); err == nil { // otherwise the known addresses stay
				name.update(addresses, now)
			}
		})
	}
	lookups.Wait()
	t.names = names
}

func (n *resolvedName) update(addresses []netip.Addr, now time.Time) {
	n.due = now.Add(lookupEvery)
	for _, a := range addresses {
		n.seen[a.Unmap()] = now
	}
	newestFirst := slices.SortedFunc(maps.Keys(n.seen), func(a, b netip.Addr) int { return n.seen[b].Compare(n.seen[a]) })
	for i, a := range newestFirst {
		if i >= maxAddresses || now.Sub(n.seen[a]) > addressLifetime {
			delete(n.seen, a)
		}
	}
}

func (t *serverTracker) prefixesOf(host string) (all []netip.Prefix) {
	if name := t.names[host]; name != nil {
		for _, a := range slices.SortedFunc(maps.Keys(name.seen), netip.Addr.Compare) {
			all = append(all, single(a))
		}
	} else if p := literal(host); fsm.CheckPrefix("", p) == nil { // proxies = ["0.0.0.0/0"] must not empty all feeds
		all = append(all, p)
	}
	return all
}

// literal returns the prefix of an address or a CIDR, and the zero value for a name.
func literal(host string) netip.Prefix {
	if a, err := netip.ParseAddr(host); err == nil {
		return single(a)
	}
	p, _ := netip.ParsePrefix(host)
	return p.Masked()
}

func single(a netip.Addr) netip.Prefix { return netip.PrefixFrom(a.Unmap(), a.Unmap().BitLen()) }

// ofFleet returns the servers of all nodes. A silent node's last report counts, because it needs them when it returns.
func (t *serverTracker) ofFleet(ctx context.Context) []server {
	all := slices.Clone(*t.current.Load())
	if t.node.Reports == nil {
		return all
	}
	for _, e := range t.node.Reports.Latest(ctx, serversSection()) {
		if e.Report == nil {
			continue
		}
		if servers := askServers.Answer(e.Report); servers != nil {
			all = append(all, *servers...)
		}
	}
	return all
}

func blockedServers(v *fsm.View, servers []server) string {
	var lines []string
	for _, s := range servers {
		if cause := dependency.CutOff(v, s.Prefix.Addr()); cause != "" && s.Prefix.IsSingleIP() {
			lines = append(lines, cause+", which is "+s.Role)
		}
	}
	return text.FirstFew(lines, 5, "; ")
}

func (t *serverTracker) problem(time.Time) string {
	problem, _ := t.blocked.Load().(string)
	return problem
}
