package quota

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/owners"
	"github.com/palisade/palisade/feature/quota/internal/bill"
	"github.com/palisade/palisade/feature/quota/internal/ledger"
	"github.com/palisade/palisade/feature/quota/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/testutil/featuretest"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// BenchmarkDays asks for the days of a whole month, among 10,000 VMs whose rows are all on one node. Its pages are in the cache.
func BenchmarkDays(b *testing.B) {
	const vms = 10_000
	for _, perAccount := range []int{5, vms} {
		b.Run(fmt.Sprint(perAccount, "VMsPerAccount"), func(b *testing.B) {
			handler := serveMonth(b, vms, perAccount)
			for _, query := range []string{"vm=vm7", "account=c0"} {
				b.Run(query, func(b *testing.B) {
					get := func() {
						r, w := httptest.NewRequest(http.MethodGet, daysPath+"?"+query, nil), httptest.NewRecorder()
						r.Header.Set("Authorization", "Bearer "+apitest.Tokens()["root"])
						if handler.ServeHTTP(w, r); w.Code != http.StatusOK || !bytes.Contains(w.Body.Bytes(), []byte(`"vm":"vm`)) {
							b.Fatalf("%d %s", w.Code, w.Body)
						}
					}
					get()
					b.ReportAllocs()
					for b.Loop() {
						get()
					}
				})
			}
		})
	}
}

// serveMonth returns the API of a node on the last day of a month, on each of whose days each VM has had traffic.
func serveMonth(b *testing.B, vms, perAccount int) http.Handler {
	f := &oneNode{Fleet: apitest.New(b)}
	f.Form()
	keys := make([]state.RowKey, vms)
	for i := range keys {
		keys[i] = state.RowKey{VM: fmt.Sprint("vm", i), Owner: fmt.Sprint("c", i/perAccount)}
		f.RunVM(keys[i].VM, keys[i].VM, "n1")
		f.Apply(fsm.DeclareVM{ID: keys[i].VM, Owner: keys[i].Owner})
	}
	first := time.Date(time.Now().Year()+1, time.March, 1, 0, 0, 0, 0, time.UTC)
	node := featuretest.Node(f, feature.Node{DataDir: b.TempDir(), Now: func() time.Time { return first.Add(30*day + time.Hour) }})
	c := newComponents(node)
	recordOwners(b, c, vms)
	err := c.meter.WithLedger(func(l *ledger.Ledger) {
		for at := first; at.Month() == first.Month(); at = at.Add(day) {
			if err := l.Save(at); err != nil {
				b.Fatal(err)
			}
			for _, key := range keys {
				key.From = at.UnixMilli()
				l.Row(key).Traffic = bill.Traffic{In: 1e9, Out: 2e9}
			}
		}
	})
	if err != nil {
		b.Fatal(err)
	}
	parts := c.parts()
	f.answers = parts.Answers
	server, err := httpapi.New(api.Options{Backend: f, Routes: parts.Routes})
	if err != nil {
		b.Fatal(err)
	}
	return server.Handler()
}

// recordOwners runs the leader's loop until the history of owners has all VMs.
func recordOwners(b *testing.B, c *components, vms int) {
	ctx, cancel := context.WithCancel(b.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	running.Go(func() { _ = owners.New().New(c.judge.node).Leading[0].Run(ctx) })
	wait.Until(b, "the owners are recorded", func() bool {
		recorded := 0
		for range c.api.tenancy.Read(c.judge.node.View()).All() {
			recorded++
		}
		return recorded == vms
	})
}
