package poll

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/inventory"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// hypervisor is a hypervisor whose VMs the test sets.
type hypervisor struct {
	mu    sync.Mutex
	vms   []string
	odd   []string
	err   error
	took  time.Duration // duration of a look
	looks []time.Time
}

func (h *hypervisor) set(err error, vms ...string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.err, h.vms = err, vms
}

func (h *hypervisor) look(_ context.Context, list func(Listing) error) error {
	h.mu.Lock()
	l, err, took := Listing{Odd: h.odd}, h.err, h.took
	h.looks = append(h.looks, time.Now())
	for _, id := range h.vms {
		l.VMs = append(l.VMs, inventory.Seen{VM: inventory.VM{ID: id, Phase: fsm.PhaseRunning}})
	}
	h.mu.Unlock()
	time.Sleep(took)
	if err != nil {
		return err
	}
	return list(l)
}

func (h *hypervisor) looked() []time.Time {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.looks)
}

type report struct {
	vms, arrived string
	at           time.Time
}

// follow runs a driver until the returned function is called.
func follow(t *testing.T, o Options) (chan report, func()) {
	t.Helper()
	d, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	reports := make(chan report, 100)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() {
		ended <- d.Run(ctx, func(r inventory.Report) {
			var ids []string
			for _, v := range r.VMs {
				ids = append(ids, v.ID)
			}
			reports <- report{strings.Join(ids, " "), strings.Join(r.Arrived, " "), time.Now()}
		})
	}()
	return reports, func() {
		cancel()
		if err := <-ended; err != nil {
			t.Errorf("Run: %v", err)
		}
	}
}

func (r report) want(t *testing.T, vms, arrived string) {
	t.Helper()
	if r.vms != vms || r.arrived != arrived {
		t.Fatalf("report %q +%q, want %q +%q", r.vms, r.arrived, vms, arrived)
	}
}

func TestLooksAtIntervals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := &hypervisor{vms: []string{"a"}}
		reports, end := follow(t, Options{Look: h.look})
		defer end()
		(<-reports).want(t, "a", "a")
		h.set(nil, "a", "b")
		start := time.Now()
		r := <-reports
		r.want(t, "a b", "b")
		if took := r.at.Sub(start); took != defaultInterval {
			t.Errorf("it took %v to look again", took)
		}
	})
}

func TestKeepsWhatItKnewWhileALookFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var logged strings.Builder
		h := &hypervisor{vms: []string{"a"}}
		reports, end := follow(t, Options{Look: h.look, Node: inventory.Node{Logger: slog.New(slog.NewTextHandler(&logged, nil))}})
		(<-reports).want(t, "a", "a")
		h.set(errors.New("no answer"))
		time.Sleep(10 * time.Minute)
		if len(reports) != 0 {
			t.Errorf("a report while it could not look: %v", <-reports)
		}
		if n := len(h.looked()); n < 20 || n > 30 {
			t.Errorf("%d looks in ten minutes", n)
		}
		h.set(nil, "a", "b")
		(<-reports).want(t, "a b", "a b") // all VMs that run here count as arrived again
		end()
		if n := strings.Count(logged.String(), "no answer"); n != 1 {
			t.Errorf("the problem was logged %d times", n)
		}
	})
}

func TestSaysWhyItCannotLook(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := &hypervisor{vms: []string{"a"}}
		d, err := New(Options{Look: h.look, Node: inventory.Node{Logger: slog.New(slog.DiscardHandler)}})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() { ended <- d.Run(ctx, func(inventory.Report) {}) }()
		after := func(pause time.Duration, want string) {
			t.Helper()
			time.Sleep(pause)
			if got := d.Failing(); got != want {
				t.Errorf("it says %q, want %q", got, want)
			}
		}
		after(time.Second, "")
		h.set(errors.New("no rights"), "a")
		after(time.Minute, "no rights")
		h.set(nil, "a") // nothing new, so no report
		after(time.Minute, "")
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
}

