// Package quota counts the public traffic of VMs, and carries out the traffic quotas of VMs and accounts. See docs/quotas.md and DESIGN.md.
package quota

import (
	"maps"
	"slices"
	_ "time/tzdata" // nodes may have no time zones installed, and all must agree on them

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/feature/internal/stored"
	"github.com/palisade/palisade/feature/internal/usage"
	"github.com/palisade/palisade/feature/quota/internal/archive"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/internal/filestore"
	"github.com/palisade/palisade/internal/nodereport"
	"github.com/palisade/palisade/internal/restrict"
)

// durableFormat is the first format whose releases copy their ledgers, read several pages of one day, and count without a quota.
const durableFormat = 8

// New returns the feature.
func New() feature.Feature {
	return feature.Feature{Name: "quota", Commands: &commands{}, Describe: describe, New: func(n feature.Node) feature.Parts {
		return newComponents(n).parts()
	}}
}

// components are the parts of the feature on one node.
type components struct {
	meter    *meter
	judge    *judge
	recorder *recorder
	closer   *closer
	api      *api
}

func newComponents(n feature.Node) *components {
	m, statements := newMeter(n), archive.New[statementBatch](n)
	return &components{
		meter: m, judge: &judge{node: n}, recorder: &recorder{node: n, tenancy: &m.past},
		closer: &closer{node: n, archive: statements, tenancy: &m.past},
		api:    &api{now: n.Now, archive: statements, tenancy: &m.past},
	}
}

func (c *components) parts() feature.Parts {
	m, answers := c.meter, c.api.archive.Answers()
	maps.Copy(answers, m.answers())
	index := &ledgerIndex{meter: m, contents: map[*filestore.Dir]*ledgerContents{}}
	return feature.Parts{
		Restrictions: []restrict.Any{m.tables},
		Samples:      m.attacks.add,
		Discarded:    m.discarded,
		Loops:        []feature.Loop{{Name: "ledger", Run: m.Run}, {Name: "growth", Run: m.reportGrowth}},
		Stores:       []*filestore.Store{m.store, c.api.archive.Store},
		Leading: []feature.Loop{
			{Name: "quotas", Run: c.judge.Run}, {Name: "history", Run: c.recorder.Run}, {Name: "statements", Run: c.closer.Run},
		},
		Answers:  answers,
		Reported: nodereport.Contribution{Sections: []nodereport.Section{usedSection()}, Keys: index.keys},
		Routes:   slices.Concat(c.api.routes(), c.api.invoiceRoutes(), c.api.statementRoutes(), c.api.sampleRoutes()),
		VMDetail: httpapi.Detail(c.api.detail),
	}
}

func (m *meter) answers() map[string]fsm.Answerer {
	answers := map[string]fsm.Answerer{}
	add := func(topic string, answer fsm.Answerer) { answers[topic] = answer }
	add(usage.AskLedger.By(m.ownRows))
	add(usage.AskQuarters.By(m.quarters))
	stored.Serve(answers, m.store, usage.AskPublic, m.totals)
	stored.Serve(answers, m.store, askUsed, m.used)
	stored.Serve(answers, m.store, askRows, m.rows)
	stored.Serve(answers, m.store, askMonth, m.month)
	stored.Serve(answers, m.store, askLines, m.lines)
	stored.Serve(answers, m.store, askRates, m.lineRates)
	return answers
}
