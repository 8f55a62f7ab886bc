package host

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/apphost/container"
	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/apphost/lender"
	"github.com/palisade/palisade/internal/util/console"
)

// joinedService returns a service that is not running, with one place "p".
func joinedService(t *testing.T) *Service {
	s := &Service{dir: dir(t.TempDir()), Log: slog.New(slog.DiscardHandler), jobs: map[string]*volumeJob{}}
	s.member = membership{Role: hostapi.RoleBack, Offer: hostapi.Offer{CPU: 1, Memory: 128 << 20, Disk: 128 << 20}}
	if err := errors.Join(s.dir.save("membership.json", s.member), os.MkdirAll(s.dir.place("p"), 0o700)); err != nil {
		t.Fatal(err)
	}
	s.state = newState(s.dir, s.member)
	s.state.add("p", hostapi.Key{})
	s.want.Backs = []hostapi.Back{{ID: "p", App: "shop"}}
	return s
}

func TestAPauseEndsCopiesAndLoads(t *testing.T) {
	paused := lender.Verdict{Reason: "it is paused"}
	for name, c := range map[string]struct {
		volume hostapi.Volume
		begun  bool
	}{"a new copy": {hostapi.Volume{Copy: "j"}, false}, "a load under way": {hostapi.Volume{Load: "j"}, true}} {
		s, b := joinedService(t), hostapi.Back{ID: "p", Volume: &c.volume}
		lock, err := container.Volume(s.dir.place("p")).Lock() // a load waits for it
		if err == nil && c.begun {
			_, err = s.syncVolumeJob(t.Context(), b, lender.Verdict{})
		}
		idle, pauseErr := s.syncVolumeJob(t.Context(), b, paused)
		if err := errors.Join(err, pauseErr); err != nil {
			t.Fatal(err)
		}
		<-s.jobs["p"].done
		if got := s.state.now().Now.Places[0].Volume; got.Job != "j" || got.Fault != errRefused.Error() || idle != "" {
			t.Errorf("%s is reported as %+v, and stops the app because %q", name, got, idle)
		}
		_ = lock.Close()
	}
}

func TestARefusalEndsADownloadAndIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := joinedService(t)
		download, cancel := s.cancelOnUrgentStop(t.Context(), "p")
		defer cancel()
		time.Sleep(time.Minute)
		early := download.Err()
		if err := s.dir.save(ownerSettingsFile, ownerSettings{Refused: []string{"shop"}}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Second)
		s.state.update([]hostapi.Place{{ID: "p", State: hostapi.Running}})
		if r := s.state.now().Now; early != nil || download.Err() == nil || !r.Places[0].Evicted || len(r.Terms.Refused) != 1 {
			t.Errorf("the download has ended with %v before and %v after the refusal, and the report is %+v", early, download.Err(), r)
		}
	})
}

func TestAnOfferIsCheckedBeforeItChanges(t *testing.T) {
	s := joinedService(t)
	for want, c := range map[string]limitCmd{
		"--cpu: this machine has":  {CPU: new(1e6)},
		"--disk: this machine has": {Disk: new(Size(1 << 59))},
		"32MiB of memory":          {Memory: new(Size(0))},
		"a part of a core":         {CPU: new(math.NaN())},
	} {
		c.State = string(s.dir)
		if _, err := c.offer(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	c := limitCmd{folder: folder{State: string(s.dir)}, CPU: new(0.5)}
	if got, err := c.offer(); err != nil || got != (hostapi.Offer{CPU: 0.5, Memory: 128 << 20, Disk: 128 << 20}) {
		t.Errorf("with fewer cores, the offer is %+v: %v", got, err)
	}
	if err := s.dir.save("membership.json", membership{Role: hostapi.RoleFront}); err != nil {
		t.Fatal(err)
	}
	if _, err := c.offer(); err == nil {
		t.Error("an entry host takes an offer, which has no effect there")
	}
}

// recorder keeps what a command prints.
type recorder struct {
	console.Terminal

	tables [][]string // their headers
	notes  string
}

func (*recorder) JSON() bool                        { return false }
func (r *recorder) Note(format string, args ...any) { r.notes += fmt.Sprintf(format, args...) }

func (r *recorder) PrintTable(head []string, _ [][]string) error {
	r.tables = append(r.tables, head)
	return nil
}

func TestPausingAnEntryHostOnlyWarns(t *testing.T) {
	d, out := joinedService(t).dir, &recorder{}
	if err := d.save("membership.json", membership{Role: hostapi.RoleFront}); err != nil {
		t.Fatal(err)
	}
	if err := (&pauseCmd{folder{State: string(d)}}).Run(t.Context(), out); err != nil || !strings.Contains(out.notes, "keeps serving") {
		t.Errorf("it says %q, and ends with %v", out.notes, err)
	}
}

func TestTheServiceKillsAnAppWithinThirtySecondsOfAPause(t *testing.T) {
	t.Setenv("PATH", "") // there is no container, so no runtime needs to run
	synctest.Test(t, func(t *testing.T) {
		s, log := joinedService(t), &strings.Builder{}
		s.Log = slog.New(slog.NewTextHandler(log, nil))
		s.state.add("idle", hostapi.Key{})
		s.want.Backs = append(s.want.Backs, hostapi.Back{ID: "idle"})
		s.state.update([]hostapi.Place{{ID: "p", State: hostapi.Running}, {ID: "idle", State: hostapi.Paused}})
		s.units = map[string]*unit{"p": newUnit("", nil)}
		if err := (&pauseCmd{folder{State: string(s.dir)}}).Run(t.Context(), nil); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 29500*time.Millisecond)
		defer cancel()
		s.watchSettings(ctx)
		s.ended.Wait()
		if got := log.String(); strings.Count(got, "kill an app") != 1 || !strings.Contains(got, "place=p") || len(s.units["p"].woken) == 0 {
			t.Errorf("the unit was woken %d times, and the log is %q", len(s.units["p"].woken), got)
		}
	})
}
