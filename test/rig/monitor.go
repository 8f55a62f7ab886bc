package rig

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"syscall"

	"github.com/palisade/palisade/internal/wait"
)

// Monitor records every element that is added to an nftables set in a node's kernel.
type Monitor struct {
	node string
	cmd  *exec.Cmd
	out  syncBuffer
}

// Monitor starts to listen to a node's kernel, until End is called or ctx ends.
func (r *Rig) Monitor(ctx context.Context, node string) (*Monitor, error) {
	cmd, err := r.Command(ctx, node, "stdbuf", "-oL", "nft", "monitor", "new", "elements")
	if err != nil {
		return nil, err
	}
	m := &Monitor{node: node, cmd: cmd}
	cmd.Stdout, cmd.Stderr = &m.out, &m.out
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	// nft monitor does not say when it has begun to listen. So elements are added until it prints one.
	nft := func(script string) {
		if err == nil {
			_, err = r.Exec(ctx, node, "nft", script)
		}
	}
	nft("add table inet rigtest { set s { type inet_service; }; }")
	ended := wait.Poll{Pause: pollPause}.Reached(func() bool {
		if m.out.String() != "" {
			return true
		}
		nft("add element inet rigtest s { 7 }; delete element inet rigtest s { 7 }")
		return err != nil
	})
	if !ended {
		err = fmt.Errorf("nft monitor prints nothing on %s", node)
	}
	nft("delete table inet rigtest")
	if err != nil {
		_, eerr := m.End()
		err = errors.Join(err, eerr)
	}
	return m, err
}

// End returns the recorded elements, or an error if nft monitor has missed some.
func (m *Monitor) End() (Elements, error) {
	if err := m.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		return "", fmt.Errorf("nft monitor of %s: %w", m.node, err)
	}
	_ = m.cmd.Wait() // ended by the signal
	out := m.out.String()
	if strings.Contains(out, "lost some netlink events") {
		return "", fmt.Errorf("nft monitor of %s missed some elements", m.node)
	}
	return Elements(out), nil
}

// Elements is the output of nft monitor about new elements.
type Elements string

// Hold reports whether an address or the name of an interface is in the output.
func (e Elements) Hold(word string) bool {
	return regexp.MustCompile(`(^|[\s,"{])` + regexp.QuoteMeta(word) + `([\s,"}]|$)`).MatchString(string(e))
}

// syncBuffer is a buffer that is read while it is written.
type syncBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (s *syncBuffer) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.Write(p)
}

func (s *syncBuffer) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.String()
}
