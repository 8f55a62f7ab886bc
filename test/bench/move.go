package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
)

var (
	benchmarkLine   = regexp.MustCompile(`(?m)^Benchmark\S*\s.*`)
	benchmarkMetric = regexp.MustCompile(`(-?[\d.e+]+) (\S+/\S+|fragments)`)
)

// move measures for how long a VM does not answer while it migrates within its subnet and to another subnet, and how much slower TCP is
// afterwards through the link to the home subnet.
func (b *bench) move(ctx context.Context) error {
	for _, guest := range []struct{ kind, dir, target string }{{"light guest", "./test", "<= 50 ms"}, {"QEMU guest", "./test/qemu", ""}} {
		b.say("migrating a %s 60 times", guest.kind)
		figures, err := b.goBenchmark(ctx, guest.dir, "BenchmarkMoves")
		if err != nil {
			return err
		}
		within, between := figures["ms/ordinary-move"], figures["ms/move-between-segments"]
		if within == 0 || between == 0 {
			return fmt.Errorf("figures of %s are missing: %v", guest.dir, figures)
		}
		b.report(guest.kind+", longest silence of a migration in its subnet, median", within, "ms", "")
		b.report(guest.kind+", the same between two subnets", between, "ms", guest.target)
		b.report(guest.kind+", ratio of both", between/within, "x", "<= 1.1")
		b.report(guest.kind+", the same ratio for UDP alone", figures["udp-ms/move-between-segments"]/figures["udp-ms/ordinary-move"], "x", "")
		if takeover, ok := figures["ms/takeover"]; ok {
			b.report("home node fails -> packets pass another one, slowest of 3", takeover, "ms", "<= 5 s")
		}
		if throughput, ok := figures["throughput/direct"]; ok {
			b.report("TCP through the link beside TCP without, path of 1,600 bytes", throughput, "x", ">= 0.9")
			b.report("fragments sent for these connections", figures["fragments"], "", "0")
		}
	}
	return nil
}

// distance measures blocks and moves between nodes that are 150 ms apart.
func (b *bench) distance(ctx context.Context) error {
	b.say("blocking and migrating over 150 ms")
	light, err := b.goBenchmark(ctx, "./test", "BenchmarkDistance")
	if err != nil {
		return err
	}
	b.report("confirmed block, asked of the leader, median", light["rtt/block-at-leader"], "x RTT", "<= 3")
	b.report("the same, asked of another node", light["rtt/block-elsewhere"], "x RTT", "<= 4")
	b.report("light guest, pause of a move beyond that without delay", light["rtt/move"], "x RTT", "<= 4")
	qemu, err := b.goBenchmark(ctx, "./test/qemu", "BenchmarkDistance")
	if err != nil {
		return err
	}
	b.report("QEMU guest, the same", qemu["rtt/move"], "x RTT", "<= 4")
	return nil
}

// goBenchmark runs a benchmark of a test package once, and returns its figures by unit.
func (b *bench) goBenchmark(ctx context.Context, dir, name string) (map[string]float64, error) {
	binary, err := filepath.Abs(b.binary)
	if err != nil {
		return nil, err
	}
	cmd := exec.CommandContext(ctx, "go", "test", "-count=1", "-vet=off", "-timeout=20m",
		"-run=^$", "-bench=^"+name+"$", "-benchtime=1x", dir)
	cmd.Env = append(os.Environ(), "PALISADE_BINARY="+binary)
	out, err := cmd.CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("%s: %w\n%s", cmd, err, out)
	}
	figures, err := moveFigures(out)
	if err == nil && len(figures) == 0 {
		err = fmt.Errorf("%s gave no figures:\n%s", cmd, out)
	}
	return figures, err
}

// moveFigures returns the figures that a benchmark has reported, by unit.
func moveFigures(out []byte) (map[string]float64, error) {
	figures := map[string]float64{}
	for _, m := range benchmarkMetric.FindAllSubmatch(benchmarkLine.Find(out), -1) {
		value, err := strconv.ParseFloat(string(m[1]), 64)
		if err != nil {
			return nil, err
		}
		figures[string(m[2])] = value
	}
	return figures, nil
}
