package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
)

// A month of an hourly feed. Each change replaces a quarter of a percent of the list.
const (
	feedPrefixes = 200_000
	feedChanges  = 30 * 24
	feedReplaced = 500
)

// scalePairs compares the restarts of the part scale with those of an earlier release. One fleet has a node of each release, so both have
// the same log, and each has taken its own snapshots. A third node leads.
func (b *bench) scalePairs(ctx context.Context) (err error) {
	if b.earlier == "" {
		b.say("no comparison of restarts with an earlier release: that needs -earlier")
		return nil
	}
	mixed := &bench{options: b.options}
	mixed.binary = b.earlier // it forms the fleet, in a format that both releases read
	defer func() { err = errors.Join(err, mixed.down(ctx)) }()
	if err := mixed.upOf(ctx, fleet.Options{Nodes: 3, Prefix: "palscale", GuestsPerNode: -1}); err != nil {
		return err
	}
	earlier, ours := mixed.fleet.Nodes()[1].Name, mixed.fleet.Nodes()[2].Name
	binary, err := filepath.Abs(b.binary)
	if err != nil {
		return err
	}
	if err := mixed.fleet.UseBinary(ours, binary); err != nil {
		return err
	}
	if _, err := mixed.restart(ctx, ours, false); err != nil {
		return err
	}
	if err := mixed.declareVMs(ctx, b.vms); err != nil {
		return err
	}
	b.say("loading %d blocks", b.blocks)
	if _, err := mixed.write(ctx, func(n int) bool { return n < b.blocks }); err != nil {
		return err
	}
	before, err := mixed.restartInTurns(ctx, 5, earlier, ours)
	if err != nil {
		return err
	}
	b.duration("restart -> fully enforced, the earlier release, median", before[earlier], "")
	b.duration("restart -> fully enforced, median", before[ours], "")
	b.report("the same, of the earlier release's", before[ours].Seconds()/before[earlier].Seconds(), "x", "<= 1")

	if err := mixed.changeFeed(ctx); err != nil {
		return err
	}
	after, err := mixed.restartInTurns(ctx, 5, ours)
	if err != nil {
		return err
	}
	b.duration("restart after a month of a feed, median", after[ours], "")
	b.report("the same, of the earlier release's without the feed", after[ours].Seconds()/before[earlier].Seconds(), "x", "<= 1")
	return nil
}

// restartInTurns restarts each node's agent once per round, and returns the median restart time by node.
func (b *bench) restartInTurns(ctx context.Context, rounds int, nodes ...string) (map[string]time.Duration, error) {
	const (
		snapshotCheck = 10 * time.Second // an agent has taken a due snapshot by then
		rest          = 2 * time.Second  // an agent is still busy for a moment after it is ready
	)
	b.say("killing agents and starting them again, %d rounds", rounds)
	time.Sleep(snapshotCheck)
	all := map[string][]time.Duration{}
	for range rounds {
		for _, node := range nodes {
			took, err := b.restart(ctx, node, false)
			if err != nil {
				return nil, err
			}
			all[node] = append(all[node], took)
			time.Sleep(rest)
		}
	}
	medians := map[string]time.Duration{}
	for node, took := range all {
		medians[node] = median(took)
	}
	return medians, nil
}

// changeFeed makes a list and changes it as a feed does. No block uses the list, so the kernel's rules stay as they are.
func (b *bench) changeFeed(ctx context.Context) error {
	b.say("changing a list of %d prefixes %d times", feedPrefixes, feedChanges)
	var all []string
	for _, p := range manyPrefixes(feedPrefixes + feedChanges*feedReplaced) {
		all = append(all, p.String())
	}
	rand.New(rand.NewPCG(1, 1)).Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	if _, err := b.clients[0].PutList(ctx, "feed", strings.NewReader(strings.Join(all[:feedPrefixes], "\n")), client.ListPut{}); err != nil {
		return err
	}
	for i := range feedChanges {
		change := client.ListPatchRequest{Remove: all[:feedReplaced], Add: all[feedPrefixes:][:feedReplaced]}
		if _, err := b.clients[0].PatchList(ctx, "feed", change, client.ListPatch{}, client.Write{}); err != nil {
			return fmt.Errorf("change %d of the list: %w", i+1, err)
		}
		all = all[feedReplaced:]
	}
	return nil
}
