package migrate_test

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/move/internal/migrate"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/testutil/featuretest"
)

// fakeHypervisor migrates VMs by changing the state.
type fakeHypervisor struct {
	f        *apitest.Fleet
	fail     error
	hangs    bool  // a migration ends only when its context does
	queues   bool  // it reports success, and the VM stays
	problems error // returned after a VM has migrated
}

func (h *fakeHypervisor) Memory(context.Context, string) (uint64, error) { return 1 << 30, nil }

func (h *fakeHypervisor) Migrate(ctx context.Context, vm string, to *fsm.Node) error {
	if h.hangs {
		<-ctx.Done()
		return ctx.Err()
	}
	if h.fail != nil || h.queues {
		return h.fail
	}
	for _, node := range []string{to.ID, "n1"} {
		time.Sleep(time.Second)
		op := fsm.ObserveVM{ID: vm, Name: "web", Kind: "kvm", Node: node, Phase: fsm.PhaseRunning, Epoch: 2}
		if node == "n1" {
			op.Phase, op.Migration = fsm.PhaseGone, fsm.MigrationSettled
		}
		if _, err := h.f.Propose(ctx, fsm.Command{Actor: "node:" + node, Op: op}); err != nil {
			return err
		}
	}
	return h.problems
}

// TestAMoveThatSomebodyAsksFor: the VM's node carries out a move if its config allows that. Otherwise nothing is written.
func TestAMoveThatSomebodyAsksFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := apitest.New(t, "n1", "n2", "n3")
		for _, id := range []string{"n1", "n2", "n3"} {
			f.Apply(fsm.PutNode{Node: fsm.Node{ID: id, Format: fsm.Format}})
		}
		f.RunVM("vm-1", "web", "n1")
		host, allowed := &fakeHypervisor{f: f}, false
		caughtUp := make(chan struct{})
		close(caughtUp)
		n := featuretest.Node(f, feature.Node{
			CaughtUp: caughtUp, Extras: feature.Extras{feature.Migration{Hypervisor: host}},
		})
		g := migrate.New(n, func() bool { return allowed })
		topic, can := migrate.AskMigrate.By(g.Can)
		f.Peers["n1"].Answers = map[string]fsm.Answerer{topic: can}
		s, err := httpapi.New(api.Options{Backend: f, Version: "test", Routes: migrate.Routes(n)})
		if err != nil {
			t.Fatal(err)
		}
		call := func(method, body string) (move migrate.Move, answer string) {
			t.Helper()
			r, w := httptest.NewRequest(method, "/v1/vms/web/move", strings.NewReader(body)), httptest.NewRecorder()
			r.Header.Set("Authorization", "Bearer "+apitest.Tokens()["root"])
			r.Header.Set("Content-Type", "application/json")
			s.Handler().ServeHTTP(w, r)
			_ = json.Unmarshal(w.Body.Bytes(), &move)
			return move, w.Body.String()
		}
		ctx, stop := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- g.Run(ctx) }()
		defer func() {
			stop()
			if err := <-done; err != nil {
				t.Error(err)
			}
		}()

		for _, c := range []struct {
			to, why string
			allowed bool
		}{{"n2", "migrate = true", false}, {"n1", "runs on n1 already", true}, {"n9", "there is no node", true}} {
			allowed = c.allowed
			if _, answer := call(http.MethodPost, `{"to":"`+c.to+`"}`); !strings.Contains(answer, c.why) {
				t.Errorf("a move to %s: %s", c.to, answer)
			}
		}
		if _, moved := migrate.Moves.Object(f.View(), "vm-1"); moved {
			t.Error("a refused move is in the state")
		}
		host.fail = errors.New("no space")
		call(http.MethodPost, `{"to":"n2"}`)
		synctest.Wait()
		if move, _ := call(http.MethodGet, ""); move.State != migrate.Failed || move.Why != "no space" {
			t.Errorf("a move that fails: %+v", move)
		}
		host.fail = nil
		time.Sleep(time.Second)
		call(http.MethodPost, `{"to":"n2"}`)
		synctest.Wait()
		if _, answer := call(http.MethodPost, `{"to":"n3"}`); !strings.Contains(answer, "on its way to n2") {
			t.Errorf("a second move: %s", answer)
		}
		time.Sleep(3 * time.Second)
		synctest.Wait()
		move, _ := call(http.MethodGet, "")
		if took := move.Ended.Sub(move.Began).Round(time.Second); move.State != migrate.Done || took != 2*time.Second || len(move.Phases) != 2 {
			t.Errorf("a move: %+v", move)
		}
	})
}

