package test

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// dataApp is the app "db", which serves its folder /data.
type dataApp struct {
	*appsLab
	t    *testing.T
	site string
}

func runDataApp(t *testing.T, l *appsLab, flags string) dataApp {
	t.Helper()
	image := busyboxImage(t, "db", "exit 1", map[string][]byte{"data/index.html": []byte("image\n"), "var/log/first": []byte("seed\n")})
	flags += " --disk 16MiB --volume-size 16MiB --cpu 0.2 --stop-timeout 1s --keep-entrypoint -- /bin/busybox httpd -f -p 8080 -h /data"
	return dataApp{l, t, strings.TrimSpace(l.palisade(t, append([]string{"app", "run", image}, strings.Fields(flags)...)...))}
}

func (a dataApp) do(command string) string {
	a.t.Helper()
	return a.palisade(a.t, strings.Fields(command)...)
}

// sh runs a script in the replica, as soon as that runs.
func (a dataApp) sh(script string) (out string) {
	a.t.Helper()
	a.Eventually(a.t, script, func() (err error) {
		out, err = a.Palisade(a.t.Context(), "app", "exec", "db", "--", "/bin/busybox", "sh", "-ec", script)
		return err
	})
	return out
}

func (a dataApp) prints(command, want string) {
	a.t.Helper()
	a.Eventually(a.t, command+" prints "+want, func() error {
		if out, err := a.Palisade(a.t.Context(), strings.Fields(command)...); !strings.Contains(fmt.Sprint(out, err), want) {
			return errors.Join(errors.New(out), err)
		}
		return nil
	})
}

func (a dataApp) serves(want string) {
	a.t.Helper()
	a.Eventually(a.t, "the site shows "+want, func() error {
		if got, err := a.Exec(a.t.Context(), fleet.Outside, "curl", "-sS", "--max-time", "2", a.site); string(got) != want+"\n" {
			return errors.Join(errors.New(string(got)), err)
		}
		return nil
	})
}

func (a dataApp) check(errs ...error) {
	a.t.Helper()
	if err := errors.Join(errs...); err != nil {
		a.t.Fatal(err)
	}
}

// start runs a command in the background.
func (a dataApp) start(args ...string) <-chan error {
	done := make(chan error, 1)
	go func() {
		_, err := a.Palisade(a.t.Context(), args...)
		done <- err
	}()
	return done
}

