package apps

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/apps/internal/imagestore"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/testutil/featuretest"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// An image that no app ever uses is the only work here. Before and after it, no loop may read the state.
func TestLoopsSleepWhileAppsAreNotUsed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fleet := apitest.New(t)
		fleet.Form()
		var reads atomic.Int64
		node := featuretest.Node(fleet, feature.Node{DataDir: t.TempDir()})
		node.View = func() *fsm.View { reads.Add(1); return fleet.View() }
		s := newService(node, &Config{})
		for _, run := range []func(context.Context) error{s.catalogs.Run, s.files, s.connector.Run, s.scheduler.Run, s.issuer.Run,
			s.counter.Run} {
			wait.Background(t, run)
		}
		wantIdle := func(joining string) {
			synctest.Wait()
			reads.Store(0)
			fleet.Admit(joining)
			time.Sleep(24 * time.Hour)
			if n := reads.Load(); n > 0 {
				t.Errorf("the loops read the state %d times after %s has joined", n, joining)
			}
		}
		wantIdle("n2")

		stored, err := s.images.AddFile(strings.NewReader("unused"))
		if err != nil {
			t.Fatal(err)
		}
		file := filepath.Join(node.DataDir, imagestore.Dir, strings.TrimPrefix(stored.Digest, "sha256:"))
		if err := os.Chtimes(file, time.Now(), time.Now()); err != nil { // into virtual time
			t.Fatal(err)
		}
		time.Sleep(imagestore.UnusedFor + 2*cleanEvery)
		if hasFiles(node.DataDir) {
			t.Error("the unused image was not deleted")
		}
		wantIdle("n3")
	})
}