func TestALookThatListsNothingIsNoEmptyListing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reports, end := follow(t, Options{Look: func(context.Context, func(Listing) error) error { return nil }})
		defer end()
		time.Sleep(time.Minute)
		if len(reports) != 0 {
			t.Error("it was reported")
		}
	})
}

func TestOddsAreLoggedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var logged strings.Builder
		h := &hypervisor{vms: []string{"a"}, odd: []string{"a: no MAC"}}
		_, end := follow(t, Options{Look: h.look, Node: inventory.Node{Logger: slog.New(slog.NewTextHandler(&logged, nil))}})
		time.Sleep(time.Minute)
		end()
		if n := strings.Count(logged.String(), "no MAC"); n != 1 {
			t.Errorf("logged %d times:\n%s", n, logged.String())
		}
	})
}

// TestALookThatFollows: a program that has followed changes for days is started again at once when it ends.
func TestALookThatFollows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := &hypervisor{vms: []string{"a"}}
		var ended []time.Time
		d, err := New(Options{Name: "test", Interval: 5 * time.Second, Node: inventory.Node{Logger: slog.New(slog.DiscardHandler)},
			Look: func(ctx context.Context, list func(Listing) error) error {
				err := h.look(ctx, list)
				select {
				case <-time.After(72 * time.Hour):
				case <-ctx.Done():
				}
				ended = append(ended, time.Now())
				return errors.Join(err, errors.New("it has ended"))
			}})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 10*24*time.Hour)
		defer cancel()
		if err := d.Run(ctx, func(inventory.Report) {}); err != nil {
			t.Fatal(err)
		}
		looks := h.looked()
		if len(looks) != 4 {
			t.Fatalf("%d looks in ten days", len(looks))
		}
		for i, at := range looks[1:] {
			if pause := at.Sub(ended[i]); pause > 2*time.Second {
				t.Errorf("look %d began %s after the one before had ended", i+1, pause)
			}
		}
	})
}

func TestHints(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hints := make(chan struct{}, 1)
		h := &hypervisor{vms: []string{"a"}}
		reports, end := follow(t, Options{Look: h.look, Node: inventory.Node{NewHints: func() <-chan struct{} { return hints }},
			Interval: time.Hour})
		defer end()
		(<-reports).want(t, "a", "a")
		time.Sleep(time.Minute)
		start := time.Now()
		hints <- struct{}{}
		time.Sleep(time.Second)
		h.set(nil, "a", "b") // the list is late
		r := <-reports
		r.want(t, "a b", "b")
		if took := r.at.Sub(start); took > 3*time.Second {
			t.Errorf("a late list was read after %v", took)
		}
		time.Sleep(time.Minute)
		if n := len(h.looked()); n != 1+len(retries()) {
			t.Errorf("%d looks for one hint", n-1)
		}
	})
}

// TestFollowsChanges: a hypervisor that reports its changes is read after each of them, and seldom in between. When it stops reporting
// them, it is read at the usual interval again.
func TestFollowsChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := &hypervisor{vms: []string{"a"}}
		changes, end := make(chan struct{}), make(chan struct{})
		reports, stop := follow(t, Options{Look: h.look, Follow: func(ctx context.Context, hint func()) error {
			hint()
			for {
				select {
				case <-changes:
					hint()
				case <-end:
					return io.EOF
				case <-ctx.Done():
					return ctx.Err()
				}
			}
		}})
		defer stop()
		(<-reports).want(t, "a", "a")
		time.Sleep(time.Minute)
		before := len(h.looked())
		time.Sleep(10 * time.Minute)
		if n := len(h.looked()) - before; n < 9 || n > 10 {
			t.Errorf("%d looks in ten minutes without a change", n)
		}
		h.set(nil, "a", "b")
		start := time.Now()
		changes <- struct{}{}
		if r := <-reports; r.at.Sub(start) > time.Second {
			t.Errorf("a change was read after %v", r.at.Sub(start))
		}
		time.Sleep(time.Minute)
		end <- struct{}{}
		time.Sleep(3 * time.Second)
		before = len(h.looked())
		time.Sleep(20 * time.Second) // less than refollow
		if n := len(h.looked()) - before; n != 4 {
			t.Errorf("%d looks in 20 seconds after the hypervisor stopped reporting changes, want 4", n)
		}
	})
}

