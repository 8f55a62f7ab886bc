package main

import (
	"context"
	"fmt"
	"os/exec"
	"regexp"
	"strconv"
)

var spreadPacket = regexp.MustCompile(`([\d.]+) ns/packet-(off|hash|load)`)

// cores measures how much work each packet causes on the core that a NIC with one receive queue interrupts, with and without
// feature/spread, which moves such work to other cores.
func (b *bench) cores(ctx context.Context) error {
	b.say("spreading the packets of a NIC over cores")
	cmd := exec.CommandContext(ctx, "go", "test", "-count=1", "-timeout=5m", "-run=^$", "-bench=^BenchmarkSpread$",
		"-benchtime=50x", "./feature/spread")
	out, err := cmd.CombinedOutput()
	if err != nil {
		return fmt.Errorf("%s: %w\n%s", cmd, err, out)
	}
	took := map[string]float64{}
	for _, m := range spreadPacket.FindAllSubmatch(out, -1) {
		if took[string(m[2])], err = strconv.ParseFloat(string(m[1]), 64); err != nil {
			return err
		}
	}
	if took["off"] <= 0 || len(took) != 3 {
		return fmt.Errorf("%s gave no figures:\n%s", cmd, out)
	}
	b.report("a packet on the core that the NIC interrupts", took["off"], "ns", "")
	b.report("the same, spread by hash", took["hash"]/took["off"], "times", "< 1")
	b.report("the same, spread by load, the core has other work", took["load"]/took["off"], "times", "< by hash")
	return nil
}