// TestEachMoveEnds: the state gets the true outcome of a move, whatever fails during the move.
func TestEachMoveEnds(t *testing.T) {
	for name, c := range map[string]struct {
		state   string
		age     time.Duration // of the move when the agent starts
		runsOn  string
		host    fakeHypervisor
		silence time.Duration // how long the fleet has no leader
		want    string        // "": the VM has moved
	}{
		"no leader when it begins and ends": {state: migrate.Asked, runsOn: "n1", silence: time.Minute},
		"no leader for too long":            {state: migrate.Asked, runsOn: "n1", silence: time.Hour, want: "n1 did not begin within 5m0s"},
		"restart, the VM has arrived":       {state: migrate.Migrating, age: time.Minute, runsOn: "n2"},
		"restart, the VM is still here":     {state: migrate.Migrating, age: time.Minute, runsOn: "n1", want: "the VM has not arrived"},
		"a start long after the request":    {state: migrate.Asked, age: time.Hour, runsOn: "n1", want: "n1 did not begin within 5m0s"},
		"an error after the arrival": {state: migrate.Asked, runsOn: "n1",
			host: fakeHypervisor{problems: errors.New("migration problems")}},
		"success, and the VM is still here": {state: migrate.Asked, runsOn: "n1", host: fakeHypervisor{queues: true}, want: "has not arrived"},
		"a migration without an end": {state: migrate.Asked, runsOn: "n1", host: fakeHypervisor{hangs: true},
			want: "not finished after 1h"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := apitest.New(t, "n1", "n2")
				f.Apply(fsm.PutNode{Node: fsm.Node{ID: "n2", Format: fsm.Format}})
				f.RunVM("vm-1", "web", c.runsOn)
				f.Apply(migrate.Moves.Put("vm-1",
					migrate.Move{VM: "vm-1", From: "n1", To: "n2", State: c.state, Began: time.Now().Add(-c.age)}, nil))
				caughtUp, began := make(chan struct{}), time.Now()
				close(caughtUp)
				f.FailWith = func(fsm.Command) error {
					if time.Since(began) < c.silence {
						return fsm.ErrUnavailable
					}
					return nil
				}
				c.host.f = f
				g := migrate.New(featuretest.Node(f, feature.Node{
					CaughtUp: caughtUp, Extras: feature.Extras{feature.Migration{Hypervisor: &c.host}},
				}), func() bool { return true })
				ctx, stop := context.WithCancel(t.Context())
				done := make(chan error)
				go func() { done <- g.Run(ctx) }()
				time.Sleep(2 * time.Hour)
				stop()
				if err := <-done; err != nil {
					t.Error(err)
				}
				move, _ := migrate.Moves.Get(f.View(), "vm-1")
				state := map[bool]string{true: migrate.Done, false: migrate.Failed}[c.want == ""]
				if move.State != state || !strings.Contains(move.Why, c.want) {
					t.Errorf("the move is %s, %q, want %s, %q", move.State, move.Why, state, c.want)
				}
			})
		})
	}
}

// TestOldMoves: the leader deletes old moves, and marks a move as failed if its node has not reported the outcome.
func TestOldMoves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := apitest.New(t, "n1")
		now, second := time.Now(), netip.MustParseAddr("198.51.100.65")
		moves := map[string]struct {
			move migrate.Move
			want string // its state three hours later; "": it was deleted
		}{
			"recent":           {migrate.Move{State: migrate.Done, Began: now}, migrate.Done},
			"old":              {migrate.Move{State: migrate.Done, Began: now.Add(-migrate.KeepMoves)}, ""},
			"old.needed":       {migrate.Move{State: migrate.Done, Began: now.Add(-migrate.KeepMoves), Second: second}, migrate.Done},
			"of.a.failed.node": {migrate.Move{State: migrate.Migrating, Began: now}, migrate.Failed},
			"gone":             {migrate.Move{State: migrate.Done, Began: now}, ""},
			"gone.needed":      {migrate.Move{State: migrate.Done, Began: now, Second: second}, migrate.Done},
		}
		for id, c := range moves {
			if !strings.HasPrefix(id, "gone") {
				f.Apply(fsm.ObserveVM{ID: id, Name: id, Node: "n1", Phase: fsm.PhaseRunning, Epoch: 1})
			}
			c.move.VM = id
			f.Apply(migrate.Moves.Put(id, c.move, nil))
		}
		g := migrate.New(featuretest.Node(f, feature.Node{}), func() bool { return false })
		ctx, stop := context.WithTimeout(t.Context(), 3*time.Hour+time.Minute)
		defer stop()
		if err := g.Tidy(ctx); err != nil {
			t.Fatal(err)
		}
		for id, c := range moves {
			if move, _ := migrate.Moves.Get(f.View(), id); move.State != c.want {
				t.Errorf("the move %q is %q, want %q", id, move.State, c.want)
			}
		}
	})
}
