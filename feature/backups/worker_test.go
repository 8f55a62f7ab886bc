package backups

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/node/backup"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/overview"
	"github.com/palisade/palisade/internal/testutil/featuretest"
)

const day = 24 * time.Hour

// fixture is a voter with a daily schedule that keeps three backups. Its virtual time begins at midnight on 2000-01-01.
type fixture struct {
	t        *testing.T
	fleet    *apitest.Fleet
	node     feature.Node
	monitor  *monitor
	schedule shared.BackupSchedule
	key      backup.Courier
	home     backup.Home
	stop     func()

	full, damaged, noQuorum, demoted, hangs atomic.Bool
	skew, attempts, diskBytes               atomic.Int64
	release                                 chan struct{} // ends the calls that hang
}

func withVoter(t *testing.T, test func(f *fixture)) {
	t.Helper()
	withNewFleet(t, func(f *fixture) {
		f.schedule = shared.BackupSchedule{Recipients: []string{f.key.Recipient()}, Folder: f.t.TempDir(), Keep: new(3)}
		f.store()
		test(f)
	})
}

// withNewFleet is withVoter without a stored schedule.
func withNewFleet(t *testing.T, test func(f *fixture)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		key, err := backup.NewCourier()
		if err != nil {
			t.Fatal(err)
		}
		f := &fixture{t: t, fleet: apitest.New(t), key: key, release: make(chan struct{})}
		f.home = backup.HomeBeside(filepath.Join(t.TempDir(), "data"))
		f.schedule.Folder = f.home.Folder
		f.fleet.Form()
		f.node = featuretest.Node(f.fleet,
			feature.Node{Extras: feature.Extras{feature.Backups{Backups: f, Home: f.home}}, Now: f.now, Doubt: f.doubt, Voters: f.voters})
		f.monitor = &monitor{node: &f.node}
		f.monitor.leading.Store(true)
		f.start()
		defer func() {
			f.stop() // this must return while a folder still hangs
			close(f.release)
			synctest.Wait()
		}()
		test(f)
	})
}

func (f *fixture) now() time.Time { return time.Now().Add(time.Duration(f.skew.Load())) }

func (f *fixture) doubt() string {
	if f.noQuorum.Load() {
		return "no leader"
	}
	return ""
}

func (f *fixture) voters() []string {
	if f.demoted.Load() {
		return []string{"n2"}
	}
	return []string{"n1"}
}

func (f *fixture) Backup(recipients []string) (func(io.Writer) error, error) {
	f.attempts.Add(1)
	to, err := backup.ParseRecipients(recipients)
	return func(w io.Writer) error {
		from := backup.Source{Header: backup.Header{At: f.now()}, SealKey: []byte("seal"), View: f.fleet.View()}
		err := from.Write(w, to)
		if err == nil && f.damaged.Load() {
			_, err = w.Write([]byte("junk"))
		}
		return err
	}, err
}

func (f *fixture) space(string) (free, total uint64, err error) {
	if f.hangs.Load() {
		<-f.release
	}
	if f.full.Load() {
		return reservedBytes, 1 << 40, nil
	}
	return 1 << 39, cmp.Or(uint64(f.diskBytes.Load()), 1<<40), nil
}

func (f *fixture) start() {
	ctx, cancel := context.WithCancel(f.t.Context())
	w := &worker{node: &f.node, space: f.space}
	var running sync.WaitGroup
	running.Go(func() { _ = w.run(ctx) })
	f.stop = func() {
		cancel()
		running.Wait()
	}
	synctest.Wait()
}

func (f *fixture) store() {
	if err := normalize(&f.schedule, f.home.Folder); err != nil {
		f.t.Fatal(err)
	}
	f.fleet.Apply(shared.BackupSchedules.Put(scheduleID, f.schedule, nil))
	synctest.Wait()
}

func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// wantFiles checks that the folder has only readable backups, made at these times.
func (f *fixture) wantFiles(times ...string) {
	f.t.Helper()
	paths, _ := filepath.Glob(f.schedule.Folder + "/*")
	key := f.key.Key()
	if len(f.schedule.Recipients) == 0 {
		key, _ = f.home.Key() // without one, Read fails
	}
	var got []string
	for _, path := range paths {
		data, readErr := os.ReadFile(path)
		content, err := backup.Read(strings.NewReader(string(data)), key, io.Discard)
		if err := errors.Join(readErr, err); err != nil {
			f.t.Fatalf("%s: %v", path, err)
		}
		got = append(got, content.At.UTC().Format("Jan 2 15h"))
	}
	if !slices.Equal(got, times) {
		f.t.Fatalf("the folder has backups of %q, want %q", got, times)
	}
}

