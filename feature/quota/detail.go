package quota

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/quota/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
)

// vmQuotas are the quotas that the traffic of a VM counts for.
type vmQuotas struct {
	Quotas []trafficQuota `json:"quotas" nullable:"false" doc:"Its own, and that of its account"`
}

// detail returns nil if a VM has no quota.
func (a *handlers) detail(ctx context.Context, f api.Fleet, vm *fsm.VM) *vmQuotas {
	var out vmQuotas
	for _, q := range state.QuotasOf(f.View(), vm.ID, vm.Owner) {
		out.Quotas = append(out.Quotas, a.present(ctx, f, q).Body)
	}
	if len(out.Quotas) == 0 {
		return nil
	}
	return &out
}

func describe(document json.RawMessage, date func(time.Time) string) (facts []feature.Fact) {
	var all vmQuotas
	_ = json.Unmarshal(document, &all) // a document from another version only gives fewer facts
	for _, q := range all.Quotas {
		text := q.usedText() + " until " + date(q.Period.End)
		if q.Account != "" {
			text += ", shared by account " + q.Account
		}
		facts = append(facts, feature.Fact{Name: "quota", Text: text + "; then " + q.Terms.ThenText()})
	}
	return facts
}

func (q *trafficQuota) usedText() string {
	least := ""
	if len(q.Period.Incomplete) > 0 {
		least = "at least "
	}
	return fmt.Sprintf("%s%v of %v used", least, size(q.Period.Used), size(q.Period.Allowed))
}