// TestManyHintsLeaveHalfOfTheTime: hints come all the time, and each look takes 2 s. Then at most half of the time is spent on looks.
func TestManyHintsLeaveHalfOfTheTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hints := make(chan struct{}, 1)
		h := &hypervisor{vms: []string{"a"}, took: 2 * time.Second}
		_, end := follow(t, Options{Look: h.look, Node: inventory.Node{NewHints: func() <-chan struct{} { return hints }}})
		defer end()
		for range 60_000 {
			select {
			case hints <- struct{}{}:
			default:
			}
			time.Sleep(time.Millisecond)
		}
		if n := len(h.looked()); n < 14 || n > 16 {
			t.Errorf("%d looks of 2 s in a minute", n)
		}
	})
}

func TestWatchesFiles(t *testing.T) {
	for name, file := range map[string]string{"a file in a directory": "conf/101.conf", "a file": "run/look"} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			for _, d := range []string{"conf", "run"} {
				if err := os.Mkdir(filepath.Join(dir, d), 0o755); err != nil {
					t.Fatal(err)
				}
			}
			h := &hypervisor{vms: []string{"a"}}
			reports, end := follow(t, Options{Look: h.look, Interval: time.Hour,
				Watch: []string{filepath.Join(dir, "conf"), filepath.Join(dir, "run", "look")}})
			defer end()
			(<-reports).want(t, "a", "a")
			h.set(nil, "a", "b")
			if err := os.WriteFile(filepath.Join(dir, file), nil, 0o600); err != nil {
				t.Fatal(err)
			}
			wait.Receive(t, "the change is noticed", reports).want(t, "a b", "b")
		})
	}
}

func TestADoubleIDIsAProblem(t *testing.T) {
	d, err := New(Options{Node: inventory.Node{Logger: slog.New(slog.DiscardHandler)}})
	if err != nil {
		t.Fatal(err)
	}
	old := inventory.Seen{VM: inventory.VM{ID: "a", Name: "old", Phase: fsm.PhaseStopped}}
	twin := inventory.Seen{VM: inventory.VM{ID: "a", Name: "twin", Phase: fsm.PhaseRunning}}
	other := inventory.Seen{VM: inventory.VM{ID: "b", Phase: fsm.PhaseRunning}}
	for _, vms := range [][]inventory.Seen{{old}, {old, twin, other}, {old}} {
		reported := 0
		err := d.take(Listing{VMs: vms}, func(r inventory.Report) { reported = len(r.VMs) })
		if err != nil || reported != min(len(vms), 2) || strings.Contains(d.Failing(), `"old" and "twin"`) != (len(vms) > 1) {
			t.Errorf("%d of %d VMs are reported, with the problem %q: %v", reported, len(vms), d.Failing(), err)
		}
	}
}

func TestADeletionIsReportedOnceEvenIfItsListingIsRefused(t *testing.T) {
	d, err := New(Options{})
	if err != nil {
		t.Fatal(err)
	}
	var deleted []string
	for _, l := range []Listing{{}, {VMs: make([]inventory.Seen, inventory.MaxVMs+1), Deleted: []string{"b", "a"}}, {}, {}} {
		_ = d.take(l, func(r inventory.Report) { deleted = append(deleted, strings.Join(r.Deleted, " ")) })
	}
	if len(deleted) != 2 || deleted[1] != "a b" {
		t.Errorf("the reports have the deletions %q", deleted)
	}
}