// wantState checks the state and both problems. failure is a part of the text of backup_failing, or "".
func (f *fixture) wantState(state, failure string) {
	f.t.Helper()
	got, failing, overdue := f.monitor.status().State, f.monitor.failing(f.now()), f.monitor.overdue(f.now())
	if got != state || (overdue != "") != (state == overview.BackupsOverdue) {
		f.t.Fatalf("the state is %s with the problems %q and %q, want %s", got, overdue, failing, state)
	}
	if !strings.Contains(failing, failure) || failure == "" && failing != "" {
		f.t.Fatalf("backup_failing says %q, want %q", failing, failure)
	}
}

func TestBackupsFollowTheScheduleAcrossRestarts(t *testing.T) {
	withVoter(t, func(f *fixture) {
		f.wantFiles("Jan 1 00h")
		pass(3 * day)
		f.stop()
		f.start()
		f.wantFiles("Jan 1 03h", "Jan 2 03h", "Jan 3 03h")
		f.stop()
		pass(5 * day)
		f.wantState(overview.BackupsOverdue, "")
		f.start()
		f.wantFiles("Jan 2 03h", "Jan 3 03h", "Jan 9 00h")
		f.wantState(overview.BackupsOK, "")
	})
}

// request asks for a backup as the web page does.
func (f *fixture) request(wantStatus int) {
	f.t.Helper()
	s, err := httpapi.New(api.Options{Backend: f.fleet, Version: "test", Routes: routes(f.now, f.home.Folder)})
	if err != nil {
		f.t.Fatal(err)
	}
	r, w := httptest.NewRequest(http.MethodPost, schedulePath+"/run", nil), httptest.NewRecorder()
	r.Header.Set("Authorization", "Bearer "+apitest.Tokens()["root"])
	if s.Handler().ServeHTTP(w, r); w.Code != wantStatus {
		f.t.Fatalf("the request is answered with %d %s, want %d", w.Code, w.Body, wantStatus)
	}
	pass(time.Second)
}

func TestARequestCausesOneBackup(t *testing.T) {
	withNewFleet(t, func(f *fixture) {
		f.request(http.StatusNoContent) // before the fleet is an hour old
		f.wantFiles("Jan 1 00h")
		pass(time.Hour)
		f.stop()
		f.request(http.StatusNoContent)
		if due := f.monitor.status().DueAt; due.After(f.now()) {
			t.Errorf("after a request, the next backup is due at %v", due)
		}
		f.start()
		pass(3 * time.Hour)
		f.wantFiles("Jan 1 00h", "Jan 1 01h", "Jan 1 03h")

		f.full.Store(true)
		f.request(http.StatusNoContent)
		pass(2 * time.Hour)
		f.wantState(overview.BackupsOverdue, "is too full")
		f.full.Store(false)
		f.request(http.StatusNoContent) // it does not wait for the next retry
		f.wantState(overview.BackupsOK, "")

		f.schedule.Off = true
		f.store()
		f.request(http.StatusConflict)
	})
}

func TestAFailedBackupDeletesNothing(t *testing.T) {
	for failure, fault := range map[string]func(*fixture) *atomic.Bool{
		"is too full":     func(f *fixture) *atomic.Bool { return &f.full },
		"is not complete": func(f *fixture) *atomic.Bool { return &f.damaged },
	} {
		withVoter(t, func(f *fixture) {
			f.schedule.Keep = new(1)
			f.store()
			fault(f).Store(true)
			pass(3 * time.Hour)
			f.wantState(overview.BackupsFailing, failure)
			index := f.fleet.View().Index()
			pass(2 * time.Hour)
			f.wantState(overview.BackupsOverdue, failure)
			f.wantFiles("Jan 1 00h")
			if attempts, writes := f.attempts.Load(), f.fleet.View().Index()-index; attempts > 15 || writes > 0 {
				f.t.Errorf("a lasting failure caused %d attempts and %d log entries", attempts, writes)
			}
			fault(f).Store(false)
			pass(maxRetry)
			f.wantState(overview.BackupsOK, "")
			f.wantFiles("Jan 1 05h")
		})
	}
}

