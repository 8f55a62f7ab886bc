package featuretest

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/links"
)

// Open connects a restriction to the kernel in the options. The other options have defaults.
func Open(t testing.TB, r restrict.Any, o restrict.Options) {
	t.Helper()
	o.Wake, o.Log = func() {}, slog.New(slog.DiscardHandler)
	if o.Dir == "" {
		o.Dir = t.TempDir()
	}
	if o.Links == nil {
		o.Links = links.New(o.Log)
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	r.Open(o)
}

// Current returns the state of the node n1 when it has caught up and runs these VMs.
func Current(view *fsm.View, nics map[string][]fsm.NIC) restrict.Change {
	local := enforce.Local{Node: "n1", Reported: true, NICs: enforce.MapOf(nics)}
	return restrict.Change{View: view, Reset: true, CaughtUp: true, Local: local}
}

// Sync brings the kernel to a state, and saves the restriction for the next start.
func Sync(t testing.TB, r restrict.Any, c restrict.Change) {
	t.Helper()
	if err := r.Sync(t.Context(), c); err != nil {
		t.Fatal(err)
	}
	ended, end := context.WithCancel(t.Context())
	end()
	if err := r.Save(ended); err != nil {
		t.Fatal(err)
	}
}
