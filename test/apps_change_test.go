package test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
)

var changeSeed = flag.Uint64("change-seed", 1, "what TestSlowChangesNeverTakeAnAppDown draws the order of its changes from")

// moodySite is a site that shows its variable LABEL, and behaves as its variable MOOD says.
const moodySite = `trap exit TERM
serve() { /bin/busybox httpd -f -p 8080 -h /www; }
echo "hello from $LABEL" > /www/index.html
case $MOOD in
crashes) echo "no database"; exit 1 ;;
dies) serve & /bin/busybox sleep 8; exit 1 ;;
errors) /bin/busybox rm /www/index.html ;;
warms) /bin/busybox mv /www/index.html /www/later; (/bin/busybox sleep 5; /bin/busybox mv /www/later /www/index.html) & ;;
esac
serve & wait $!`

// serverError is what busybox runs for a site without an index.html.
const serverError = "#!/bin/busybox sh\nprintf 'Status: 500 Internal Server Error\\r\\n\\r\\n'\n"

func writeMoodySite(t *testing.T) string {
	t.Helper()
	path, err := exec.LookPath("busybox")
	if err != nil {
		t.Fatal(err)
	}
	program, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	site := filepath.Join(t.TempDir(), "shop.tar")
	files := map[string][]byte{"bin/busybox": program, "www/cgi-bin/index.cgi": []byte(serverError)}
	if err := fleet.WriteImage(site, "shop", []string{"/bin/busybox", "sh", "-c", moodySite}, files); err != nil {
		t.Fatal(err)
	}
	return site
}

// appChange is a command that changes the app shop.
type appChange struct {
	args  []string
	label string // what the site shows afterwards; "" if the change must fail
	fault string // a part of the error
}

func appChanges() []appChange {
	update := func(mood string, more ...string) []string {
		return append([]string{"app", "update", "shop", "--env", "MOOD=" + mood, "--env", "LABEL=" + mood}, more...)
	}
	return []appChange{
		{args: update("warms"), label: "warms"},
		{args: update("crashes"), fault: "no database"},
		{args: update("dies"), fault: "keeps running"},
		{args: update("errors", "--wait", "20s"), fault: "500"},
		{args: update("huge", "--memory", "64GiB"), fault: "too few app hosts"},
		{args: []string{"app", "rollback", "shop", "1"}, label: "first"},
	}
}

// TestSlowChangesNeverTakeAnAppDown makes good and bad changes in a random order, while visitors come who never try twice. No request
// fails, and a command succeeds only if its version serves. On full hosts, there is no room for a second copy.
func TestSlowChangesNeverTakeAnAppDown(t *testing.T) {
	t.Parallel()
	for i, hosts := range []struct{ name, memory string }{{"roomy", "1GiB"}, {"full", "300MiB"}} {
		t.Run(hosts.name, func(t *testing.T) {
			t.Parallel()
			l := newAppsLab(t)
			l.lend(t, "front")
			l.lendWith(t, []string{"--memory", hosts.memory}, "one", "two")
			address := l.palisade(t, "app", "run", writeMoodySite(t), "--app-hosts", "2", "--cpu", "0.2", "--disk", "64MiB", "--env", "LABEL=first")
			l.awaitBacks(t, "shop", 2)
			v := &visitors{l: l.lab, url: strings.TrimSpace(address)}
			defer v.start(t, 50*time.Millisecond)()

			changes := appChanges()
			rand.New(rand.NewPCG(*changeSeed, uint64(i))).Shuffle(len(changes), func(a, b int) { changes[a], changes[b] = changes[b], changes[a] })
			label := "first"
			for _, c := range append([]appChange{{args: []string{"app", "update", "shop", "--env", "LABEL=second"}, label: "second"}}, changes...) {
				_, err := l.Palisade(t.Context(), c.args...)
				if c.label != "" {
					label = c.label
				}
				if (err == nil) != (c.label != "") || err != nil && !strings.Contains(err.Error(), c.fault) {
					t.Errorf("seed %d, %q: the error is %v, want %q", *changeSeed, c.args, err, c.fault)
				}
				for range 4 {
					if got, err := v.get(t); got != "hello from "+label+"\n" {
						t.Errorf("after %q a visitor reads %q (%v), want %s", c.args, got, err, label)
					}
				}
				v.none(t, fmt.Sprint(c.args[1:]))
				if c.label != "" { // a replica that has not yet set its trap misses the stop signal, and keeps its room for the stop timeout
					l.awaitBacks(t, "shop", 2)
				}
			}
		})
	}
}

func (l *lab) awaitBacks(t *testing.T, app string, n int) {
	t.Helper()
	l.Eventually(t, "all copies run", func() error {
		if backs, err := l.backsOf(t, app); len(backs) != n {
			return fmt.Errorf("%v, %w", backs, err)
		}
		return nil
	})
}
