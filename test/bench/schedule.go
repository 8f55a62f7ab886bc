package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/palisade/palisade/httpapi/client"
)

// schedule measures how late blocks with a start and an end time begin and end, while 100,000 other blocks wait for their start.
func (b *bench) schedule(ctx context.Context) error {
	const pending, fired, every, lasts = 100_000, 100, 50 * time.Millisecond, 8 * time.Second
	if err := errors.Join(b.down(ctx), b.up(ctx)); err != nil {
		return err
	}
	b.say("agreeing on %d blocks that start in two hours", pending)
	far := time.Now().Add(2 * time.Hour)
	for from := 0; from < pending; from += 10_000 {
		var lines bytes.Buffer
		enc := json.NewEncoder(&lines)
		for i := range 10_000 {
			if err := enc.Encode(client.BlockRequest{Target: b.target(), StartsAt: far.Add(time.Duration(from+i) * time.Millisecond)}); err != nil {
				return err
			}
		}
		if err := b.bulk(ctx, lines.Bytes(), 10_000); err != nil {
			return err
		}
	}
	b.say("starting and ending %d blocks, one every %v", fired, every)
	first := time.Now().Add(3 * time.Second)
	var ids []string
	for i := range fired {
		at := first.Add(time.Duration(i) * every)
		w, err := b.clients[i%len(b.clients)].AddBlock(ctx, client.BlockRequest{Target: b.target(), StartsAt: at, EndsAt: at.Add(lasts)},
			client.Write{})
		if err != nil {
			return err
		}
		ids = append(ids, w.Block.ID)
	}
	time.Sleep(time.Until(first.Add(fired*every + time.Second)))
	var kernel, ends []time.Duration
	for _, id := range ids {
		block, err := b.clients[0].Block(ctx, id)
		if err != nil {
			return err
		}
		last := block.StartedAt
		for _, r := range block.Receipts {
			if r.At.After(last) {
				last = r.At
			}
		}
		if block.State != "active" || len(block.Receipts) != len(b.clients) || block.StartedAt.Before(block.StartsAt) {
			return fmt.Errorf("block %s should be in force everywhere: %+v", id, block)
		}
		kernel = append(kernel, last.Sub(block.StartsAt))
	}
	time.Sleep(time.Until(first.Add(fired*every + lasts + time.Second)))
	for _, id := range ids {
		block, err := b.clients[0].Block(ctx, id)
		if err != nil {
			return err
		}
		if block.State != "ended" || block.LiftedAt.Before(block.EndsAt) {
			return fmt.Errorf("block %s should have ended, not early: %+v", id, block)
		}
		ends = append(ends, block.LiftedAt.Sub(block.EndsAt))
	}
	b.duration("due -> in the kernels of all three nodes, 100,000 pending, median", quantile(kernel, 0.5), "")
	b.duration("due -> in the kernels of all three nodes, 100,000 pending, slowest", quantile(kernel, 1), "<= 50 ms")
	b.duration("due -> fired to end, slowest", quantile(ends, 1), "<= 50 ms")
	return nil
}
