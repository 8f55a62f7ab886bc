package sense_test

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"log/slog"
	"maps"
	"path/filepath"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/schedule"
	"github.com/palisade/palisade/agent/watchdog"
	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/feature/allvms"
	"github.com/palisade/palisade/feature/antispoof"
	"github.com/palisade/palisade/feature/apps"
	"github.com/palisade/palisade/feature/billing"
	"github.com/palisade/palisade/feature/customer"
	"github.com/palisade/palisade/feature/gate"
	"github.com/palisade/palisade/feature/lists"
	"github.com/palisade/palisade/feature/notify"
	"github.com/palisade/palisade/feature/owners"
	"github.com/palisade/palisade/feature/quota"
	"github.com/palisade/palisade/feature/recipes"
	"github.com/palisade/palisade/feature/report"
	"github.com/palisade/palisade/feature/response"
	"github.com/palisade/palisade/feature/sense"
	"github.com/palisade/palisade/feature/sense/count"
	"github.com/palisade/palisade/feature/successor"
	"github.com/palisade/palisade/feature/timeline"
	"github.com/palisade/palisade/feature/upgrade"
	"github.com/palisade/palisade/feature/upstream"
	"github.com/palisade/palisade/feature/watch"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/node/filestore"
	"github.com/palisade/palisade/internal/node/links"
	"github.com/palisade/palisade/internal/node/nodereport"
	"github.com/palisade/palisade/internal/testutil/featuretest"
)

// node is a simulated agent.
type node struct {
	*apitest.Fleet // the state, which all nodes share
	fleet          *fleet
	id, zone, dir  string
	guests         []*guest
	nics           map[string][]fsm.NIC // by VM

	parts    map[string]feature.Parts // by feature
	answers  map[string]fsm.Answerer
	loops    []func(context.Context) error
	clock    *schedule.Clock
	watchdog *watchdog.Watchdog
}

// features leaves out health, move, networks and spread, which need a kernel, and record, which needs a database.
func (n *node) features() []feature.Feature {
	var taps []string
	for _, g := range n.guests {
		taps = append(taps, g.nic.Tap)
	}
	traffic := sense.NewWithCounters(taps, func(tap int) count.Counts { return n.guests[tap].counts() })
	traffic.Config.(*sense.Config).EvidenceMaxBytes = 0
	messages := notify.New()
	messages.Config.(*notify.Config).PhoneDir = filepath.Join(n.dir, "phone")
	return []feature.Feature{
		allvms.New(), response.New(), antispoof.New(), apps.New(), billing.New(), customer.New(), gate.New(), lists.New(), messages,
		owners.New(), quota.New(), recipes.New(), report.New(), traffic, successor.New(), timeline.New(), upgrade.New(), upstream.New(),
		watch.New(),
	}
}