func TestAHungFolderIsReportedAndCanBeReplaced(t *testing.T) {
	withVoter(t, func(f *fixture) {
		f.hangs.Store(true)
		pass(3*time.Hour + stallTimeout)
		f.wantState(overview.BackupsFailing, "nothing could be written")
		pass(day)
		if n := f.attempts.Load(); n != 2 {
			f.t.Errorf("%d attempts, want one that succeeded and one that hangs", n)
		}
		f.hangs.Store(false)
		f.schedule.Folder = f.t.TempDir()
		f.store()
		f.wantFiles("Jan 2 03h")
		f.wantState(overview.BackupsOK, "")
	})
}

func TestUndoingAWrongFolderEndsTheProblem(t *testing.T) {
	withVoter(t, func(f *fixture) {
		good := f.schedule.Folder
		f.schedule.Folder += "/not/mounted"
		f.store()
		f.wantState(overview.BackupsFailing, "the folder must exist")
		f.schedule.Folder = good
		f.store()
		f.wantState(overview.BackupsOK, "")
	})
}

func TestALongerIntervalDoesNotPostponeARetry(t *testing.T) {
	withVoter(t, func(f *fixture) {
		f.full.Store(true)
		pass(3 * time.Hour)
		f.full.Store(false)
		f.schedule.Every = "7d"
		f.store()
		f.wantState(overview.BackupsOK, "")
	})
}

func TestABackupFromTheFutureNeitherDelaysNorOutlivesOthers(t *testing.T) {
	withVoter(t, func(f *fixture) {
		f.skew.Store(int64(100 * day))
		pass(checkEvery)
		f.wantFiles("Jan 1 00h", "Apr 10 00h")
		f.skew.Store(0)
		pass(2 * day)
		f.wantFiles("Jan 1 00h", "Jan 1 03h", "Jan 2 03h")
		f.wantState(overview.BackupsOK, "")
	})
}

func TestOnlyVotersWithAQuorumWrite(t *testing.T) {
	withVoter(t, func(f *fixture) {
		pass(3*time.Hour - time.Minute)
		f.noQuorum.Store(true)
		pass(10 * time.Minute)
		f.demoted.Store(true)
		f.noQuorum.Store(false)
		pass(day)
		f.wantFiles("Jan 1 00h")
		if nodes := f.monitor.status().Nodes; len(nodes) > 0 {
			f.t.Errorf("the status lists a former voter: %v", nodes)
		}
		f.demoted.Store(false)
		pass(checkEvery)
		f.wantFiles("Jan 1 00h", "Jan 2 03h")
	})
}

func TestAFailedCommitDoesNotRepeatTheBackup(t *testing.T) {
	withVoter(t, func(f *fixture) {
		f.fleet.Set(func() { f.fleet.FailWith = func(fsm.Command) error { return fsm.ErrUnavailable } })
		pass(3*time.Hour + 5*time.Minute)
		f.fleet.Set(func() { f.fleet.FailWith = nil })
		pass(2 * time.Hour)
		f.wantFiles("Jan 1 00h", "Jan 1 03h")
		f.wantState(overview.BackupsOK, "")
	})
}

func TestTurningBackupsOffKeepsFilesAndEndsProblems(t *testing.T) {
	withVoter(t, func(f *fixture) {
		f.full.Store(true)
		pass(5 * time.Hour)
		f.schedule.Off = true
		f.store()
		f.full.Store(false)
		pass(day)
		f.wantFiles("Jan 1 00h")
		f.wantState(overview.BackupsOff, "")
	})
}

func TestTheNonVoterOfTwoNodesWritesUnlessItIsRemote(t *testing.T) {
	withVoter(t, func(f *fixture) {
		f.fleet.Admit("n2")
		f.demoted.Store(true)
		pass(day)
		f.wantFiles("Jan 1 00h", "Jan 1 03h")
		f.fleet.Apply(fsm.MarkRemote{ID: "n1", Remote: true})
		pass(day)
		f.wantFiles("Jan 1 00h", "Jan 1 03h")
	})
}
