package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"sync"
	"syscall"
	"time"

	"golang.org/x/crypto/ssh"
)

// The requests on a command's channel, one for each direction.
const (
	interruptRequest = "interrupt"
	exitRequest      = "exit" // its one byte is the exit code
)

// gracePeriod is how long an interrupted command may take to end.
const gracePeriod = 5 * time.Second

// command is a run of palisade in the VM.
type command struct {
	Args, Env []string
	Dir       string
}

type streams struct {
	in       io.Reader
	out, err io.Writer
}

// call runs the command at the other end of conn. The end of ctx interrupts it, as Ctrl-C does.
func (c command) call(ctx context.Context, conn io.ReadWriteCloser, s streams) error {
	defer context.AfterFunc(ctx, func() { time.AfterFunc(2*gracePeriod, func() { _ = conn.Close() }) })() // the VM may hang
	link, errLink := connect(conn)
	encoded, errJSON := json.Marshal(c)
	if err := errors.Join(errLink, errJSON); err != nil {
		return err
	}
	channel, requests, err := link.OpenChannel(commandChannel, encoded)
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { _, _ = channel.SendRequest(interruptRequest, false, nil) })()
	go func() {
		_, _ = io.Copy(channel, s.in)
		_ = channel.CloseWrite()
	}()
	var output sync.WaitGroup
	output.Go(func() { _, _ = io.Copy(s.out, channel) })
	output.Go(func() { _, _ = io.Copy(s.err, channel.Stderr()) })
	output.Wait()
	switch exit := <-requests; {
	case exit == nil || len(exit.Payload) != 1:
		return errors.New("lost the connection to the demo's VM")
	case exit.Payload[0] != 0:
		return exitError(exit.Payload[0])
	}
	return nil
}

func serveCommand(ctx context.Context, channel ssh.Channel, program string, encoded []byte) {
	code, err := 0, execute(ctx, channel, program, encoded)
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		code = exit.ExitCode()
	} else if err != nil && ctx.Err() == nil && !errors.Is(err, exec.ErrWaitDelay) {
		code = 1
		fmt.Fprintln(channel.Stderr(), "emulate:", err)
	}
	_, _ = channel.SendRequest(exitRequest, false, []byte{byte(code)})
}

func execute(ctx context.Context, channel ssh.Channel, program string, encoded []byte) error {
	var c command
	if err := json.Unmarshal(encoded, &c); err != nil {
		return err
	}
	if err := os.MkdirAll(c.Dir, 0o755); err != nil { // so that a relative --state means the same here
		return err
	}
	cmd := exec.CommandContext(ctx, program, c.Args...)
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = c.Dir, append(os.Environ(), c.Env...), channel, channel.Stderr()
	cmd.SysProcAttr, cmd.WaitDelay = &syscall.SysProcAttr{Setsid: true}, gracePeriod
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGINT) }
	stdin, err := cmd.StdinPipe() // with cmd.Stdin, Run would wait for the end of the input
	if err != nil {
		return err
	}
	go func() {
		_, _ = io.Copy(stdin, channel)
		_ = stdin.Close()
	}()
	return cmd.Run()
}
