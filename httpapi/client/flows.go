package client

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/palisade/palisade/httpapi/wire"
)

//nolint:revive // wire documents each of them
type (
	Flows       = wire.Flows
	Flow        = wire.Flow
	FlowTotal   = wire.FlowTotal
	FlowCapture = wire.FlowCapture
)

// FlowOptions are the options of a capture. A zero field means the server's default.
type FlowOptions struct {
	Seconds int    // how long to capture, up to 60; 5 by default
	Order   string // "bytes" (the default) or "packets"
	Limit   int    // how many flows to list, up to 500; 50 by default
}

// Flows captures the packets of a VM, which is given by its id or unique name, and lists them by remote address, port and verdict. It
// returns when the capture has ended. It needs the role support.
func (c *Client) Flows(ctx context.Context, vm string, o FlowOptions) (Flows, error) {
	return result[Flows](ctx, c, o.call(path("vms", vm, "flows")))
}

// CaptureFlows is like Flows, and also returns the headers of the packets. It needs the role operator.
func (c *Client) CaptureFlows(ctx context.Context, vm string, o FlowOptions) (FlowCapture, error) {
	return result[FlowCapture](ctx, c, o.call(path("vms", vm, "flows", "packets")))
}

func (o FlowOptions) call(route string) call {
	// The node adds up the packets after the capture, which takes a while under a flood.
	const defaultSeconds, summing = 5, 15 * time.Second
	q, seconds := url.Values{}, defaultSeconds
	set(q, "order", o.Order)
	if o.Seconds != 0 {
		seconds = o.Seconds
		q.Set("seconds", strconv.Itoa(seconds))
	}
	if o.Limit != 0 {
		q.Set("limit", strconv.Itoa(o.Limit))
	}
	return call{method: http.MethodGet, path: route, query: q, wait: time.Duration(max(seconds, 0))*time.Second + summing}
}
