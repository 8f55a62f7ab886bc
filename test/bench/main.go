// Command bench measures a fleet of three real agents on this machine: how long it takes until a block is in all kernels, how many blocks
// are committed per second compared with etcd, what an idle agent costs, what changes with a hundred thousand blocks, and how the web page
// behaves in a browser while the fleet is busy. Every duration is also given as a multiple of an fdatasync on the same disk in the same
// run, because this ratio can be compared between machines.
package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
)

func main() {
	o := options{}
	flag.StringVar(&o.binary, "palisade", "bin/palisade", "the palisade binary")
	flag.StringVar(&o.earlier, "earlier", "", "the binary of the last release, for the parts *pairs; empty leaves them out")
	flag.StringVar(&o.etcdload, "etcdload", "", "the etcdload binary; empty leaves etcd out")
	flag.StringVar(&o.webProgram, "web", ".cache/web", "the program of test/bench/web, for the part apps")
	flag.StringVar(&o.dir, "dir", "", "where the fleet and etcd keep their data (default: a new directory in /var/tmp)")
	flag.IntVar(&o.blocks, "blocks", 100_000, "blocks in the scale part; 0 leaves it out")
	flag.IntVar(&o.vms, "vms", 10_000, "VMs in the scale part")
	flag.IntVar(&o.runningVMs, "running-vms", 0, "running VMs in the parts busy and restart (default: 500 and 1,000)")
	flag.StringVar(&o.only, "only", "", "run only one part: "+names((&bench{}).parts()))
	flag.DurationVar(&o.browserFor, "browser-for", 10*time.Minute,
		"how long the browser part watches the page, half a minute or more; 0 leaves the part out")
	flag.IntVar(&o.browserVMs, "browser-vms", 100_000, "VMs in the browser part")
	flag.IntVar(&o.browserRate, "browser-rate", 200, "events a second in the browser part")
	flag.StringVar(&o.browserKeep, "browser-keep", "",
		"a directory for a trace and a screenshot of each view in the browser part, for Chromium's tools; recording them takes time, so the figures don't count")
	flag.StringVar(&o.sweepVMs, "sweep-vms", "1000,10000", "VMs in the two fleets of the part sweep")
	flag.StringVar(&o.sweepOnly, "sweep-only", "", "a regular expression; the part sweep times only the operations whose names match it")
	flag.StringVar(&o.picture, "picture", "", "an SVG file for what the part steps measures")
	flag.BoolVar(&o.json, "json", false, "print the figures as JSON")
	to := flag.String("flood", "", "only send packets to this UDP address, as the part sense does in a separate process")
	rate := flag.Int("flood-rate", floodRate, "packets a second with -flood")
	span := flag.Duration("flood-for", floodSpan, "how long to send with -flood")
	bare := flag.Int("bare-member", 0, "only run this member of an idle raft group, of which the part idle starts three")
	backs := flag.String("balance", "", "only pass requests to these addresses, as the part apps does in a separate process")
	clients := flag.String("visitors", "", "only run the clients that this JSON describes, as the part gate does in a separate process")
	flag.Parse()
	work := func(ctx context.Context) error { return run(ctx, o) }
	switch {
	case *to != "":
		work = func(ctx context.Context) error { return flood(ctx, *to, *rate, *span) }
	case *backs != "":
		work = func(ctx context.Context) error { return balance(ctx, *backs) }
	case *clients != "":
		work = func(ctx context.Context) error { return runVisitors(ctx, *clients) }
	case *bare > 0:
		work = func(context.Context) error { return bareMember(*bare) }
	}
	if err := work(context.Background()); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

type options struct {
	binary, etcdload, dir string
	earlier, webProgram   string
	blocks, vms           int
	runningVMs            int
	only                  string
	picture               string
	json                  bool

	browserFor              time.Duration
	browserVMs, browserRate int
	browserKeep             string

	sweepVMs, sweepOnly string
}

// bench is one run.
type bench struct {
	options
	fleet   *fleet.Fleet
	clients []*client.Client // by node
	sync    time.Duration    // median fdatasync
	figures []figure
	next    atomic.Int64 // number of the last target
}

// figure is one line of the result.
type figure struct {
	Name  string  `json:"name"`
	Value float64 `json:"value"`
	Unit  string  `json:"unit"`
	// Syncs is, for durations, the value as a multiple of an fdatasync on this disk.
	Syncs  float64 `json:"syncs,omitempty"`
	Target string  `json:"target,omitempty"`
}

func (b *bench) report(name string, value float64, unit, target string) {
	b.add(figure{Name: name, Value: value, Unit: unit, Target: target})
}

func (b *bench) duration(name string, d time.Duration, target string) {
	b.add(figure{Name: name, Value: d.Seconds() * 1e3, Unit: "ms", Syncs: float64(d) / float64(b.sync), Target: target})
}

func (b *bench) add(f figure) {
	b.figures = append(b.figures, f)
	if b.json {
		return
	}
	line := fmt.Sprintf("  %-58s %12.3f %-9s", f.Name, f.Value, f.Unit)
	if f.Syncs != 0 {
		line += fmt.Sprintf(" = %8.1f fdatasyncs", f.Syncs)
	}
	if f.Target != "" {
		line += "   (target " + f.Target + ")"
	}
	fmt.Println(line)
}

func (b *bench) say(format string, args ...any) {
	fmt.Fprintf(os.Stderr, format+"\n", args...)
}

// part is a part of the benchmark that the flag -only can select.
type part struct {
	name  string
	fleet bool // it needs the fleet that up starts
	run   func(context.Context) error
}

// parts returns all parts in the order in which they run. First come those that do not use the fleet that up starts.
func (b *bench) parts() []part {
	return []part{
		{"followers", false, b.followers}, {"node", false, b.node}, {"packets", false, b.packets}, {"cores", false, b.cores},
		{"record", false, b.record}, {"sense", false, b.sense}, {"move", false, b.move}, {"apps", false, b.apps}, {"pairs", false, b.pairs},
		{"routes", false, b.routes}, {"scale-pairs", false, b.scalePairs}, {"cost-pairs", false, b.costPairs},
		{"cost", false, b.cost}, {"products", false, b.costOfProducts}, {"million", false, b.costOfAMillion}, {"distance", false, b.distance},
		{"filters", false, b.costOfFilters},
		{"taps", false, b.taps}, {"flush", false, b.flush}, {"idle-pairs", false, b.idlePairs}, {"gate", false, b.gate},
		{"hoster", false, b.hoster}, {"hoster-tenfold", false, b.hosterTenfold}, {"wave", false, b.wave}, {"sweep", false, b.sweep},
		{"busy", false, b.whileBusy}, {"restart", false, b.restartWithVMs},
		{"idle", true, b.idle}, {"latency", true, b.latency}, {"steps", true, b.steps}, {"throughput", true, b.throughput},
		{"churn", true, b.churn}, {"scale", true, b.scale}, {"bulk", true, b.inBulk}, {"schedule", true, b.schedule}, {"lists", true, b.lists},
		{"browser", true, b.browser}, {"answer", true, b.answer},
	}
}

func names(parts []part) string {
	var all []string
	for _, p := range parts {
		all = append(all, p.name)
	}
	return strings.Join(all, ", ")
}

// selected returns the part with the given name, or all parts if no name is given.
func selected(parts []part, only string) ([]part, error) {
	if only == "" {
		return parts, nil
	}
	i := slices.IndexFunc(parts, func(p part) bool { return p.name == only })
	if i < 0 {
		return nil, fmt.Errorf("-only: there is no part %q; choose one of %s", only, names(parts))
	}
	return parts[i : i+1], nil
}

func run(ctx context.Context, o options) (err error) {
	b := &bench{options: o}
	parts, err := selected(b.parts(), o.only)
	if err != nil {
		return err
	}
	if o.dir == "" {
		if o.dir, err = os.MkdirTemp("/var/tmp", "palisade-bench-"); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, os.RemoveAll(o.dir)) }()
		if err := os.Chmod(o.dir, 0o711); err != nil {
			return err
		}
	}
	b.dir = o.dir
	if b.sync, err = medianSync(o.dir); err != nil {
		return err
	}
	b.duration("fdatasync of 4 KiB, median", b.sync, "")
	up := false
	for _, p := range parts {
		if p.fleet && !up {
			up = true
			defer func() { err = errors.Join(err, b.down(ctx)) }()
			if err := b.up(ctx); err != nil {
				return err
			}
		}
		if err := p.run(ctx); err != nil {
			return err
		}
	}
	if b.json {
		return json.NewEncoder(os.Stdout).Encode(b.figures)
	}
	return nil
}

