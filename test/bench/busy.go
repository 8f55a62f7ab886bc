package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/node/backup"
)

const (
	busyVMs     = 500
	urgentPause = 20 * time.Millisecond // between two urgent changes
	repeatSpan  = 8 * time.Second       // for how long short work is repeated
)

// busyNode is a denseNode with work to do. The list and the filters grow with the VMs, and reach their limits at busyVMs.
type busyNode struct {
	*denseNode
	foreign []interval // the transactions of another program
}

type interval struct{ begin, end time.Time }

// whileBusy times urgent blocks on a node with many running VMs, during each kind of heavy work. What one kind adds stays for the next.
func (b *bench) whileBusy(ctx context.Context) (err error) {
	n := &busyNode{denseNode: b.newDenseNode(busyVMs)}
	defer func() { err = errors.Join(err, n.tearDown(ctx)) }()
	if err := n.setUp(ctx, "palbusy"); err != nil {
		return err
	}
	kinds := []struct {
		name string
		work func(context.Context) error
		took []time.Duration
	}{
		{name: "boot storm", work: n.startVMs}, {name: "quiet", work: rest}, {name: "backup", work: n.backUp},
		{name: "invoice", work: n.invoice}, {name: "filters", work: n.addFilters}, {name: "firewall's reload", work: n.reloadFirewall},
		{name: "list", work: n.loadLargeList}, {name: "mass stop", work: n.stopVMs},
	}
	for i := range kinds {
		k, begin := &kinds[i], time.Now()
		if k.took, err = n.urgentDuring(ctx, k.work); err != nil {
			return fmt.Errorf("%s: %w", k.name, err)
		}
		b.say("%s took %.1f s", k.name, time.Since(begin).Seconds())
	}
	quiet := quantile(kinds[1].took, 0.5)
	for _, k := range kinds {
		b.duration(k.name+": urgent block, median", quantile(k.took, 0.5), "")
		b.duration(k.name+": p99", quantile(k.took, 0.99), "")
		b.duration(k.name+": slowest", quantile(k.took, 1), "")
		b.report(k.name+": p99, times the quiet median", float64(quantile(k.took, 0.99))/float64(quiet), "x", "<= 10")
	}
	return nil
}

// urgentDuring blocks and unblocks a VM in turn while work runs, and returns how long these changes took to reach the kernel.
func (n *busyNode) urgentDuring(ctx context.Context, work func(context.Context) error) (took []time.Duration, err error) {
	n.foreign = nil
	done := make(chan error, 1)
	go func() { done <- work(ctx) }()
	var changes []interval
	for block := ""; err == nil && (len(changes) == 0 || block != "" || len(done) == 0); time.Sleep(urgentPause) {
		begin := time.Now()
		var wait time.Duration
		block, wait, err = n.urgentChange(ctx, block)
		changes = append(changes, interval{begin, begin.Add(wait)})
	}
	err = errors.Join(err, <-done)
	return waitsOf(changes, n.foreign), err
}

// waitsOf returns the lengths of changes, without their overlap with foreign. A slow change also counts for those that would have been
// requested meanwhile: otherwise a stall of seconds would be one sample among thousands, and no percentile would show it.
func waitsOf(changes, foreign []interval) (waits []time.Duration) {
	for _, c := range changes {
		wait := c.end.Sub(c.begin)
		for _, f := range foreign {
			wait -= max(0, min(c.end.Sub(c.begin), f.end.Sub(c.begin))-max(0, f.begin.Sub(c.begin)))
		}
		for waits = append(waits, wait); wait > urgentPause; waits = append(waits, wait) {
			wait -= urgentPause
		}
	}
	return waits
}

func rest(context.Context) error {
	time.Sleep(repeatSpan)
	return nil
}

// repeat calls f again and again for repeatSpan.
func repeat(f func() error) (err error) {
	for begin := time.Now(); err == nil && time.Since(begin) < repeatSpan; {
		err = f()
	}
	return err
}

