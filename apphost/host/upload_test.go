package host

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/apphost/lender"
)

func TestUploadsShareHalfOfTheOwnersLimit(t *testing.T) {
	const limit = 1 << 20
	s := &Service{dir: dir(t.TempDir())}
	if err := s.dir.save(ownerSettingsFile, ownerSettings{Upload: limit}); err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		s.state = newState(s.dir, membership{})
		write := func(w io.Writer) error {
			_, err := w.Write(make([]byte, limit))
			return err
		}
		send := func(r io.Reader) error {
			_, err := io.Copy(io.Discard, r)
			return err
		}
		began := time.Now()
		var both sync.WaitGroup
		for range 2 {
			both.Go(func() {
				if err := s.upload(t.Context(), write, send); err != nil {
					t.Error(err)
				}
			})
		}
		synctest.Wait()
		during := s.uploads.leftForApps(limit)
		both.Wait()
		if took := time.Since(began).Round(time.Second); took != 4*time.Second || s.state.traffic() != 2*limit {
			t.Errorf("2 MiB took %v, and count as %d bytes", took, s.state.traffic())
		}
		both.Go(func() {
			idle := func(w io.Writer) error {
				defer time.Sleep(time.Hour)
				return write(w)
			}
			if err := s.upload(t.Context(), idle, send); err != nil {
				t.Error(err)
			}
		})
		defer both.Wait()
		time.Sleep(time.Minute)
		if after := s.uploads.leftForApps(limit); during != limit/2 || after != limit {
			t.Errorf("apps may send %d bytes a second during the uploads, and %d beside an idle one", during, after)
		}
	})
}

func TestAMoveThatWouldTimeOutDoesNotStopTheApp(t *testing.T) {
	s := &Service{dir: dir(t.TempDir())}
	data := filepath.Join(s.dir.place("p"), "volume", "disk", "data") // the test's file system counts as the mounted volume
	if err := errors.Join(os.MkdirAll(data, 0o700), os.WriteFile(filepath.Join(data, "file"), make([]byte, 1<<16), 0o600),
		s.dir.save(ownerSettingsFile, ownerSettings{Upload: 1})); err != nil {
		t.Fatal(err)
	}
	s.state = newState(s.dir, membership{})
	s.state.add("p", hostapi.Key{})
	idle, err := s.syncVolumeJob(t.Context(), hostapi.Back{ID: "p", Volume: &hostapi.Volume{Save: "j1", Hold: true}}, lender.Verdict{})
	if got := s.state.now().Now.Places[0].Volume; err != nil || idle != "" || got.Job != "j1" || !strings.Contains(got.Fault, "limit") {
		t.Errorf("the app is stopped because %q, and the host reports %+v: %v", idle, got, err)
	}
}