// up brings up a fleet of three nodes without guests and blocks.
func (b *bench) up(ctx context.Context) error { return b.upWith(ctx, 3, "palbench") }

func (b *bench) upWith(ctx context.Context, nodes int, prefix string) error {
	return b.upOf(ctx, fleet.Options{Nodes: nodes, Prefix: prefix, GuestsPerNode: -1})
}

// upOf brings up a fleet with the given options, and opens a client for each node.
func (b *bench) upOf(ctx context.Context, o fleet.Options) (err error) {
	b.say("bringing up %d nodes", o.Nodes)
	b.next.Store(0)
	b.clients = nil
	o.Dir, o.Binary, o.LogLevel = filepath.Join(b.dir, o.Prefix), b.binary, "warn"
	b.fleet, err = fleet.Up(ctx, o)
	if err != nil {
		return err
	}
	roots, err := b.fleet.Roots()
	if err != nil {
		return err
	}
	for _, n := range b.fleet.Nodes() {
		c, err := client.New(client.Options{URL: n.API, Token: n.Token, RootCAs: roots})
		if err != nil {
			return err
		}
		b.clients = append(b.clients, c)
	}
	return nil
}

// down removes the fleet, unless a part has done that already.
func (b *bench) down(ctx context.Context) error {
	if b.fleet == nil {
		return nil
	}
	up := b.fleet
	b.fleet = nil
	return up.Down(context.WithoutCancel(ctx))
}

