package agent

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

type featureConfig struct {
	Colour string `toml:"colour"`
	Size   int    `toml:"size"`
}

func (c *featureConfig) Validate() error {
	if c.Size > 9 {
		return errors.New("size: is over 9")
	}
	return nil
}

func TestAFeatureHasASectionOfTheConfigFile(t *testing.T) {
	for text, want := range map[string]string{
		"[paint]\ncolour = \"red\"":               "",
		"[paint]\nsize = 10":                      "paint.size: is over 9",
		"[paint]\nsize = \"x\"":                   "line ",
		"[paint]\nsiz = 1":                        `"paint.siz"`,
		"[print]\nsize = 1":                       `"print"`,
		"[paint]\nsize = 1\n[node]\nid = \"x\"\n": "line ", // goodConfig has [node], too
	} {
		own := &featureConfig{Colour: "blue", Size: 3}
		cfg, err := parseConfig([]byte(goodConfig+"\n"+text+"\n"), feature.Feature{Name: "paint", Config: own}, feature.Feature{Name: "plain"})
		if want != "" {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%q: %v, want %q", text, err, want)
			}
			continue
		}
		if err != nil || own.Colour != "red" || own.Size != 3 || cfg.Node.ID == "" || len(cfg.Features) != 2 {
			t.Errorf("%q: %+v, %v", text, own, err)
		}
	}
}

func TestOnlyAKnownFeatureCanBeDisabled(t *testing.T) {
	text := strings.Replace(goodConfig, "[node]\n", "[node]\ndisabled_features = ['paint', 'pain']\n", 1)
	_, err := parseConfig([]byte(text), feature.Feature{Name: "paint"})
	if err == nil || err.Error() != `node.disabled_features: "pain" is not one of paint` {
		t.Errorf("%v", err)
	}
}

func TestALoopRunsWhileItsNodeLeads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var leads atomic.Bool
		changed := make(chan struct{})
		signal := func() (bool, <-chan struct{}) { return leads.Load(), changed }
		var running, begun atomic.Int32
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() {
			done <- whileLeading(ctx, signal, func(ctx context.Context) error {
				running.Add(1)
				defer running.Add(-1)
				if begun.Add(1) == 3 {
					return nil // nothing more to do
				}
				<-ctx.Done()
				return ctx.Err()
			})
		}()
		// The third run, in turn 5, ends by itself. The next one must not begin before the node becomes the leader again.
		for turn, leading := range []bool{false, true, false, true, false, true, false, true} {
			leads.Store(leading)
			changed <- struct{}{}
			synctest.Wait()
			want := int32(0)
			if leading && turn != 5 {
				want = 1
			}
			if got := running.Load(); got != want {
				t.Errorf("turn %d, it leads: %v, and %d run", turn, leading, got)
			}
		}
		cancel()
		if err := <-done; err != nil || begun.Load() != 4 {
			t.Errorf("begun %d times, %v", begun.Load(), err)
		}
		broken := errors.New("broken")
		if err := whileLeading(t.Context(), signal, func(context.Context) error { return broken }); !errors.Is(err, broken) {
			t.Errorf("a loop that fails: %v", err)
		}
	})
}

// TestAFeatureLearnsWhyTheStateMayBeWrong: each of the reasons is reported.
func TestAFeatureLearnsWhyTheStateMayBeWrong(t *testing.T) {
	good := fsm.Status{Quorum: true, CaughtUp: true}
	for _, c := range []struct {
		status  fsm.Status
		halted  error
		differs string
		want    string
	}{
		{good, nil, "", ""},
		{fsm.Status{CaughtUp: true}, nil, "", "it has no contact with a leader"},
		{fsm.Status{Quorum: true}, nil, "", "its state is behind the leader's"},
		{fsm.Status{Quorum: true}, errors.New("entry 7"), "", "its state has halted: the fleet has a newer version"},
		{good, nil, "at log index 7", "its state differs from that of other nodes"},
	} {
		w := &wiring{}
		w.vitals.Status = func() fsm.Status { return c.status }
		w.vitals.Halted = func() error { return c.halted }
		w.vitals.StateDiffers = func() string { return c.differs }
		w.vitals.StateDisputed = func() string { return "" }
		if got := w.doubt(); got != c.want {
			t.Errorf("%+v: %q, want %q", c, got, c.want)
		}
	}
}

var scarceKind = objects.Declare(objects.Spec[struct{}]{Name: "scarce", Limit: 1})

// TestTheLeaderLimitsEachKindOfObject: it refuses new objects of a kind that has reached its limit, and still accepts changes of those that
// exist. A feature can set the limit of a kind; other kinds have the usual one.
func TestTheLeaderLimitsEachKindOfObject(t *testing.T) {
	s := fsmtest.New(t)
	s.Apply(fsm.PutObject{Kind: scarceKind.Name(), ID: "1"})
	s.Apply(fsm.PutObject{Kind: "policy", ID: "1"})
	limits := &objectLimits{view: s.View}
	for op, want := range map[fsm.PutObject]bool{
		{Kind: "scarce", ID: "1"}: true,
		{Kind: "scarce", ID: "2"}: false,
		{Kind: "policy", ID: "2"}: true,
	} {
		if _, refused, err := limits.screen(op); (refused == nil) != want || err != nil {
			t.Errorf("%+v: %v, %v", op, refused, err)
		}
	}
	look := limits.problem().Look
	if now, later := look(time.Now()), look(time.Now().Add(time.Hour)); !strings.Contains(now, "scarce") || later != "" {
		t.Errorf("the status says %q, and an hour later %q", now, later)
	}
}
