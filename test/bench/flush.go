package main

import (
	"context"
	"errors"
	"time"

	"github.com/google/nftables"

	"github.com/palisade/palisade/deploy/fleet"
)

// flush measures how long a node is without its rules after another program has flushed all.
func (b *bench) flush(ctx context.Context) error {
	err := b.upOf(ctx, fleet.Options{Prefix: "palflush", Nodes: 1, GuestsPerNode: 2})
	var took []time.Duration
	if err == nil {
		took, err = b.timesToRestore(ctx)
	}
	if err := errors.Join(err, b.down(ctx)); err != nil {
		return err
	}
	b.duration("flush ruleset -> blocks are back, median", quantile(took, 0.5), "")
	b.duration("flush ruleset -> blocks are back, slowest", quantile(took, 1), "")
	return nil
}

func (b *bench) timesToRestore(ctx context.Context) (took []time.Duration, err error) {
	if _, err := b.fleet.Palisade(ctx, "block", "add", b.fleet.Guests()[0].VM, "--wait"); err != nil {
		return nil, err
	}
	conn, err := inNetns("palflush-n1", func() (*nftables.Conn, error) { return nftables.New(nftables.AsLasting()) })
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.CloseLasting() }()
	table := &nftables.Table{Name: "palisade", Family: nftables.TableFamilyBridge}
	for i := range 20 {
		time.Sleep(500*time.Millisecond + time.Duration(i)*7*time.Millisecond) // not in step with the agent's checks
		conn.FlushRuleset()
		if err := conn.Flush(); err != nil {
			return nil, err
		}
		begin := time.Now()
		for {
			if rules, err := conn.GetRules(table, &nftables.Chain{Name: "postrouting"}); err == nil && len(rules) > 0 {
				break
			}
			if time.Since(begin) > 10*time.Second {
				return nil, errors.New("the agent did not restore its rules within 10 s")
			}
			time.Sleep(100 * time.Microsecond)
		}
		took = append(took, time.Since(begin))
	}
	return took, nil
}
