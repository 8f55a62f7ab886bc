package container_test

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/palisade/palisade/apphost/container"
	"github.com/palisade/palisade/internal/testutil/testenv"
	"github.com/palisade/palisade/internal/testutil/wait"
)

func TestACommandRunsInALiveContainer(t *testing.T) {
	testenv.NeedRoot(t)
	var stdout, stderr bytes.Buffer
	c := container.Command{Stdout: &stdout, Stderr: &stderr}
	run(t, image(t), "sleep 999", func(o *container.Options) { c.ID, c.Dir, o.User, o.Limits.Processes = o.ID, o.Dir, "web", 64 })
	c.Args = []string{"/bin/sh", "-c", "head -c 300000 /dev/zero; echo $GREETING $(id -u) >/dev/stderr; exit 7"}
	if code, err := c.Run(t.Context()); code != 7 || err != nil || stdout.Len() != 300000 || stderr.String() != "hello 33\n" {
		t.Errorf("exit code %d (%v), %d bytes, and %q", code, err, stdout.Len(), &stderr)
	}

	withInput := c
	withInput.User, withInput.Args = "root:logs", []string{"/bin/sh", "-c", "echo $(wc -c </dev/stdin; id -u; id -g)"}
	for want, fault := range map[string]error{"300000 0 44\n": nil, "": io.ErrUnexpectedEOF} {
		stdout.Reset()
		withInput.Input = func(_ context.Context, w io.Writer) error {
			_, err := w.Write(make([]byte, 300000))
			return cmp.Or(err, fault)
		}
		if _, err := withInput.Run(t.Context()); !errors.Is(err, fault) || stdout.String() != want {
			t.Errorf("with an input that ends with %v: %q, %q, %v", fault, &stdout, &stderr, err)
		}
	}

	ctx, cancel := context.WithCancel(t.Context())
	r, w := io.Pipe()
	defer func() { _ = r.Close() }()
	go func() {
		_, _ = r.Read(make([]byte, 100))
		cancel()
	}()
	c.Args, c.Stdout = []string{"/bin/sh", "-c", "sleep 777 & echo started; wait"}, w
	if _, err := c.Run(ctx); err == nil {
		t.Error("a cancelled command has succeeded")
	}
	c.Args, c.Stdout = []string{"/bin/sh", "-c", "ps -o pid,pgid,args"}, &stdout
	if !wait.Reached(func() bool {
		stdout.Reset()
		code, err := c.Run(t.Context())
		return code == 0 && err == nil && !strings.Contains(stdout.String(), "sleep 777")
	}) {
		t.Errorf("its child still runs:\n%s%s", &stdout, &stderr)
	}
}
