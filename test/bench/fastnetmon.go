package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
)

// fastNetMon is a running FastNetMon.
type fastNetMon struct {
	cmd     *exec.Cmd
	started time.Time
	alarms  string  // path of a file with one line for each alarm: its Unix time in nanoseconds
	rest    float64 // share of a core that it uses without packets
}

// startFastNetMon starts FastNetMon in the namespaces of a node, where it watches the uplink for floods to guests. Its usage reports to the
// vendor are off.
func (b *bench) startFastNetMon(ctx context.Context, nodes *fleet.Fleet, node string, threshold int) (*fastNetMon, error) {
	var networks strings.Builder
	for _, g := range nodes.Status().Guests {
		networks.WriteString(g.Addresses[0] + "/32\n" + g.Addresses[1] + "/128\n")
	}
	dir, err := os.MkdirTemp(b.dir, "fastnetmon")
	if err != nil {
		return nil, err
	}
	at := func(name string) string { return filepath.Join(dir, name) }
	f := &fastNetMon{alarms: at("alarms"), started: time.Now()}
	settings := []string{
		"disable_usage_report = on", "enable_api = off", "prometheus = off", "monitor_local_ip_addresses = off",
		"mirror_afpacket = on", "interfaces = eth0", "networks_list_path = " + at("networks"), "white_list_path = " + at("none"),
		"enable_connection_tracking = off", "average_calculation_time = 5", // 5 s is the default; connection tracking would cost CPU time
		"enable_ban = on", "ban_for_pps = on", "ban_for_bandwidth = off", "threshold_pps = " + strconv.Itoa(threshold),
		"notify_script_path = " + at("notify"),
		"pid_path = " + at("pid"), "cli_stats_file_path = " + at("stats"), "cli_stats_ipv6_file_path = " + at("stats6"),
	}
	if err := errors.Join(
		os.WriteFile(at("notify"), []byte("#!/bin/sh\n[ \"$4\" != ban ] || date +%s%N >> "+f.alarms+"\ncat > /dev/null\n"),
			0o700),
		os.WriteFile(at("networks"), []byte(networks.String()), 0o600),
		os.WriteFile(at("none"), nil, 0o600),
		os.WriteFile(f.alarms, nil, 0o600),
		os.WriteFile(at("conf"), []byte(strings.Join(settings, "\n")+"\n"), 0o600),
	); err != nil {
		return nil, err
	}
	if f.cmd, err = nodes.Command(ctx, node, "fastnetmon", "--configuration_file="+at("conf"), "--log_file="+at("log")); err != nil {
		return nil, err
	}
	if err := f.cmd.Start(); err != nil {
		return nil, err
	}
	const settle, span = 5 * time.Second, 10 * time.Second
	time.Sleep(settle)
	before, err := f.cpu()
	if err != nil {
		text, _ := os.ReadFile(at("log"))
		return nil, fmt.Errorf("FastNetMon does not run: %w\n%s", errors.Join(err, f.cmd.Wait()), text)
	}
	time.Sleep(span)
	after, err := f.cpu()
	f.rest = (after - before).Seconds() / span.Seconds()
	return f, err
}

func (f *fastNetMon) cpu() (time.Duration, error) {
	cpu, _, err := usage(f.cmd.Process.Pid)
	return cpu, err
}

// idle returns the CPU time that FastNetMon uses within d if there are no packets.
func (f *fastNetMon) idle(d time.Duration) time.Duration { return time.Duration(f.rest * float64(d)) }

// alarm returns the time from the first packet of a flood to FastNetMon's alarm.
func (f *fastNetMon) alarm(first time.Time) (time.Duration, error) {
	text, err := os.ReadFile(f.alarms)
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(string(text)) {
		if n, err := strconv.ParseInt(strings.TrimSpace(line), 10, 64); err == nil && n >= first.UnixNano() {
			return time.Unix(0, n).Sub(first), nil
		}
	}
	return 0, errors.New("FastNetMon raised no alarm")
}

func (f *fastNetMon) stop() {
	_ = f.cmd.Process.Kill()
	_ = f.cmd.Wait()
}
