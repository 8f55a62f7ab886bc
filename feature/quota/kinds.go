package quota

import (
	"slices"

	"github.com/palisade/palisade/internal/objects"
	"github.com/palisade/palisade/internal/objects/shared"
)

var kindQuota = objects.Extend[quota](shared.Quotas)

const inheritedKey = "inherited"

// quotasByOrigin finds the few quotas that also count the traffic of other VMs than their own.
var quotasByOrigin = kindQuota.Index(func(id string, q *quota) []string {
	if slices.ContainsFunc(q.VMs, func(vm string) bool { return objects.OfVM+vm != id }) {
		return []string{inheritedKey}
	}
	return nil
})
