package apps

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"testing"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/cputime"
)

// withApps returns a fleet with n running apps. Each has its own account, quota, release, domain and usage, and 25 share a back. The app
// shop belongs to ann. No loops run, so only requests do any work.
func withApps(t testing.TB, n int) *bed {
	const appsPerBack = 25
	b := newBed(t)
	b.skipToNextMonth() // the ledgers must stay those of the current month
	b.Later(b.ahead)
	b.Set(func() { b.Screen = nil }) // it would choose other tenures
	defer b.Set(func() { b.Screen = b.screen })
	put := func(op fsm.Op) {
		if res := b.Apply(op); res.Err != nil {
			t.Fatal(res.Err)
		}
	}
	put(state.WebSettings.Put(state.WebID, state.Web{Domain: "apps.example.net"}, nil))
	put(state.Creations.Put(state.CreatedID, state.Creation{}, nil))
	put(state.Hosts.Put("front", state.Host{Role: state.EntryHost, State: state.Ready, Address: netip.MustParseAddr("203.0.113.5")}, nil))
	reports, ledgers := map[string]map[string]hostapi.Place{"front": {}}, map[string][]state.Entry{}
	for i := range n {
		name, account, host := fmt.Sprint("app", i), fmt.Sprint("account", i), fmt.Sprint("back", i/appsPerBack)
		if i == 0 {
			name, account = "shop", "ann"
		}
		if reports[host] == nil {
			reports[host] = map[string]hostapi.Place{}
			put(state.Hosts.Put(host, state.Host{Role: state.AppHost, State: state.Ready}, nil))
		}
		limits := hostapi.Limits{CPU: 0.5, Memory: 256 << 20, Disk: 1 << 30}
		a := state.App{Account: account, Fronts: 1, Backs: 1, Version: 1, Port: 80, Limits: limits, Number: i + 1, Listen: uint16(8001 + i)}
		a.Network = netip.PrefixFrom(state.HostIn(b.cfg.Network, a.Number<<8), 24)
		frontID, backID := "pf"+name, "pb"+name
		put(state.Apps.Put(name, a, nil))
		put(state.Releases.Put(name, a.Release(b.now()), nil))
		put(state.Quotas.Put(account, state.StoredQuota{AppQuota: state.AppQuota{Apps: 9, CPU: 9, Memory: 9 << 30, Disk: 9 << 30}}, nil))
		put(state.Domains.Put(name+".example.org", state.Domain{App: name, Account: account, Proven: b.now()}, nil))
		put(state.Placements.Put(frontID, state.Placement{App: name, Host: "front", Front: true, Key: sha256.Sum256([]byte(frontID))}, nil))
		put(state.Placements.Put(backID, state.Placement{App: name, Host: host, Version: 1, Limits: limits, Key: sha256.Sum256([]byte(backID))},
			nil))
		reports["front"][frontID] = hostapi.Place{ID: frontID, State: hostapi.Running, Backs: []hostapi.BackState{{ID: backID, Up: true}}}
		reports[host][backID] = hostapi.Place{ID: backID, State: hostapi.Running}
		ledgers[host] = append(ledgers[host], state.Entry{App: name, Account: account, Usage: hostapi.Usage{CoreHours: 1}})
	}
	for host, places := range reports {
		put(state.Ledgers.Put(b.month()+"."+host+".0", state.Ledger{Entries: ledgers[host]}, nil))
		b.contacts.NoteHost(host, hostapi.Level, hostapi.Terms{})
		b.contacts.NoteCall(host, netip.Addr{}, places)
	}
	b.counter.Count(b.snapshot()) // usage that the leader has not written yet
	return b
}

// requestsAboutOne each read or change one app or quota. Changes differ with i, so that each one is written.
var requestsAboutOne = map[string]func(b *bed, i int){
	"read app": func(b *bed, _ int) { call[any](b, "GET", "/v1/apps/shop", nil, 200) },
	"change app": func(b *bed, i int) {
		call[any](b, "PUT", "/v1/apps/shop", apitypes.AppRequest{Listen: uint16(7000 + i%2)}, 200)
	},
	"read quota": func(b *bed, _ int) { call[any](b, "GET", "/v1/app-quota?account=ann", nil, 200) },
	"change quota": func(b *bed, i int) {
		call[any](b, "PUT", "/v1/accounts/ann/app-quota", state.AppQuota{Apps: 1 + i}, 204)
	},
}

// BenchmarkOneApp measures requests through the real routes and the leader's screen. Among 5,000 apps, each should take at most twice as
// long as among 50.
func BenchmarkOneApp(b *testing.B) {
	for _, n := range []int{50, state.MaxApps} {
		b.Run(fmt.Sprint("among ", n), func(b *testing.B) {
			fleet := withApps(b, n)
			for _, name := range slices.Sorted(maps.Keys(requestsAboutOne)) {
				b.Run(name, func(b *testing.B) {
					b.ReportAllocs()
					requestsAboutOne[name](fleet, 0) // builds the indexes
					began := cputime.Used()
					for i := 1; b.Loop(); i++ {
						requestsAboutOne[name](fleet, i)
					}
					b.ReportMetric(float64(cputime.Used()-began)/float64(b.N), "cpu-ns/op") // comparable on a busy machine, too
				})
			}
		})
	}
}

// Allocations stand in for time, which depends on the machine.
func TestRequestsAboutOneAppDoNotGrowWithTheFleet(t *testing.T) {
	requests := maps.Clone(requestsAboutOne)
	for _, path := range []string{"/v1/apps", "/v1/app-usage", apitypes.KeptPath} {
		requests["customer lists "+path] = func(b *bed, _ int) { b.as("ann", "GET", path, nil, 200) }
	}
	requests["customer changes app"] = func(b *bed, i int) { b.as("ann", "PUT", "/v1/apps/shop", apitypes.AppRequest{Timeout: 1 + i}, 200) }
	small, large := withApps(t, 25), withApps(t, 1000)
	for name, request := range requests {
		allocations := func(b *bed) float64 {
			i := 0
			next := func() { i++; request(b, i) }
			return min(testing.AllocsPerRun(1, next), testing.AllocsPerRun(1, next)) // now and then, a change rebuilds an index
		}
		if few, many := allocations(small), allocations(large); many > 2*few {
			t.Errorf("%s: %v allocations among 25 apps, and %v among 1,000", name, few, many)
		}
	}
}

func TestOneAppIsShownAsInTheListOfAll(t *testing.T) {
	b := withApps(t, 30)
	call[any](b, "PUT", "/v1/apps/shop", apitypes.AppRequest{Backs: 2}, 200) // no host has room, so the leader has a reason
	b.plan1()
	for _, listed := range call[apitypes.AppList](b, "GET", "/v1/apps", nil, 200).Items {
		shown := call[apitypes.AppStatus](b, "GET", "/v1/apps/"+listed.Name, nil, 200)
		shown.Usage = nil // lists leave it out
		if !reflect.DeepEqual(shown, listed) || shown.State != "running" || (shown.Reason != "") != (shown.Name == "shop") {
			t.Errorf("the app is %+v, but is listed as %+v", shown, listed)
		}
	}
}
