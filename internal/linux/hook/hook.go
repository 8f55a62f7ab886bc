// Package hook decides for libvirt whether a guest may come to this node, by asking the node's agent. The small program libvirt-hook and
// "palisade hook libvirt" use it. It imports little, because libvirt waits for the process to start.
package hook

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"slices"
	"time"

	"github.com/palisade/palisade/internal/util/loop"
	"github.com/palisade/palisade/internal/util/text"
)

// Call has the arguments with which libvirt calls its hook for QEMU guests.
type Call struct {
	Config    string // path of the agent's config file
	Guest     string // name of the domain
	Operation string // prepare, start, started, stopped, release, migrate, restore, reconnect, attach
	Sub       string // begin, end or -
}

// given is the number of libvirt's arguments: guest, operation, sub-operation, extra.
const given = 4

// Parse reads a command line: libvirt's four arguments, with or without --config FILE before them. A guest may have any name, even one that
// looks like a flag.
func Parse(args []string) (Call, bool) {
	c := Call{Config: DefaultConfig}
	switch {
	case len(args) == given+2 && args[0] == "--config":
		c.Config, args = args[1], args[2:]
	case len(args) == given:
	default:
		return Call{}, false
	}
	c.Guest, c.Operation, c.Sub = args[0], args[1], args[2]
	return c, true
}

// Exit runs the call and returns the exit code of the process. Messages for libvirt's log go to stderr. Nothing may go to standard output,
// because libvirt would take it for the domain's new XML.
func (c Call) Exit(ctx context.Context, stdin io.Reader, stderr io.Writer) int {
	if err := c.Decide(ctx, stdin); err != nil {
		fmt.Fprintln(stderr, "palisade:", text.OneLine(err.Error(), ' '))
		return 1
	}
	return 0
}

const (
	// maxXML limits the size of a domain's XML.
	maxXML = 800 << 10
	// These limit how long the hook waits for the agent when a guest was released or is about to start. libvirt waits meanwhile.
	releaseTimeout = 100 * time.Millisecond
	prepareTimeout = 500 * time.Millisecond
	retryPause     = 50 * time.Millisecond
)

// Decide returns an error if the guest must not come. It never calls libvirt, because libvirt waits for the hook. Only the start of a
// migration to this node can be refused. All other operations return nil, whatever goes wrong: if the hook fails when a guest starts, or
// when libvirt reconnects to a running guest, libvirt ends the guest.
func (c Call) Decide(ctx context.Context, stdin io.Reader) error {
	if c.Operation != "release" && (c.Sub != "begin" || !slices.Contains([]string{"migrate", "prepare", "start"}, c.Operation)) {
		return nil
	}
	xml, err := io.ReadAll(io.LimitReader(stdin, maxXML+1))
	cfg, bad := LoadConfig(c.Config)
	switch {
	case c.Operation == "release":
		c.tell(ctx, cfg, releaseTimeout, xml) // only a hint: the agent would find the change by itself
	case c.Operation == "prepare":
		c.tell(ctx, cfg, prepareTimeout, xml)
	case c.Operation == "start":
		c.start(ctx, cfg, xml)
	case err != nil:
		return fmt.Errorf("can't read the domain's XML: %w", err)
	case len(xml) > maxXML:
		return fmt.Errorf("the domain's XML is larger than %d bytes", maxXML)
	default:
		return c.migrate(ctx, cfg, bad, xml)
	}
	return nil
}

func (c Call) tell(ctx context.Context, cfg Config, limit time.Duration, xml []byte) {
	ctx, cancel := context.WithTimeout(ctx, min(cfg.Timeout, limit))
	defer cancel()
	_, _ = c.ask(ctx, cfg.Socket, xml)
}

// migrate decides about a guest that migrates here. bad is the error of the config.
func (c Call) migrate(ctx context.Context, cfg Config, bad error, xml []byte) error {
	strict := cfg.Enforces()
	if cfg.Strict != nil {
		strict = *cfg.Strict
	}
	for end := time.Now().Add(cfg.Timeout); ; {
		attempt, cancel := context.WithTimeout(ctx, cfg.Timeout) // an agent that has just returned gets the whole time
		answer, err := c.ask(attempt, cfg.Socket, xml)
		cancel()
		switch {
		case err == nil && answer.Allow:
			return nil
		case err == nil:
			return fmt.Errorf("refused to let %s in: %s", c.Guest, answer.Reason)
		case !strict, cfg.Strict == nil && errors.Is(err, fs.ErrPermission): // a security policy hides an agent that may well run
			return nil // fail open: the kernel enforces the blocks that were known last
		case bad != nil || time.Now().After(end) || !loop.Sleep(ctx, retryPause):
			return fmt.Errorf("refused to let %s in: the agent of this node gave no answer, so the node may have missed a block. "+
				"Start the agent, or set hook_strict = false in [inventory.libvirt] of %s: %w", c.Guest, c.Config, errors.Join(err, bad))
		}
	}
}

// question and decision are the bodies of the agent's route for the hook, as far as the hook needs them.
type (
	question struct {
		Guest     string `json:"guest"`
		Operation string `json:"operation"`
		XML       string `json:"xml"`
	}
	decision struct {
		Allow  bool   `json:"allow"`
		Reason string `json:"reason"`
	}
)

// ask sends one request to the agent, on a connection of its own.
func (c Call) ask(ctx context.Context, socket string, xml []byte) (answer decision, err error) {
	conn, err := new(net.Dialer).DialContext(ctx, "unix", socket)
	if err != nil {
		return answer, err
	}
	defer func() { _ = conn.Close() }()
	defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })()
	var body bytes.Buffer
	enc := json.NewEncoder(&body)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(question{Guest: c.Guest, Operation: c.Operation, XML: string(xml)}); err != nil {
		return answer, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://agent/v1/local/libvirt", &body)
	if err != nil {
		return answer, err
	}
	req.Header.Set("Content-Type", "application/json")
	req.Close = true
	if err := req.Write(conn); err != nil {
		return answer, err
	}
	res, err := http.ReadResponse(bufio.NewReader(conn), req)
	if err != nil {
		return answer, err
	}
	defer func() { _ = res.Body.Close() }()
	if res.StatusCode != http.StatusOK {
		return answer, fmt.Errorf("the agent answered %s", res.Status)
	}
	const maxAnswer = 64 << 10
	err = json.NewDecoder(io.LimitReader(res.Body, maxAnswer)).Decode(&answer)
	return answer, err
}
