package stored

import (
	"context"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/node/nodereport"
)

// CopyKey is reported by the nodes that have a copy of an origin's ledger of traffic, and do not answer from it.
func CopyKey(origin string) nodereport.Key { return nodereport.KeyOf("copy", origin) }

// OrphanKey replaces CopyKey once the origin is down or retired. The node then also reports the keys of the copy's VMs and accounts.
func OrphanKey(origin string) nodereport.Key { return nodereport.KeyOf("orphan", origin) }

// locate returns nil if the leader does not answer.
func locate(ctx context.Context, f api.Fleet, keys []nodereport.Key) *nodereport.Located {
	found, _ := api.AskOne(ctx, f, nodereport.Locate, keys, f.Leader())
	return found
}

// Knowing narrows a fleet to the nodes that may have data about a subject.
func Knowing(ctx context.Context, f api.Fleet, about nodereport.Subject) api.Fleet {
	found := locate(ctx, f, about.Keys())
	if found == nil {
		return f
	}
	return f.Only(about.Nodes(f.View(), found))
}

// Scope says which ledgers AskAbout reads, and for how long. A Limit of 0 is the usual one for reads.
type Scope struct {
	About nodereport.Subject
	Limit time.Duration
}

// AskAbout is Ask for a question about the ledgers of traffic that concerns only some VMs or accounts. It asks only the nodes that know
// them. Holder also has the retired origins whose copies were not needed.
func AskAbout[Q, A any](ctx context.Context, f api.Fleet, scope Scope, question fsm.Question[Q, A], q Q) *Answers[A] {
	view := f.View()
	var retired []string
	for n := range view.Nodes() {
		if !n.Member() {
			retired = append(retired, n.ID)
		}
	}
	found := locate(ctx, f, append(scope.About.Keys(), holderKeys(retired)...))
	if found == nil {
		return Ask(ctx, f, scope.Limit, question, q)
	}
	nodes := scope.About.Nodes(view, found)
	for _, origin := range retired { // a holder that still reports CopyKey has not listed the copy's VMs yet, so it must be asked
		nodes = append(nodes, found.ByKey[CopyKey(origin)]...)
	}
	answers := askTwice(question, q, func(query fsm.Query, missing []string) (map[string]*fsm.Report, []wire.SilentNode) {
		if missing == nil {
			return f.Only(nodes).Reports(ctx, query, scope.Limit)
		}
		return holdersOf(ctx, f, missing).Reports(ctx, query, scope.Limit)
	})
	for _, origin := range retired {
		if holders := found.ByKey[OrphanKey(origin)]; len(holders) > 0 && answers.Holder[origin] == "" && !anyOf(holders, nodes) {
			answers.Holder[origin] = holders[0]
		}
	}
	return answers
}

func anyOf(some, all []string) bool {
	return slices.ContainsFunc(some, func(node string) bool { return slices.Contains(all, node) })
}

func holderKeys(origins []string) (keys []nodereport.Key) {
	for _, origin := range origins {
		keys = append(keys, CopyKey(origin), OrphanKey(origin))
	}
	return keys
}

// holdersOf narrows a fleet to the nodes that have copies of some origins' ledgers. It keeps all nodes if no copy of one is known.
func holdersOf(ctx context.Context, f api.Fleet, origins []string) api.Fleet {
	keys := holderKeys(origins)
	found := locate(ctx, f, keys)
	noCopy := func(origin string) bool {
		return len(found.ByKey[CopyKey(origin)])+len(found.ByKey[OrphanKey(origin)]) == 0
	}
	if found == nil || slices.ContainsFunc(origins, noCopy) {
		return f
	}
	return f.Only(found.Nodes(keys))
}
