package upgrade

import (
	"fmt"
	"slices"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
)

// changes describes the stored things that work differently once the upgrade is final.
func changes(v *fsm.View) (texts []string) {
	if v.AllowedSendersAddUp() || v.Upgrade().To < fsm.FormatAllowedSendersAddUp {
		return nil
	}
	hasAllowing := false
	for b := range v.Filters() {
		if b.Shape() != fsm.ShapeAllowOnly || v.IsArchived(b.Target.ToVM) {
			continue
		}
		hasAllowing = true
		if limiting := limitedBy(v, b); len(limiting) > 0 {
			texts = append(texts, fmt.Sprintf("%s. All these senders will get in, and not only those that %s allows too",
				api.FilterText(v, b), strings.Join(limiting, ", ")))
		}
	}
	if hasAllowing {
		texts = append(texts, "The addresses of nodes and gateways will no longer open ports that a filter closes. "+
			"If a monitor or a proxy connects from there, add its address to the filter")
	}
	return texts
}

// limitedBy returns the ids of the filters that may shut out some of b's allowed senders now, and won't when allowed senders add up.
func limitedBy(v *fsm.View, b *fsm.Block) (ids []string) {
	others := slices.Collect(v.OpenOn(b.Target))
	if vm, known := v.VM(b.Target.ToVM); known {
		others = v.FiltersOf(vm)
	}
	for _, o := range others {
		if o.Shape() == fsm.ShapeAllowOnly && len(o.SharedPorts(&b.Terms)) > 0 && !b.Senders().Within(o.Senders()) {
			ids = append(ids, o.ID)
		}
	}
	return ids
}
