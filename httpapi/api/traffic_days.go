package api

import (
	"context"

	"github.com/palisade/palisade/httpapi/wire"
)

// TrafficDays returns an account's invoice lines for the periods that begin in a month, such as "2026-11", or for the present periods if
// month is "". It asks other nodes, and waits a few seconds at most. It returns nil if the feature that counts traffic is unavailable.
type TrafficDays func(ctx context.Context, f Fleet, account, month string) *wire.TrafficDays

// TrafficDays calls the feature that counts traffic; see the type of this name. No field of the result is hidden.
func (f Fleet) TrafficDays(ctx context.Context, account, month string) *wire.TrafficDays {
	if f.s.Opts.TrafficDays == nil {
		return nil
	}
	return f.s.Opts.TrafficDays(ctx, f, account, month)
}