func (n *busyNode) repeatCommand(ctx context.Context, args ...string) error {
	return repeat(func() error { _, err := n.fleet.Palisade(ctx, args...); return err })
}

func (n *busyNode) backUp(ctx context.Context) error {
	key, err := backup.NewCourier()
	if err != nil {
		return err
	}
	return n.repeatCommand(ctx, "backup", "make", filepath.Join(n.dir, "busy.backup"), "--recipient", key.Recipient())
}

func (n *busyNode) invoice(ctx context.Context) error {
	return n.repeatCommand(ctx, "invoice")
}

// share returns the part of a limit that fits this node's number of VMs.
func (n *busyNode) share(limit int) int { return limit * min(n.vmCount, busyVMs) / busyVMs }

func (n *busyNode) putList(ctx context.Context, name string, size int) error {
	var text bytes.Buffer
	for _, p := range manyPrefixes(size) {
		fmt.Fprintln(&text, p)
	}
	_, err := n.clients[0].PutList(ctx, name, &text, client.ListPut{})
	return err
}

// putInForce adds a block, and waits until the kernel has it.
func (n *busyNode) putInForce(ctx context.Context, r client.BlockRequest) error {
	begin := time.Now()
	w, err := n.clients[0].AddBlock(ctx, r, client.Write{})
	if err != nil {
		return err
	}
	return fleet.Until(ctx, 4*time.Minute, time.Second, func() error { // one request waits for at most a minute
		_, err := n.untilConfirmed(ctx, begin, w.Block.ID)
		return err
	})
}

// addFilters adds as many filters as a fleet can have, and waits until they are in force. Half of them name a list of the largest size.
func (n *busyNode) addFilters(ctx context.Context) error {
	const filters, listed = fsm.MaxFilters, fsm.MaxListedSenders
	if err := n.putList(ctx, country, n.share(listed)); err != nil {
		return err
	}
	count := n.share(filters)
	filter := func(i int) client.BlockRequest {
		r := client.BlockRequest{Target: client.Target{ToVM: vmID(i * busyVMs / filters)}, From: &wire.Peers{List: country}}
		if i%2 == 1 {
			r.From = &wire.Peers{Prefixes: []string{fmt.Sprintf("100.65.%d.%d", i>>8, i&255)}}
		}
		return r
	}
	var lines bytes.Buffer
	for i := 1; i < count; i++ {
		if err := json.NewEncoder(&lines).Encode(filter(i)); err != nil {
			return err
		}
	}
	if err := n.bulk(ctx, lines.Bytes(), count-1); err != nil {
		return err
	}
	return n.putInForce(ctx, filter(0))
}

// reloadFirewall replaces another program's table twice a second. It has a chain with ten rules for each VM.
func (n *busyNode) reloadFirewall(ctx context.Context) error {
	lines := []string{"table bridge firewall", "delete table bridge firewall", "table bridge firewall {"}
	for vm := range n.vmCount {
		rule := fmt.Sprintf("ip daddr %s tcp dport 22 counter accept\n", hosterAddress(vm))
		lines = append(lines, fmt.Sprintf("chain vm%d {\n%s}", vm, strings.Repeat(rule, 10)))
	}
	file := filepath.Join(n.dir, "firewall.nft")
	if err := os.WriteFile(file, []byte(strings.Join(slices.Concat(lines, []string{"}\n"}), "\n")), 0o644); err != nil {
		return err
	}
	return repeat(func() error {
		begin := time.Now()
		_, err := n.fleet.Exec(ctx, n.fleet.Nodes()[0].Name, "nft", "-f", file)
		n.foreign = append(n.foreign, interval{begin, time.Now()})
		time.Sleep(500 * time.Millisecond)
		return err
	})
}

func (n *busyNode) loadLargeList(ctx context.Context) error {
	if err := n.putList(ctx, "large", n.share(listEntries)); err != nil {
		return err
	}
	return n.putInForce(ctx, client.BlockRequest{Target: client.Target{List: "large"}, Force: true})
}