// medianSync returns the median time of an fdatasync after a write of 4 KiB. A raft log needs at least one for every commit.
func medianSync(dir string) (time.Duration, error) {
	f, err := os.Create(filepath.Join(dir, "sync"))
	if err != nil {
		return 0, err
	}
	defer f.Close()
	var took []time.Duration
	page := make([]byte, 4096)
	for range 500 {
		if _, err := f.Write(page); err != nil {
			return 0, err
		}
		begin := time.Now()
		if err := syscall.Fdatasync(int(f.Fd())); err != nil {
			return 0, err
		}
		took = append(took, time.Since(begin))
	}
	return quantile(took, 0.5), os.Remove(f.Name())
}

func quantile(list []time.Duration, q float64) time.Duration {
	if len(list) == 0 {
		return 0
	}
	list = slices.Sorted(slices.Values(list))
	return list[min(len(list)-1, int(q*float64(len(list))))]
}

// target returns an address that was not blocked before. It may be called concurrently.
func (b *bench) target() client.Target {
	n := b.next.Add(1)
	return client.Target{Prefix: fmt.Sprintf("100.%d.%d.%d", 64+n>>16&63, n>>8&255, n&255)}
}

// latency measures how long single blocks take. It blocks one address after the other, through each node in turn.
func (b *bench) latency(ctx context.Context) error {
	b.say("blocking 600 addresses, one after the other")
	kernel, answer, err := b.oneByOne(ctx, 600)
	if err != nil {
		return err
	}
	b.duration("request -> in the kernels of all three nodes, median", quantile(kernel, 0.5), "<= 3 ms")
	b.duration("request -> in the kernels of all three nodes, p99", quantile(kernel, 0.99), "<= 10 ms")
	b.duration("request -> answer with all receipts, median", quantile(answer, 0.5), "")
	b.duration("request -> answer with all receipts, p99", quantile(answer, 0.99), "")
	return nil
}

// oneByOne adds n blocks, one after the other. For each it returns the time from the request to the last receipt (kernel), and to the
// answer. A node writes its receipt after it has read the block back from its kernel. All nodes have the clock of this machine.
func (b *bench) oneByOne(ctx context.Context, n int) (kernel, answer []time.Duration, err error) {
	for i := range n {
		begin := time.Now()
		w, err := b.clients[i%len(b.clients)].AddBlock(ctx, client.BlockRequest{Target: b.target()}, client.Write{Wait: true})
		if err != nil {
			return nil, nil, err
		}
		answer = append(answer, time.Since(begin))
		if len(w.Block.Receipts) != len(b.clients) {
			return nil, nil, fmt.Errorf("after %s, block %s is not confirmed by %+v", time.Since(begin), w.Block.ID, w.Block.Unconfirmed)
		}
		last := begin
		for _, r := range w.Block.Receipts {
			if r.At.After(last) {
				last = r.At
			}
		}
		kernel = append(kernel, last.Sub(begin.Round(0)))
	}
	return kernel, answer, nil
}

