package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"

	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/httpapi/wire"
)

const country = "country"

// keepListFromTwoVMs blocks a list of 25,000 prefixes for a bridged and a routed guest, whose packets are not measured.
func (c *costs) keepListFromTwoVMs(ctx context.Context) error {
	if err := c.putList(ctx, country, append(randomPrefixes(20_000), randomPrefixes6(5_000)...)); err != nil {
		return err
	}
	if err := c.keepListFrom(ctx, c.ours.Guests()[blockedGuest].VM); err != nil {
		return err
	}
	return c.keepListFrom(ctx, c.ours.Guests()[routedGuest+1].VM)
}

// keepSendersFromMostVMs gives ten blocks to each guest that has none and is not measured. One of them names the list.
func (c *costs) keepSendersFromMostVMs(ctx context.Context) error {
	const each = 10
	var lines bytes.Buffer
	var count int
	for i, g := range c.ours.Guests() {
		if i == freeGuest || i == blockedGuest || i == routedGuest || i == routedGuest+1 {
			continue
		}
		for n := range each {
			request := client.BlockRequest{Target: client.Target{ToVM: g.VM}, From: &wire.Peers{List: country}}
			if n > 0 {
				request.From = &wire.Peers{Prefixes: []string{fmt.Sprintf("100.65.%d.%d", i, n)}}
			}
			if err := json.NewEncoder(&lines).Encode(request); err != nil {
				return err
			}
			count++
		}
	}
	return c.bulk(ctx, lines.Bytes(), count)
}

func (c *costs) keepListFromAllVMs(ctx context.Context) error {
	return c.keepListFrom(ctx, "--all-vms")
}

func (c *costs) keepListFrom(ctx context.Context, target string) error {
	_, err := c.ours.Palisade(ctx, "block", "add", target, "--from-list", country, "--new-only", "--wait", "--timeout", "60s")
	return err
}
