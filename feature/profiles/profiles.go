// Package profiles keeps the name, e-mail address and language of accounts, and erases them when the customer has left. The values are
// personal data: no error, log line or other object may repeat them. See also fsm.ObjectProfile.
package profiles

import (
	"context"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/fsm"
)

// batchSize is the largest number of profiles in one request and in one log entry.
const batchSize = 500

// New returns the feature.
func New() feature.Feature {
	return feature.Feature{Name: "profiles", Subcommands: map[string]any{"account": &commands{}}, New: func(n feature.Node) feature.Parts {
		loop := reconcile.Loop{
			Node: &n, Every: time.Hour, While: func(v *fsm.View) bool { return kindProfile.Count(v) > 0 },
			Reconcile: func(ctx context.Context) (time.Duration, error) { return expire(ctx, &n) },
		}
		check, problem := checkFrozen(&n)
		return feature.Parts{
			Leading: []feature.Loop{{Name: "expire", Run: loop.Run}, check}, Problems: []feature.Problem{problem}, Routes: routes(),
		}
	}}
}
