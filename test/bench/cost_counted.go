package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
)

// byteCount asks the agent how many bytes a guest has sent and received.
type byteCount func(*costNode, context.Context, int) (float64, error)

func (n *costNode) bytesInCounters(ctx context.Context, guest int) (sum float64, err error) {
	var past struct{ In, Out struct{ Bytes []float64 } } // a value for each second
	err = n.Call(ctx, costHost, http.MethodGet, "/v1/vms/"+n.Guests()[guest].VM+"/traffic?since=2m", nil, &past)
	for _, bytes := range append(past.In.Bytes, past.Out.Bytes...) {
		sum += bytes
	}
	return sum, err
}

func (n *costNode) bytesInQuota(ctx context.Context, guest int) (float64, error) {
	var quota struct{ Period struct{ Used float64 } }
	err := n.Call(ctx, costHost, http.MethodGet, "/v1/quotas/vm:"+n.Guests()[guest].VM, nil, &quota)
	return quota.Period.Used, err
}

// hasCounted fails unless both free guests have at least the given number of bytes.
func (n *costNode) hasCounted(ctx context.Context, count byteCount, want float64) error {
	sender, err := count(n, ctx, freeGuest)
	receiver, failed := count(n, ctx, secondFree)
	if err := errors.Join(err, failed); err != nil {
		return err
	}
	if min(sender, receiver) < want {
		return fmt.Errorf("the agent has counted %.0f bytes for the sender and %.0f for the receiver, want %.0f", sender, receiver, want)
	}
	return nil
}

// awaitCounting sends packets until the agent counts them. A figure that is taken earlier would lack the cost of counting.
func (n *costNode) awaitCounting(ctx context.Context, count byteCount) error {
	const enough = 50_000 // bytes; far more than idle guests send
	send, err := way{from: freeGuest, to: secondFree}.smallPackets(n)
	if err != nil {
		return err
	}
	return fleet.Until(ctx, time.Minute, 100*time.Millisecond, func() error {
		_, err := send()
		return errors.Join(err, n.hasCounted(ctx, count, enough))
	})
}

// checkCounted returns a step that fails unless the agent has counted the TCP of one comparison.
func checkCounted(count byteCount) costStep {
	return func(c *costs, ctx context.Context) error {
		return fleet.Until(ctx, time.Minute, 500*time.Millisecond, func() error { return c.ours.hasCounted(ctx, count, 0.95*streamBytes) })
	}
}
