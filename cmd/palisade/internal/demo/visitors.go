package demo

import (
	"context"
	"io"
	"math"
	"math/rand/v2"
	"net/http"
	"net/netip"
	"os"
	"sync"
	"time"

	"github.com/palisade/palisade/internal/util/loop"
)

// TrafficPause returns how long the demo's traffic generators wait between requests. Under emulation they wait ten times as long, to
// leave the agents enough CPU time for their heartbeats.
func TrafficPause(usual time.Duration) time.Duration {
	if os.Getenv("PALISADE_DEMO_EMULATED") != "" {
		return 10 * usual
	}
	return usual
}

// Visit downloads files from the web servers of light VMs until ctx ends. Each gets a few Mbit/s, which rise and fall over some minutes.
func Visit(ctx context.Context, servers []netip.Addr) {
	client := &http.Client{Timeout: 2 * time.Second, Transport: &http.Transport{}} // without the proxy of the environment
	var visitors sync.WaitGroup
	for i, server := range servers {
		visitors.Go(func() {
			for round := 0; loop.Sleep(ctx, TrafficPause(time.Second)); round++ {
				demand := float64(1+i%3) * (1.5 + math.Sin(float64(round)/40+float64(i)))
				for range 1 + int(demand+rand.Float64()) {
					download(ctx, client, "http://"+netip.AddrPortFrom(server, 80).String()+"/download")
				}
			}
		})
	}
	visitors.Wait()
}

// download ignores errors, because the user may have blocked the VM.
func download(ctx context.Context, client *http.Client, url string) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return
	}
	if res, err := client.Do(req); err == nil {
		_, _ = io.Copy(io.Discard, res.Body)
		_ = res.Body.Close()
	}
}
