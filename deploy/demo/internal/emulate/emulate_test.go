package main

import (
	"context"
	"errors"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func listener(t *testing.T) net.Listener {
	t.Helper()
	l, err := net.Listen("unix", t.TempDir()+"/s")
	must(t, err)
	t.Cleanup(func() { _ = l.Close() })
	return l
}

func dial(t *testing.T, l net.Listener) net.Conn {
	t.Helper()
	conn, err := net.Dial("unix", l.Addr().String())
	must(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// interrupter ends a context at the first output.
type interrupter context.CancelFunc

func (i interrupter) Write(b []byte) (int, error) {
	i()
	return len(b), nil
}

func TestCommandsPassTheLink(t *testing.T) {
	port, commands := listener(t), listener(t)
	host := dial(t, port)
	guest, err := port.Accept()
	must(t, err)
	go func() { _ = serve(t.Context(), guest, "sh") }()
	link, err := connect(host)
	must(t, err)
	go forward(commands, link, linkChannel)

	var out, errs strings.Builder
	c := command{Args: []string{"-c", "cat; echo $WORD >&2; exit 3"}, Env: []string{"WORD=oops"}, Dir: t.TempDir() + "/new"}
	err = c.call(t.Context(), dial(t, commands), streams{strings.NewReader("hello"), &out, &errs})
	if !errors.Is(err, exitError(3)) || out.String() != "hello" || errs.String() != "oops\n" {
		t.Errorf("%v, output %q, errors %q", err, out.String(), errs.String())
	}

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	c.Args[1] = "echo started; exec sleep 600"
	if err := c.call(ctx, dial(t, commands), streams{strings.NewReader(""), interrupter(cancel), &errs}); !errors.Is(err, exitError(255)) {
		t.Errorf("an interrupted command ends with %v", err)
	}
}

func TestATakenPortIsReported(t *testing.T) {
	other, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer other.Close()
	open, taken, err := listenOnLoopback(t.Context(), other.Addr().(*net.TCPAddr).Port, 1)
	must(t, err)
	defer open[0].Close()
	if !slices.Contains(taken, other.Addr().String()) || !open[0].Addr().(*net.TCPAddr).IP.IsLoopback() {
		t.Errorf("listens on %v; taken are %v", open[0].Addr(), taken)
	}
}

func TestOnlyAnEndedVMIsReplaced(t *testing.T) {
	d := demoDir(t.TempDir() + "/demo")
	must(t, d.claim(t.Context(), "program"))
	sockets, err := d.listen(t.Context())
	must(t, err)
	if err := d.claim(t.Context(), "program"); err == nil || !strings.Contains(err.Error(), "up already") {
		t.Errorf("beside a running VM: %v", err)
	}
	for _, l := range sockets {
		l.(*net.UnixListener).SetUnlinkOnClose(false) // as after a kill
		must(t, l.Close())
	}
	must(t, d.claim(t.Context(), "program"))
	must(t, d.down(t.Context()))
	must(t, os.MkdirAll(d.path("node-1"), 0o700))
	if err := d.claim(t.Context(), "program"); err == nil || !strings.Contains(err.Error(), "not empty") {
		t.Errorf("with the files of a demo without a VM: %v", err)
	}
}
