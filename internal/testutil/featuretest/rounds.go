package featuretest

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/enforce/table"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/links"
	"github.com/palisade/palisade/internal/state/follow"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

// CheckRounds makes random changes, with blocks like the given ones. After each few, a restriction that has followed the events must have
// the plan and the tables of one that reads the whole state in each round.
func CheckRounds[T any](t *testing.T, newRestriction func() *restrict.Enforcer[T], blocks ...fsm.AddBlock) {
	t.Helper()
	const seeds, steps = 4, 100
	now, withMeasures := time.Now(), 0
	for seed := range uint64(seeds) {
		random, state := rand.New(rand.NewPCG(seed, 0)), fsmtest.New(t) //nolint:gosec // a test
		monitor := links.New(slog.New(slog.DiscardHandler))
		following, whole := openRecorded(t, newRestriction(), monitor, now), openRecorded(t, newRestriction(), monitor, now)
		c := Current(nil, nil)
		var feed follow.Feed
		for step := range steps {
			var ops []string
			for range 1 + random.IntN(3) {
				ops = append(ops, fmt.Sprintf("%T", state.Churn(random, blocks...)))
				if random.IntN(2) == 0 {
					syncBoth(t, &feed, state, c, following, whole)
				}
			}
			c.Local.NICs = startOrStop(random, c.Local.NICs)
			monitor.Set(replug(random, monitor.All())...)
			// This starts a round, which not every change of the NICs for the next boot does.
			state.Apply(fsm.ObserveVM{ID: "bystander", Name: strconv.Itoa(step), Node: "n1", Phase: fsm.PhaseStopped, Epoch: 1})
			syncBoth(t, &feed, state, c, following, whole)
			if got, want := following.describe(t), whole.describe(t); got != want {
				t.Fatalf("seed %d, step %d, after %s: %s", seed, step, ops, firstDifference(got, want))
			}
			withMeasures += min(1, len(whole.Plan().Measures))
		}
	}
	if withMeasures < seeds*steps/10 {
		t.Errorf("only %d steps had measures", withMeasures)
	}
}

func firstDifference(got, want string) string {
	const around = 200
	at := 0
	for at < min(len(got), len(want)) && got[at] == want[at] {
		at++
	}
	cut := func(s string) string { return s[max(0, at-around):min(len(s), at+around)] }
	return fmt.Sprintf("\n got %s\nwant %s", cut(got), cut(want))
}

// startOrStop may change the running VMs. Some of them share a tap.
func startOrStop(random *rand.Rand, running enforce.Map[[]fsm.NIC]) enforce.Map[[]fsm.NIC] {
	i := random.IntN(fsmtest.ChurnVMs)
	switch random.IntN(8) {
	case 0:
		return running.Without(fsmtest.ChurnVM(i))
	case 1, 2:
		nic := fsm.NIC{MAC: fsm.MAC{0: 2, 5: byte(i)}, Tap: tapOf(random)} //nolint:gosec // it is small
		return running.With(fsmtest.ChurnVM(i), []fsm.NIC{nic})
	}
	return running
}

// replug may remove an interface of the node, or add one, which is routed or a macvtap.
func replug(random *rand.Rand, all []links.Link) []links.Link {
	name, change := tapOf(random), random.IntN(8)
	if change > 2 {
		return all
	}
	all = slices.DeleteFunc(all, func(l links.Link) bool { return l.Name == name })
	if change == 0 {
		return all
	}
	return append(all, links.Link{Index: 1 + random.IntN(1<<30), Name: name, Kind: []string{"tun", "macvtap"}[change-1]})
}

func tapOf(random *rand.Rand) string { return fmt.Sprint("tap", random.IntN(fsmtest.ChurnVMs)) }

func syncBoth[T any](t *testing.T, feed *follow.Feed, state *fsmtest.State, c restrict.Change, following, whole recorded[T]) {
	t.Helper()
	c.View, c.Events, c.Reset = feed.Poll(state.View, state.Watch)
	if err := following.Sync(t.Context(), c); err != nil {
		t.Fatal(err)
	}
	c.Reset = true
	if err := whole.Sync(t.Context(), c); err != nil {
		t.Fatal(err)
	}
}

type recorded[T any] struct {
	*restrict.Enforcer[T]
	kernel *Kernel
}

func openRecorded[T any](t *testing.T, r *restrict.Enforcer[T], monitor *links.Monitor, now time.Time) recorded[T] {
	t.Helper()
	kernel := &Kernel{}
	Open(t, r, restrict.Options{Kernel: kernel, Links: monitor, Now: func() time.Time { return now }})
	return recorded[T]{r, kernel}
}

func (r recorded[T]) describe(t *testing.T) string {
	t.Helper()
	plan, err := json.Marshal([]any{r.Plan().Measures, r.Plan().Guests})
	if err != nil {
		t.Fatal(err)
	}
	lines := []string{string(plan)}
	for _, tab := range r.kernel.Tables {
		lines = append(lines, fmt.Sprint(tab.Family, tab.Chains, tab.Devices))
		for _, set := range tab.Sets {
			if set.Name != "written_from" && set.Name != "enforced" { // these depend on the index of the round
				lines = append(lines, fmt.Sprint(set.Name, slices.Sorted(maps.Keys(maps.Collect(set.Elements.All())))))
			}
		}
	}
	return strings.Join(lines, "\n")
}

// Kernel is a restrict.Kernel that only remembers the last tables.
type Kernel struct{ Tables []table.Table }

// Apply sets Tables.
func (k *Kernel) Apply(_ context.Context, tables ...table.Table) error {
	k.Tables = tables
	return nil
}

// Check finds nothing.
func (*Kernel) Check(context.Context) error { return nil }

// Supports accepts all tables.
func (*Kernel) Supports(context.Context, ...table.Table) error { return nil }

// Elements returns none.
func (*Kernel) Elements(context.Context) (map[string]table.Elements, error) {
	return map[string]table.Elements{}, nil
}

// Counters returns none.
func (*Kernel) Counters(context.Context, string) (map[string]enforce.Counter, error) {
	return map[string]enforce.Counter{}, nil
}

// Unenforced returns no device.
func (*Kernel) Unenforced() map[string]error { return nil }