//test:long its fleet runs too long for CI
func TestSlowAVolumeIsLookedAfter(t *testing.T) {
	t.Parallel()
	l := newAppsLab(t)
	one := l.lend(t, "front", "one")[1]
	a := runDataApp(t, l, "--volume /data --volume /var/log")
	a.prints("app show db", "none, so the data is on only one app host")

	sum := a.sh("head -c 2000000 /dev/urandom >/var/log/dump; echo post >/data/index.html; sha256sum </var/log/dump")
	out, err := l.Palisade(t.Context(),
		"app", "exec", "db", "--", "/bin/busybox", "sh", "-c", "cat /var/log/dump; cat /var/log/first >&2; exit 42")
	if fmt.Sprintf("%x  -\n", sha256.Sum256([]byte(out))) != sum || !strings.Contains(fmt.Sprint(err), "exit status 42: seed") {
		t.Errorf("a dump has %d bytes, and ends with %v", len(out), err)
	}
	out, err = l.pipe(t.Context(), strings.NewReader(out),
		"app", "exec", "db", "-i", "--user", "70", "--", "/bin/busybox", "sh", "-c", "sha256sum; id -u")
	if out != sum+"70\n" {
		t.Errorf("a command that gets the dump prints %q, and ends with %v", out, err)
	}
	a.prints("audit -o json", "exit 42")
	a.prints("app exec db -- /no/such", "/no/such")

	interrupted := a.start("app", "exec", "db", "--", "/bin/busybox", "sh", "-c", "echo once >>/data/runs; sleep 999")
	a.sh("test -e /data/runs")
	a.check(l.KillHost(t.Context(), one), l.StartHost(one))
	if err := wait.Receive(t, "the command ends", interrupted); err == nil || a.sh("cat /data/runs") != "once\n" {
		t.Errorf("a command whose host's service was killed has run twice, or ends with %v", err)
	}

	a.sh("head -c 10000000 /dev/zero >/data/zeros")
	a.prints("status", "nearly full: db")
	a.prints("app show db", "% full")
	a.do("app update db --volume-size 48MiB")
	a.sh("head -c 20000000 /dev/zero >/data/zeros; rm /data/zeros")

	// With this limit, the upload would take 4 minutes. The app serves meanwhile. A restart would empty /dev/shm.
	a.sh("touch /dev/shm/before")
	a.check(l.OnLent(t.Context(), one, "host", "limit", "--upload", "16KiB"))
	copied := a.start("app", "volume", "copy", "db")
	l.Eventually(t, "the host has made its local copy", func() error {
		copies, err := filepath.Glob(one.Dir + "/places/*/snapshot/volume/disk")
		return errors.Join(err, errorUnless(len(copies) > 0, "not yet"))
	})
	a.sh("test -e /dev/shm/before; echo later >/data/index.html")
	a.serves("later")
	a.prints("app show db", "one is being made")
	a.check(l.OnLent(t.Context(), one, "host", "limit", "--upload", "1MiB"), wait.Receive(t, "the copy ends", copied))

	l.lend(t, "two")
	a.check(l.CutHost(t.Context(), one, true))
	a.do("app volume restore db")
	a.serves("post")
	if got := a.sh("sha256sum </var/log/dump; ls -A /data"); got != sum+"index.html\nruns\n" {
		t.Errorf("the restored volume has %q", got)
	}

	a.check(l.CutHost(t.Context(), one, false), l.KillHost(t.Context(), one), l.StartHost(one))
	var app struct{ Volume struct{ Replaced string } }
	l.api(t, "GET", "/v1/apps/db", nil, &app)
	newer := t.TempDir() + "/newer.tar.gz"
	a.do("app volume save " + app.Volume.Replaced + " " + newer)
	a.do("app volume load db " + newer)
	a.serves("later")
}

// TestSlowAVolumeOnAHostOfTheLastRelease: the app's process is from before the upgrade of its host, and must carry out an update.
//
//test:upgrade it runs the last release
func TestSlowAVolumeOnAHostOfTheLastRelease(t *testing.T) {
	t.Parallel()
	release := lastRelease(t)
	l := newAppsLab(t)
	one := l.lend(t, "front", "one")[1]
	old := exec.CommandContext(t.Context(), "nsenter", "--net=/run/netns/"+one.Netns, release, "host", "run", "--state", one.Dir)
	if err := errors.Join(l.KillHost(t.Context(), one), old.Start()); err != nil {
		t.Fatal(err)
	}
	a := runDataApp(t, l, "--volume /data")
	a.do("app volume save db " + t.TempDir() + "/saved.tar.gz")
	a.serves("image")
	const grow = "app update db --volume /data --volume /var/log --discard-files --volume-size 48MiB"
	a.prints("app exec db --user 70 -- /bin/busybox id", "uid=70")

	a.check(old.Process.Kill())
	_ = old.Wait() // it was killed
	a.check(l.StartHost(one))
	a.sh("echo post >/data/index.html")
	a.do("app volume copy db")
	a.do(grow + " --file /data/conf=" + localFile(t, "secret"))
	a.sh("grep -q secret /data/conf")
	a.sh("grep -q 'NoNewPrivs:.0' /proc/1/status")                                   // the container has the settings of this build
	a.sh("head -c 30000000 /dev/zero >/var/log/zeros; echo later >/data/index.html") // more than its disk, and than the old volume
	a.serves("later")
	next := busyboxImage(t, "db", "exit 1", map[string][]byte{"data/index.html": []byte("next\n")})
	a.do("app update db " + next + " --image-files copy") // the old process would ignore that
	a.serves("next")
	a.sh("test -s /var/log/zeros")
	a.do("app update db --image-files keep")
	a.do("app volume restore db --previous") // on the same host
	a.serves("post")
}
