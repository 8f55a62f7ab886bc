package container_test

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/palisade/palisade/apphost/container"
	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/internal/testutil/testenv"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// image makes the files of an image with busybox.
func image(t *testing.T) string {
	t.Helper()
	root := t.TempDir()
	for dir := root; dir != "/tmp" && dir != "/"; dir = filepath.Dir(dir) {
		if err := os.Chmod(dir, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	busybox, err := os.ReadFile("/bin/busybox")
	if err != nil {
		t.Fatal(err)
	}
	for name, data := range map[string][]byte{
		"bin/sh": busybox, "etc/passwd": []byte("root:x:0:0:root:/root:/bin/sh\nweb:x:33:33::/srv:/bin/sh\n"),
		"etc/group": []byte("root:x:0:\nweb:x:33:\nlogs:x:44:web\n"),
	} {
		file := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, data, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	if err := filepath.Walk(root, func(path string, _ os.FileInfo, err error) error {
		if err != nil {
			return err
		}
		return os.Lchown(path, container.Shift, container.Shift)
	}); err != nil {
		t.Fatal(err)
	}
	return root
}

type result struct {
	*container.Container
	lock  sync.Mutex
	lines []string
}

func (r *result) output() string {
	r.lock.Lock()
	defer r.lock.Unlock()
	return strings.Join(r.lines, "\n")
}

// run starts a shell script in a container with small limits.
func run(t *testing.T, image, script string, change func(*container.Options)) *result {
	t.Helper()
	r := &result{}
	o := container.Options{
		ID: fmt.Sprintf("test-%d-%d", os.Getpid(), time.Now().UnixNano()%1e9), Dir: filepath.Join(filepath.Dir(image), "place"),
		Image: image, DNS: "10.77.0.53",
		Program: container.Program{Args: []string{"/bin/sh", "-c", script}, Env: []string{"GREETING=hello"}},
		Limits:  hostapi.Limits{CPU: 0.5, Memory: 32 << 20, Disk: 16 << 20, Processes: 8, Files: 64},
		Output: func(line string) {
			r.lock.Lock()
			defer r.lock.Unlock()
			r.lines = append(r.lines, line)
		},
	}
	if change != nil {
		change(&o)
	}
	c, err := container.Create(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Delete(); err != nil {
			t.Error(err)
		}
	})
	r.Container = c
	if err := c.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	return r
}

func (r *result) wait(t *testing.T) string {
	t.Helper()
	select {
	case <-r.Done():
		return r.Err().Error()
	case <-time.After(2 * time.Minute):
		t.Fatal("the app did not end; it wrote:\n", r.output())
		return ""
	}
}

func TestAnAppRunsWithoutRightsOverItsHost(t *testing.T) {
	testenv.NeedRoot(t)
	root := image(t)
	r := run(t, root, `echo $GREETING; id -u; cat /etc/resolv.conf | head -n1; echo kept >/srv; cat /srv; echo log >/dev/stdout
		hostname other 2>&1; mount -t tmpfs x /mnt 2>&1; mknod /dev/x b 8 0 2>&1; nc -w 1 192.0.2.1 80 2>&1; echo x >/proc/sys/kernel/domainname; exit 3`, nil)
	reason := r.wait(t)
	got := r.output()
	for _, want := range []string{"hello\n0\nnameserver 10.77.0.53\nkept\nlog\n", "hostname: sethostname: Operation not permitted",
		"mount: permission denied", "mknod: /dev/x: Operation not permitted", "Network is unreachable", "domainname: Read-only file system"} {
		if !strings.Contains(got, want) {
			t.Errorf("the output lacks %q:\n%s", want, got)
		}
	}
	if !strings.HasPrefix(reason, "the app ended (exit code 3): ") {
		t.Error(reason)
	}
	if _, err := os.Stat(filepath.Join(root, "srv")); err == nil {
		t.Error("the app has changed the image")
	}
}

func TestAnAppHasTheDefaultsOfDocker(t *testing.T) {
	testenv.NeedRoot(t)
	r := run(t, image(t), `echo $(cat /proc/sys/net/ipv4/ping_group_range; grep NoNewPrivs /proc/1/status; chroot / sh -c 'echo chroot')`,
		func(o *container.Options) { o.Limits.Files = 1 << 40 })
	r.wait(t)
	if got := r.output(); got != "0 65535 NoNewPrivs: 0 chroot" {
		t.Errorf("the app wrote %q", got)
	}
}

func TestLimitsHold(t *testing.T) {
	testenv.NeedRoot(t)
	root := image(t)
	// These scripts also run on an emulated processor. There, dd fills the memory in a second; a shell variable takes two minutes.
	for name, c := range map[string]struct{ script, reason, writes string }{
		"memory":    {`dd if=/dev/zero of=/dev/null bs=60M count=1 && echo exceeded`, "more than its 32 MiB of memory", ""},
		"disk":      {`cat /dev/zero >/file; exit 1`, "has filled its disk of 16 MiB", "No space left"},
		"processes": {`for i in 1 2 3 4 5 6 7 8 9; do sleep 1 & done; wait`, "exit code", "can't fork"},
		"files":     {`ulimit -n; ulimit -n 65 && echo exceeded; exit 1`, "exit code 1", "64"},
	} {
		t.Run(name, func(t *testing.T) {
			r := run(t, root, c.script, func(o *container.Options) { o.Dir += name })
			if reason, got := r.wait(t), r.output(); !strings.Contains(reason, c.reason) || !strings.Contains(got, c.writes) ||
				strings.Contains(got, "exceeded") {
				t.Errorf("%q, output:\n%s", reason, got)
			}
		})
	}
	r := run(t, root, `while :; do :; done`, nil)
	before, begin := r.Used().CPU, time.Now() // the start has used some processor time, too
	used := r.Used()
	wait.Until(t, "the app uses 0.5 s of processor time", func() bool { used = r.Used(); return used.CPU >= before+0.5 })
	if took := time.Since(begin); took < 800*time.Millisecond || used.Memory <= 0 || used.Disk <= 0 {
		t.Errorf("limited to half a processor, the app used %+v in %v, including %v s from before the measurement", used, took, before)
	}
}

func TestAnAppThatDoesNotStartSaysWhy(t *testing.T) {
	testenv.NeedRoot(t)
	root := image(t)
	if err := os.WriteFile(filepath.Join(root, "bin/broken"), []byte("\x7fELFnot for this machine"),
		0o755); err != nil {
		t.Fatal(err)
	}
	for program, want := range map[string]string{"/no/such": "no such file", "/etc": "", "broken": "exec format error"} {
		o := container.Options{
			ID: fmt.Sprintf("test-%d-bad", os.Getpid()), Dir: filepath.Join(filepath.Dir(root), "bad"), Image: root, DNS: "10.77.0.53",
			Program: container.Program{Args: []string{program}},
			Limits:  hostapi.Limits{CPU: 1, Memory: 32 << 20, Disk: 16 << 20, Processes: 8, Files: 64},
		}
		c, err := container.Create(t.Context(), o)
		if err == nil {
			if err = c.Start(t.Context()); err == nil {
				<-c.Done()
				err = c.Err()
			}
			if e := c.Delete(); e != nil {
				t.Error(e)
			}
		}
		if err == nil || !strings.HasPrefix(err.Error(), "the app ") || !strings.Contains(strings.ToLower(err.Error()), want) {
			t.Errorf("%s: %v", program, err)
		}
	}
}

func TestAnAppThatNobodyCanReachIsExplained(t *testing.T) {
	testenv.NeedRoot(t)
	root := image(t)
	r := run(t, root, `trap 'exit 0' TERM; httpd -p 127.0.0.1:80 -h /; nc -l -p 3000 & while :; do sleep 0.1; done`,
		func(o *container.Options) { o.User = "web" })
	for port, want := range map[uint16]string{80: "127.0.0.1 only", 5000: "but on 3000, 80", 3000: ""} {
		problem := ""
		if !wait.Reached(func() bool {
			problem = ""
			if err := r.Listening(port); err != nil {
				problem = err.Error()
			}
			return strings.Contains(problem, want) && (want != "" || problem == "")
		}) {
			t.Errorf("port %d: %q; output:\n%s", port, problem, r.output())
		}
	}
}

func TestAnAppSavesItsDataWhenItIsStoppedDuringAFreeze(t *testing.T) {
	testenv.NeedRoot(t)
	root := image(t)
	v := container.Volume(filepath.Dir(root))
	const app = `trap 'until [ -e /signals/frozen ]; do sleep 0.1; done; echo rows >/data/saved; exit 7' TERM
		echo ready; while :; do sleep 0.1; done`
	stopFrozen := func(folder string) error {
		freeze := func() error {
			return exec.CommandContext(t.Context(), "fsfreeze", "--freeze", filepath.Dir(folder)).Run()
		}
		signals := t.TempDir()
		r := run(t, root, app, func(o *container.Options) {
			o.Volume, o.Folders = v, map[string]string{"/data": folder, "/signals": signals}
		})
		wait.Until(t, "the app handles its signal", func() bool { return r.output() == "ready" })
		if err := errors.Join(os.Chmod(signals, 0o755), freeze()); err != nil {
			return err
		}
		go r.Stop(time.Hour)
		// A freeze fails while the volume is frozen. So this one begins after the first has ended, in the middle of the stop.
		wait.Until(t, "the volume is thawed", func() bool { return freeze() == nil })
		if err := os.WriteFile(signals+"/frozen", nil, 0o644); err != nil {
			return err
		}
		if reason := r.wait(t); r.ExitCode() != 7 {
			return errors.New(reason)
		}
		_, err := os.Stat(folder + "/saved")
		return err
	}
	t.Cleanup(func() { _ = v.Unmount() })
	if err := errors.Join(v.Replace(t.Context(), 16<<20, func(string) error { return nil }), v.Use(t.Context(), func(folder string) error {
		defer v.Thaw() // after a failure, the app could not be killed otherwise
		return stopFrozen(folder)
	})); err != nil {
		t.Error(err)
	}
}

func TestAnAppIsAskedToEnd(t *testing.T) {
	testenv.NeedRoot(t)
	root := image(t)
	var used container.Options
	for by, stop := range map[string]func(*result){
		"owner":   func(r *result) { r.Stop(wait.Patience) },
		"service": func(*result) { container.Signal(t.Context(), used.ID, used.Dir, "usr1") },
	} {
		polite := run(t, root, `trap 'sleep 0.2; exit 7' USR1; echo ready; while :; do sleep 0.1; done`, func(o *container.Options) {
			o.Stop, o.Dir = "10", o.Dir+by
			used = *o
		})
		wait.Until(t, "the app handles its signal", func() bool { return polite.output() == "ready" })
		stop(polite)
		polite.Stop(0)
		if polite.ExitCode() != 7 {
			t.Errorf("its %s has not let the app finish: %v", by, polite.Err())
		}
	}
	// From outside, this app looks like tini.
	deaf := run(t, root, `echo ready; while :; do sleep 0.1; done`, func(o *container.Options) { o.Dir += "deaf" })
	wait.Until(t, "the app has replaced the runtime's init, which a signal ends", func() bool { return deaf.output() == "ready" })
	began := time.Now()
	deaf.Stop(300 * time.Millisecond)
	if took := time.Since(began); took < 300*time.Millisecond {
		t.Errorf("an app without a signal handler was killed after %v", took)
	}
}