const writers = 64

// throughput measures how many blocks 64 writers commit per second, and in turn how many values 64 writers put into etcd. On both sides
// each writer has its own connection to one of the three servers.
func (b *bench) throughput(ctx context.Context) error {
	const rounds, span = 3, 8 * time.Second
	rivals := []*rival{{name: "etcd"}, {name: "etcd with TLS, as we have it", tls: true}}
	if b.etcdload == "" {
		rivals = nil
	}
	var ours, costs []float64
	for i := range rounds {
		b.say("64 writers with a connection each, round %d of %d", i+1, rounds)
		mine, cost, err := b.rate(ctx, span)
		if err != nil {
			return err
		}
		ours, costs = append(ours, mine), append(costs, cost)
		for _, r := range rivals { // an etcd cluster runs only while it is measured
			cluster, err := startEtcd(ctx, filepath.Join(b.dir, fmt.Sprintf("etcd-%d-%t", i, r.tls)), r.tls)
			if err != nil {
				return err
			}
			other, err := cluster.rate(ctx, b.etcdload, span)
			cluster.stop()
			if err != nil {
				return err
			}
			r.rates, r.ratios = append(r.rates, other), append(r.ratios, mine/other)
		}
	}
	b.report("64 writers, blocks committed, median of 3", median(ours), "/s", "")
	b.report("64 writers, CPU of the three agents for one block, median", median(costs), "us", "")
	for _, r := range rivals {
		b.report("64 writers, puts of the same size, "+r.name, median(r.rates), "/s", "")
		b.report("64 writers, ratio to "+r.name, median(r.ratios), "x", ">= 1")
	}
	return nil
}

// rival is a kind of etcd cluster to compare with.
type rival struct {
	name          string
	tls           bool
	rates, ratios []float64 // of each round
}

func median[T cmp.Ordered](list []T) T {
	list = slices.Sorted(slices.Values(list))
	return list[len(list)/2]
}

// rate returns how many blocks 64 writers commit per second, and the CPU time in microseconds that the agents spend on each block. Other
// load on the machine affects the first value far more than the second.
func (b *bench) rate(ctx context.Context, span time.Duration) (blocks, micros float64, err error) {
	before, _, err := b.agents()
	if err != nil {
		return 0, 0, err
	}
	begin := time.Now()
	n, err := b.write(ctx, func(int) bool { return time.Since(begin) < span })
	if err != nil || n == 0 {
		return 0, 0, err
	}
	blocks = float64(n) / time.Since(begin).Seconds()
	after, _, err := b.agents()
	if err != nil {
		return 0, 0, err
	}
	var spent time.Duration
	for i := range after {
		spent += after[i] - before[i]
	}
	return blocks, float64(spent.Microseconds()) / float64(n), nil
}

// together runs f for each of 64 writers at once, and returns all errors once the last one has ended.
func together(f func(w int) error) error {
	var wg sync.WaitGroup
	errs := make([]error, writers)
	for w := range writers {
		wg.Go(func() { errs[w] = f(w) })
	}
	wg.Wait()
	return errors.Join(errs...)
}

// write lets 64 writers, spread over the nodes, block addresses as long as more returns true. more gets the number of blocks begun so far,
// and is called concurrently. The first error ends all writers, and only this error is returned.
func (b *bench) write(ctx context.Context, more func(int) bool) (int, error) {
	var taken, done, failed atomic.Int64
	err := together(func(w int) error {
		for failed.Load() == 0 && more(int(taken.Add(1)-1)) {
			_, err := b.clients[w%len(b.clients)].AddBlock(ctx, client.BlockRequest{Target: b.target()}, client.Write{})
			if err == nil {
				done.Add(1)
			} else if failed.Add(1) == 1 {
				return err
			}
		}
		return nil
	})
	return int(done.Load()), err
}
