package placement

import (
	"context"
	"encoding/json"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"time"

	"github.com/palisade/palisade/internal/util/files"
)

func (f *proxies) endpointFile() string { return filepath.Join(f.dir, "endpoints.json") }

// loadEndpoints reads the endpoints of backs that an earlier process has saved. A back behind a router can't be called without its
// endpoint, and an idle back calls only after minutes.
func (f *proxies) loadEndpoints() {
	if b, err := os.ReadFile(f.endpointFile()); err == nil {
		if err := json.Unmarshal(b, &f.endpoints); err != nil {
			f.log.Warn("read where the app hosts were", "err", err)
		}
	}
}

func (f *proxies) saveEndpoints() {
	now := map[string]netip.AddrPort{}
	f.lock.Lock()
	for _, p := range f.open {
		if p.link != nil {
			for key, peer := range p.link.Peers() {
				if peer.Endpoint.IsValid() {
					now[key.String()] = peer.Endpoint
				}
			}
		}
	}
	f.lock.Unlock()
	if len(now) == 0 || maps.Equal(now, f.saved) { // the file stays when the tunnels are closed: the next process needs it
		return
	}
	b, err := json.Marshal(now)
	if err == nil {
		err = files.ReplaceBytes(f.endpointFile(), b)
	}
	if err != nil {
		f.log.Warn("save where the app hosts are", "err", err)
		return
	}
	f.saved = now
}

// resetSilent lets backs and linked nodes connect again whose clocks were set back.
func (f *proxies) resetSilent(ctx context.Context, now time.Time) {
	f.lock.Lock()
	defer f.lock.Unlock()
	for id, p := range f.open {
		if p.link == nil {
			continue
		}
		if err := p.link.ResetSilent(ctx, now); err != nil {
			f.log.Warn("look for app hosts that have gone silent", "place", id, "err", err)
		}
	}
}
