package host

import (
	"io"
	"sync"
	"testing"
	"testing/synctest"
	"time"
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
		if after := s.uploads.leftForApps(limit); during != limit/2 || after != limit {
			t.Errorf("apps may send %d bytes a second during the uploads, and %d afterwards", during, after)
		}
	})
}
