// Package quota counts the public traffic of VMs, and carries out the traffic quotas of VMs and accounts. See docs/guides/quotas.md and
// DESIGN.md.
package quota

import (
	"maps"
	"slices"
	_ "time/tzdata" // nodes may have no time zones installed, and all must agree on them

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/feature/quota/internal/archive"
	"github.com/palisade/palisade/feature/quota/internal/ledger"
	"github.com/palisade/palisade/feature/quota/internal/metering"
	"github.com/palisade/palisade/feature/quota/internal/state"
	"github.com/palisade/palisade/feature/quota/internal/statements"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/internal/node/filestore"
	"github.com/palisade/palisade/internal/node/nodereport"
)

// New returns the feature.
func New() feature.Feature {
	return feature.Feature{Name: "quota", Commands: &commands{}, Describe: describe, New: func(n feature.Node) feature.Parts {
		return newComponents(n).parts()
	}}
}

// components are the parts of the feature on one node.
type components struct {
	meter    *metering.Meter
	judge    *judge
	recorder *state.Recorder
	closer   *statements.Closer
	api      *handlers
}

func newComponents(n feature.Node) *components {
	m, closed := metering.New(n), archive.New[statements.Batch](n)
	return &components{
		meter: m, judge: &judge{node: n}, recorder: &state.Recorder{Node: n, Tenancy: &m.Reader.Past},
		closer: &statements.Closer{Node: n, Archive: closed, Tenancy: &m.Reader.Past},
		api:    &handlers{now: n.Now, archive: closed, tenancy: &m.Reader.Past},
	}
}

func (c *components) parts() feature.Parts {
	m, answers := c.meter, c.api.archive.Answers()
	maps.Copy(answers, m.Reader.Answers())
	statements.ServeLines(answers, m.Reader)
	return feature.Parts{
		Restrictions: []restrict.Any{m.Tables},
		Samples:      m.Attacks.Add,
		Discarded:    m.Discarded,
		Loops:        []feature.Loop{{Name: "ledger", Run: m.Run}, {Name: "growth", Run: m.ReportGrowth}},
		Stores:       []*filestore.Store{m.Reader.Store, c.api.archive.Store},
		Leading: []feature.Loop{
			{Name: "quotas", Run: c.judge.Run}, {Name: "history", Run: c.recorder.Run}, {Name: "statements", Run: c.closer.Run},
		},
		Answers:  answers,
		Reported: nodereport.Contribution{Sections: []nodereport.Section{usedSection()}, Keys: ledger.NewIndex(m.Reader).Keys},
		Routes:   slices.Concat(c.api.routes(), c.api.invoiceRoutes(), c.api.statementRoutes(), c.api.sampleRoutes(), waiverRoutes()),
		VMDetail: api.Detail(c.api.detail),
		Extras:   feature.Extras{feature.Invoices{TrafficDays: c.api.customerDays}},
	}
}
