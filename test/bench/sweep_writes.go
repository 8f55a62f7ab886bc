package main

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/palisade/palisade/httpapi/client"
)

const (
	waveAlone   = "write: suspend half of the VMs"
	waveWatched = "write: suspend half of the VMs, with 220 event streams and 20 pages"

	reportServices = "billing report services.csv --by id"
)

// sweepWrites returns the main writes. They come after all reads, and each one works without the others. OTHER and NUMBER differ in each
// run: the first is a VM, and the second counts the runs.
func sweepWrites() []operation {
	const wait = " --wait --timeout 60s"
	const block = "block add OTHER --vm --reason trial" + wait
	before := func(line string) func(context.Context, *sweepFleet, int) error {
		return func(ctx context.Context, f *sweepFleet, _ int) error {
			_, err := f.command(ctx, line)
			return err
		}
	}
	services := func(suspended func(vm, run int) bool) func(context.Context, *sweepFleet, int) error {
		return func(_ context.Context, f *sweepFleet, run int) error {
			return f.writeServices("example.test", func(vm int) bool { return suspended(vm, run) })
		}
	}
	writes := []operation{
		{name: "block one VM", command: block},
		{name: "unblock one VM", command: "unblock OTHER --reason trial" + wait, prepare: before(block)},
		{name: "block an account", command: "block add client-NUMBER --account --reason trial" + wait},
		{name: "ban an address", command: "block add 100.127.0.NUMBER --reason attack" + wait},
		{name: "set a quota", command: "quota set OTHER 1TB"},
		{name: "add an exemption", command: "exemption add OTHER --port tcp/25" + wait},
		{ // the platform names the owners of the other VMs, so these can't be set
			name: "set an owner", command: "vm set spare-NUMBER --owner client-3", prepare: before("vm set spare-NUMBER --create --owner client-2"),
		},
		{name: "set an account's name", command: "account set client-NUMBER --name Renamed"},
		{name: "report one service", command: "billing report service.csv --by id --partial", prepare: writeOneService},
		{name: "add an abuse report", command: "report add abuse.eml", prepare: writeAbuseReport},
		{name: "apply the unchanged configuration", command: "config apply fleet.toml"},
		{name: "put an unchanged list", command: "list put bad list.txt", wholeFleet: true},
		{
			name: "report all services, one changed", command: reportServices, wholeFleet: true,
			prepare: services(func(vm, run int) bool { return isDebtor(vm) || vm == 1+run }),
		},
		{
			name: "report all services, two in seven changed", command: reportServices, wholeFleet: true, runs: 1,
			prepare: services(func(vm, _ int) bool { return isDebtor(vm + 1) }),
		},
		{
			name: "import all contacts, all changed", command: "account import services.csv", wholeFleet: true, runs: 1,
			prepare: func(_ context.Context, f *sweepFleet, _ int) error {
				return f.writeServices("new.example.test", isDebtor)
			},
		},
	}
	for i := range writes {
		writes[i].name, writes[i].write = "write: "+writes[i].name, true
	}
	return append(writes,
		operation{name: waveAlone, write: true, wholeFleet: true, runs: 1, call: suspendHalf(0)},
		operation{name: waveWatched, write: true, wholeFleet: true, runs: 1, call: suspendHalf(1), prepare: openStreams})
}

func writeOneService(_ context.Context, f *sweepFleet, _ int) error {
	return f.writeFile("service.csv", servicesHeader+f.serviceRow(f.otherVM(), "example.test", true))
}

func writeAbuseReport(_ context.Context, f *sweepFleet, _ int) error {
	return f.writeFile("abuse.eml", abuseReport(f.otherVM()))
}

// suspendHalf suspends every second VM in one request, beginning with the given one.
func suspendHalf(first int) func(context.Context, *sweepFleet) error {
	return func(ctx context.Context, f *sweepFleet) error {
		return f.addInBulk(ctx, f.vmCount/2, func(i int) client.BlockRequest {
			return client.BlockRequest{Target: client.Target{VM: vmID(2*i + first)}, Reason: "wave"}
		})
	}
}

// openStreams opens event streams and imitates open pages. They stay until the fleet ends, so their write must be the last one.
func openStreams(ctx context.Context, f *sweepFleet, _ int) error {
	const streams, pages = 220, 20
	for i := range streams + pages {
		path, follow := "/v1/events", func(events io.Reader) { _, _ = io.Copy(io.Discard, events) }
		if i < pages {
			path, follow = "/v1/events?live=true", func(events io.Reader) { f.followAsPage(ctx, events) }
		}
		events, err := f.open(ctx, path)
		if err != nil {
			return fmt.Errorf("stream %d: %w", i+1, err)
		}
		go func() {
			follow(events)
			_ = events.Close()
		}()
	}
	return nil
}

// followAsPage reloads the overview and the list of blocks after changes of blocks, at most once a second.
func (f *sweepFleet) followAsPage(ctx context.Context, events io.Reader) {
	changed := make(chan struct{}, 1)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer close(changed)
	wg.Go(func() {
		for range changed {
			for _, path := range []string{"/v1/overview", "/v1/blocks?ban=false&order=desc&limit=50"} {
				_, _ = f.get(ctx, path) // the sweep of the reads reports their failures
			}
			time.Sleep(time.Second)
		}
	})
	for lines := bufio.NewScanner(events); lines.Scan(); {
		if bytes.HasPrefix(lines.Bytes(), []byte("event: block")) && len(changed) == 0 {
			changed <- struct{}{}
		}
	}
}
