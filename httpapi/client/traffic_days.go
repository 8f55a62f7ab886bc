package client

import (
	"context"
	"net/url"

	"github.com/palisade/palisade/httpapi/wire"
)

// TrafficDaysFilter selects lines of the invoice. It needs VM, Account or both.
type TrafficDaysFilter struct {
	VM      string // id or unique name
	Account string
	Month   string // such as "2026-11": the periods that begin in it; the present periods if empty
}

// TrafficDays returns the invoice lines of a VM or an account, broken down by day and by VM.
func (c *Client) TrafficDays(ctx context.Context, f TrafficDaysFilter) (wire.TrafficDays, error) {
	q := url.Values{}
	set(q, "vm", f.VM)
	set(q, "account", f.Account)
	set(q, "month", f.Month)
	return get[wire.TrafficDays](ctx, c, "/v1/traffic-days", q)
}
