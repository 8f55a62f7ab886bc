package test

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	appcontainer "github.com/palisade/palisade/apphost/container"
	"github.com/palisade/palisade/apphost/placement"
	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/test/internal/command"
)

// cloudImage returns an image with the scripts and the cron daemon of Nextcloud's image, around a small web server. Each process adds
// lines to the file "events" in the volume.
func cloudImage(t *testing.T) string {
	t.Helper()
	return busyboxImage(t, "cloud", "exit 1", map[string][]byte{
		"bin/sh":     []byte(read(t, "/bin/busybox")),
		"etc/passwd": []byte("root:x:0:0::/:/bin/sh\nwww-data:x:33:33::/:/bin/sh\n"),
		"etc/group":  []byte("root:x:0:\nwww-data:x:33:\n"),
		"entrypoint.sh": []byte(`#!/bin/sh
			trap 'echo saved >>/var/www/html/events; exit' TERM
			mkdir -p -m 777 /var/www/html/jobs
			httpd -f -p 8080 -h /var/www/html & echo $! >/web.pid
			echo web >>/var/www/html/events; wait $!`),
		"cron.sh": []byte(`#!/bin/sh
			echo $$ >/cron.pid; echo cron >>/var/www/html/events; exec /bin/busybox crond -f -L /dev/stdout`),
		"var/spool/cron/crontabs/www-data": []byte("* * * * * id -u >/var/www/html/jobs/user\n"),
	})
}

// runSecondProcess runs the guide's command for an app with cron, ends each of its two processes, and stops it.
func runSecondProcess(t *testing.T, l *appsLab, host fleet.Lent) {
	recipe := strings.Replace(commandsOf(t, "../docs/guides/app-data.md", "A second process"), "nextcloud:32", cloudImage(t), 1)
	l.inside(t, fleet.Outside, "sh", "-ec", "palisade() { "+strings.Join(l.argv(), " ")+` "$@"; }; `+recipe)
	a := dataApp{appsLab: l, t: t}
	sh := func(script string) (string, error) {
		return l.Palisade(t.Context(), "app", "exec", "acme-cloud", "--", "sh", "-c", script)
	}
	volumes, err := filepath.Glob(host.Dir + "/places/*/volume")
	a.check(err, errorUnless(len(volumes) == 1, "the app host needs exactly one volume"))
	dir := filepath.Dir(volumes[0])
	awaitFile := func(name, when, want string) { // polling with "app exec" would exceed the account's rate limit
		t.Helper()
		l.Eventually(t, when, func() error {
			text, err := os.ReadFile(dir + "/volume/disk/data/" + name)
			counts := map[string]int{} // of each line
			for line := range strings.FieldsSeq(string(text)) {
				counts[line]++
			}
			got := fmt.Sprint(counts)
			return errors.Join(err, errorUnless(got == "map["+want+"]", got))
		})
	}
	awaitFile("events", "both processes start", "cron:1 web:1")
	awaitFile("jobs/user", "cron runs a job as its user", "33:1")

	_, err = sh("kill -9 $(cat /cron.pid)")
	a.check(err)
	awaitFile("events", "cron is restarted alone", "cron:2 web:1")
	a.prints("app logs acme-cloud", "cron has exited with 137")

	_, _ = sh("kill -9 $(cat /web.pid)") // the command may be killed with its container
	awaitFile("events", "both are restarted after the server has died", "cron:3 web:2")

	a.do("app restart acme-cloud")
	awaitFile("events", "the server saves when it is stopped", "cron:4 saved:1 web:3")

	stopWhileFrozen(a, host, dir)
	awaitFile("events", "the server saves during a freeze", "cron:5 saved:2 web:4")
	if logs := a.do("app logs acme-cloud --all"); strings.Contains(logs, "was killed") {
		t.Errorf("cron has delayed a stop:\n%s", logs)
	}
}

// stopWhileFrozen freezes the volume of the replica in dir, and ends the replica's process, as a shutdown does. The service is down
// meanwhile, so only that process can thaw the volume.
func stopWhileFrozen(a dataApp, host fleet.Lent, dir string) {
	t, volume := a.t, appcontainer.Volume(dir)
	t.Helper()
	a.check(a.KillHost(t.Context(), host))
	command.Must(t, "fsfreeze", "--freeze", dir+"/volume/disk")
	t.Cleanup(volume.Thaw)
	unit, err := net.Dial("unix", filepath.Join(dir, placement.Socket))
	a.check(err)
	defer unit.Close()
	a.check(json.NewEncoder(unit).Encode(placement.Orders{Stop: true}))
	a.Eventually(t, "the app ends", func() error {
		_, mounted := volume.Usage()
		return errorUnless(!mounted, "its volume is still mounted")
	})
	a.check(a.StartHost(host))
}
