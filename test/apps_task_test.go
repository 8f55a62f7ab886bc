package test

import (
	"errors"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

// slowWorker never finishes the job that it has when it is asked to end.
const slowWorker = `trap "echo finishing" TERM; echo working on $QUEUE; while :; do /bin/busybox sleep 999 & wait; done`

// TestSlowWorkersAndTasks runs a site's image as a worker, and commands beside it. Then it runs an app with two processes.
//
//test:long its fleet runs too long for CI
func TestSlowWorkersAndTasks(t *testing.T) {
	t.Parallel()
	l := newAppsLab(t)
	one := l.lend(t, "front", "one")[1]
	if out := l.palisade(t, "app", "run", siteNamed(t, "mailer"), "--worker", "--disk", "64MiB", "--cpu", "0.2", "--env", "QUEUE=mail",
		"--file", "/etc/last="+localFile(t, "done\n"),
		"--before", "/bin/busybox echo prepared", "--stop-timeout", "2s", "--", "/bin/busybox", "sh", "-c", slowWorker); out != "" {
		t.Errorf("a worker has the address %q", out)
	}
	logs := l.palisade(t, "app", "logs", "mailer")
	if _, after, _ := strings.Cut(logs, "prepared"); !strings.Contains(after, "working on mail") || strings.Contains(after, "prepared") {
		t.Errorf("the worker has written %q", logs)
	}

	out, err := l.Palisade(t.Context(), "app", "task", "mailer", "--", "/bin/busybox", "sh", "-c",
		"echo $QUEUE; /bin/busybox cat /etc/last; exit 42")
	if exit, ok := errors.AsType[*exec.ExitError](err); !ok || exit.ExitCode() != 42 || out != "mail\ndone\n" {
		t.Errorf("a task prints %q, and ends with %v", out, err)
	}
	if _, err := l.Palisade(t.Context(), "app", "task", "mailer", "--", "/no/such"); err == nil || !strings.Contains(err.Error(), "/no/such") {
		t.Errorf("a task whose program is missing: %v", err)
	}

	_, err = l.Palisade(t.Context(), "app", "update", "mailer", "--env", "QUEUE=new", "--before", "/bin/busybox ls /no/table")
	if logs := l.palisade(t, "app", "logs", "mailer"); err == nil || !strings.Contains(err.Error(), "/no/table") ||
		strings.Count(logs, "working on") != 1 {
		t.Errorf("an update whose command fails: %v; the worker has written %q", err, logs)
	}

	awaitLog := func(what, pattern string) {
		t.Helper()
		l.Eventually(t, what, func() error {
			if logs := l.palisade(t, "app", "logs", "mailer"); !regexp.MustCompile("(?s)" + pattern).MatchString(logs) {
				return errors.New(logs)
			}
			return nil
		})
	}
	l.palisade(t, "app", "restart", "mailer", "--stop-first")
	awaitLog("the new copy starts after the old one has ended", "finishing.*was killed.*2s.*working on")
	l.palisade(t, "app", "stop", "mailer")
	awaitLog("the last lines of a stopped app arrive", "was killed.*finishing.*was killed")

	runSecondProcess(t, l, one)
}