// wire connects the parts as package agent does. It starts nothing.
func (n *node) wire(log *slog.Logger) {
	files := filestore.NewReplicator(filestore.Options{Node: n.id, DataDir: n.dir, Peers: n.peers, Ask: n.Ask, Log: log})
	n.clock = schedule.NewClock(n.Members, n.Ask)
	reports := n.newExchange()
	n.parts, n.answers = map[string]feature.Parts{}, files.Answers()
	maps.Copy(n.answers, reports.Answers())
	checks := []feature.Problem{{Code: "files_not_copied", Severity: fsm.Warning, Look: files.Problem}}
	self := featuretest.Node(n, feature.Node{
		ID: n.id, DataDir: n.dir, Log: log, Links: links.New(log), Secrets: plainSecrets{}, Publish: n.publish, Reports: reports,
		Guests: func() iter.Seq2[string, []fsm.NIC] { return maps.All(n.nics) },
		Tables: feature.Tables{New: func(string) feature.Table { return &fakeTables{} }},
		Extras: feature.Extras{feature.Evidence{Discarded: func(context.Context, string) ([]feature.Discarded, error) { return nil, nil }}},
		Leaderless: func(uint64, time.Duration) iter.Seq2[time.Time, time.Time] {
			return maps.All(map[time.Time]time.Time{})
		},
	})
	var restrictions []restrict.Any
	for _, f := range n.features() {
		p := f.New(self)
		n.parts[f.Name] = p
		maps.Copy(n.answers, p.Answers)
		reports.Add(p.Reported)
		files.Add(p.Stores, feature.Find[feature.Hosting](p.Extras).Blobs)
		checks, restrictions = append(checks, p.Problems...), append(restrictions, p.Restrictions...)
		if n.id == leaderID {
			p.Loops = append(p.Loops, p.Leading...)
		}
		for _, l := range p.Loops {
			n.loops = append(n.loops, l.Run)
		}
	}
	for _, r := range restrictions {
		featuretest.Open(n.fleet.t, r, restrict.Options{Kernel: &fakeTables{created: time.Now()}, Dir: n.dir})
	}
	n.watchdog = watchdog.New(log, prometheus.NewRegistry(), checks, n.clock.Refresh)
	n.watchdog.Changed = func() { reports.Changed("problems") }
	n.loops = append(n.loops, files.Run, n.watchdog.Run, func(ctx context.Context) error { return n.enforce(ctx, restrictions) })
}

func (n *node) newExchange() *nodereport.Exchange {
	x := nodereport.New(nodereport.Options{
		Node: n.id, View: n.View, Ask: n.Ask, Now: time.Now, Members: n.Members, Leader: func() string { return leaderID },
		Replied: func(sent time.Time, reply fsm.Report) { n.clock.Follow(sent, &reply) },
	})
	n.loops = append(n.loops, x.Send)
	if n.id == leaderID {
		n.loops = append(n.loops, x.Collect)
	}
	return x
}

// enforce stands in for the agent's enforcer: it passes each change to the restrictions, and has them count at least once a second.
func (n *node) enforce(ctx context.Context, restrictions []restrict.Any) error {
	change := featuretest.Current(n.View(), n.nics)
	change.Local.Node = n.id
	changes := n.Watch(change.View.Index())
	for ctx.Err() == nil {
		for _, r := range restrictions {
			if err := r.Sync(ctx, change); err != nil {
				return err
			}
			r.Count(ctx)
		}
		second, cancel := context.WithTimeout(ctx, time.Second)
		view, events, err := changes.Next(second)
		cancel()
		change.View, change.Events, change.Reset = cmp.Or(view, change.View), events, errors.Is(err, fsm.ErrCompacted)
	}
	return nil
}

func (n *node) answer(ctx context.Context, q fsm.Query) fsm.Report {
	r, view := featuretest.Answer(ctx, n.answers, q), n.View()
	r.Node, r.At, r.Problems, r.Hash = n.id, time.Now(), n.watchdog.Problems(), view.Hash()
	r.Applied, r.Enforced, r.EnforcedBlocks = view.Index(), view.Index(), view.Index()
	r.ClockOffset, r.ClockKnown = n.clock.Offset()
	return r
}

func (n *node) publish(s *feature.Samples) {
	for _, p := range n.parts {
		if p.Samples != nil {
			p.Samples(s)
		}
	}
}

func (n *node) routes() (all []api.Route) {
	for _, p := range n.parts {
		all = append(all, p.Routes...)
	}
	return all
}

func (n *node) peers() []filestore.Peer {
	peers := make([]filestore.Peer, len(n.fleet.nodes))
	for i, p := range n.fleet.nodes {
		peers[i] = filestore.Peer{ID: p.id, Zone: p.zone, Alive: true}
	}
	return peers
}

type plainSecrets struct{}

func (plainSecrets) Seal(_, _ string, secret []byte) ([]byte, error) { return secret, nil }
func (plainSecrets) Open(_, _ string, sealed []byte) ([]byte, error) { return sealed, nil }
