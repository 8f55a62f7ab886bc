package test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/palisade/palisade/deploy/fleet"
)

// diary is a site that shows its file /data/log, to which each start adds the variable LABEL.
const diary = `trap exit TERM; [ $LABEL = broken ] && exit 1
echo -n "$LABEL " >> /data/log; /bin/busybox ln -sf log /data/index.html; /bin/busybox httpd -f -p 8080 -h /data & wait`

func TestSlowAVolumeKeepsItsData(t *testing.T) {
	t.Parallel()
	l := newLab(t, fleet.Options{Nodes: 1, GuestsPerNode: -1, Config: appsConfig})
	machines := l.lend(t, "front", "one")
	image := busyboxImage(t, "diary", diary, map[string][]byte{"data/log": []byte("image ")})
	site := strings.TrimSpace(l.palisade(t, "app", "run", image, "--account", "ann", "--disk", "64MiB", "--volume", "/data",
		"--volume-size", "32MiB", "--env", "LABEL=1", "--stop-for-copy"))
	shows := func(when, want string) {
		t.Helper()
		l.Eventually(t, when, func() error {
			if got, err := l.Exec(t.Context(), fleet.Outside, "curl", "-sS", "--max-time", "2", site); string(got) != want {
				return fmt.Errorf("the site shows %q, want %q (%w)", got, want, err)
			}
			return nil
		})
	}
	refused := func(want string, args ...string) {
		t.Helper()
		if _, err := l.Palisade(t.Context(), args...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", args, err, want)
		}
	}
	l.palisade(t, "app", "update", "diary", "--env", "LABEL=2", "--disk", "48MiB")
	shows("after an update", "image 1 2 ")
	refused("does not start", "app", "update", "diary", "--env", "LABEL=broken")
	shows("after an update that has failed", "image 1 2 2 ")

	saved, damaged := filepath.Join(t.TempDir(), "data.tar.gz"), filepath.Join(t.TempDir(), "damaged.tar.gz")
	l.palisade(t, "app", "volume", "save", "diary", saved)
	shows("after it was saved", "image 1 2 2 2 ")
	archive, err := os.ReadFile(saved)
	if err == nil {
		err = os.WriteFile(damaged, archive[:len(archive)-4], 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	refused("archive", "app", "volume", "load", "diary", damaged)
	shows("after a damaged archive", "image 1 2 2 2 2 ")
	l.palisade(t, "block", "add", "ann", "--account", "--reason", "unpaid")
	l.Eventually(t, "the block has stopped the app", func() error {
		if shown := l.palisade(t, "app", "show", "diary"); !strings.Contains(shown, "its account is blocked") {
			return errors.New(shown)
		}
		return nil
	})
	l.Heal(t)
	shows("after a block", "image 1 2 2 2 2 2 ")

	l.lend(t, "two")
	if err := l.OnLent(t.Context(), machines[1], "host", "leave"); err != nil {
		t.Fatal(err)
	}
	shows("after its host has left", "image 1 2 2 2 2 2 2 ")

	l.lend(t, "three")
	var app struct{ Places []struct{ Host, Role string } }
	l.api(t, "GET", "/v1/apps/diary", nil, &app)
	if _, err := l.Palisade(t.Context(), "host", "rm", "--now", app.Places[1].Host); err == nil || !strings.Contains(err.Error(), "diary") {
		t.Errorf("removing the host with the volume at once: %v, want a refusal that names the app", err)
	}
	l.palisade(t, "host", "rm", "--now", "--delete-volumes", app.Places[1].Host)
	l.Eventually(t, "the app waits for a person", func() error {
		if shown := l.palisade(t, "app", "show", "diary"); !strings.Contains(shown, "volume is lost") {
			return errors.New(shown)
		}
		return nil
	})
	l.palisade(t, "app", "volume", "load", "diary", saved)
	shows("after the saved copy was loaded", "image 1 2 2 2 ")

	l.palisade(t, "app", "stop", "diary")
	l.palisade(t, "app", "volume", "save", "diary", saved, "--replace")
	again := []string{"app", "run", image, "--disk", "64MiB", "--volume", "/data", "--volume-size", "32MiB", "--env", "LABEL=3", "--account"}
	refused("reserved for ann", append(again, "bob")...)
	l.palisade(t, append(again, "ann")...)
	shows("after it was stopped and run again", "image 1 2 2 2 3 ")
	l.palisade(t, "app", "rm", "diary")
	l.palisade(t, append(again, "ann")...)
	shows("after it was removed and run again", "image 3 ")
	l.palisade(t, "app", "volume", "load", "diary", saved)
	shows("with what was saved while it was stopped", "image 1 2 2 2 3 ")

	// The site's code is in a folder that its image declares. The next image changes it, and declares the parent folder.
	l.palisade(t, "app", "rm", "diary")
	version := func(code, declared string) string {
		const script = `trap exit TERM; cd /srv; /bin/busybox cat site/code >>site/log; /bin/busybox cat site/log >index.html
/bin/busybox httpd -f -p 8080 -h /srv & wait`
		return busyboxImage(t, "diary", script, map[string][]byte{"srv/site/code": []byte(code), "srv/site/log": nil}, declared)
	}
	l.palisade(t, "app", "run", version("old ", "/srv/site"), "--account", "ann", "--disk", "64MiB", "--volume-size", "32MiB")
	next := version("new ", "/srv")
	refused("--image-files", "app", "update", "diary", next)
	l.palisade(t, "app", "update", "diary", next, "--image-files", "copy", "--wait", "0")
	shows("after an update that changes files in the volume", "old new ")
	if shown := l.palisade(t, "app", "show", "diary"); !strings.Contains(shown, "/srv/site /srv,") || strings.Contains(shown, "none, so") {
		t.Errorf("the volume lacks the new folder, or a copy:\n%s", shown)
	}
}
