package host_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/internal/testutil/nstest"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// TestSlowAHostThatIsCutOffStopsItsAppsAfterLong: the app goes on while the fleet is silent, ends after the stated time, and comes back
// with the fleet. Once the fleet does not know the host any more, the host deletes its apps and keys.
//
//test:norace its program runs in a container, which has no C library for the race detector
func TestSlowAHostThatIsCutOffStopsItsAppsAfterLong(t *testing.T) {
	const silent = 20 * time.Second
	t.Setenv("PATIENCE", "3000000000 20000000000") // Refused and Silent
	ns := nstest.New(t)
	ns.IP("link set lo up")
	m := newMachine(t, hostapi.RoleBack, ns, "127.0.0.1:7710")
	defer m.start(t)()
	image, file := appImage(t)
	secrets, err := hostapi.Seal(m.Joined.Key, "b1", map[string]string{"GREETING": "hello"})
	if err != nil {
		t.Fatal(err)
	}
	want := assignment("b1", image)
	want.Environment, want.Limits.CPU = secrets, 1
	m.Do(func() {
		m.Images[image.Digest] = file
		m.Want.Backs = []hostapi.Back{want}
	})
	running := func() bool { return m.place("b1").State == hostapi.Running }
	wait.Until(t, "the app runs", running)
	pid, err := os.ReadFile(filepath.Join(m.dir, "places", "b1", "box", "pid"))
	if err != nil {
		t.Fatal(err)
	}

	ns.IP("link set lo down")
	begin := time.Now()
	wait.Until(t, "the app has ended by itself", func() bool {
		_, err := os.Stat("/proc/" + strings.TrimSpace(string(pid)))
		return err != nil
	})
	if took := time.Since(begin); took < silent/2 { // the last report can be 10 s old when the fleet is lost
		t.Errorf("the app ended %v after the fleet was lost", took)
	}
	m.Do(func() { m.Places = map[string]hostapi.Place{} })
	ns.IP("link set lo up")
	wait.Until(t, "the app runs again", running)

	m.Do(func() { m.Joined.Token = hostapi.Hash{1} })
	m.empty(t)
}
