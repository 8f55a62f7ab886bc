package fleet

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"
)

// readyLimit is how long a fleet may take to elect a leader and to know its guests.
const readyLimit = 60 * time.Second

// Call sends one request to the API of a node, with its token. in is sent as JSON, and the answer is decoded into out. Both may be nil. Any
// status but 2xx is an error with the text of the problem.
func (f *Fleet) Call(ctx context.Context, node, method, path string, in, out any) error {
	n, err := f.Node(node)
	if err != nil {
		return err
	}
	var body io.Reader
	if in != nil {
		b, err := json.Marshal(in)
		if err != nil {
			return err
		}
		body = bytes.NewReader(b)
	}
	req, err := http.NewRequestWithContext(ctx, method, n.API+path, body)
	if err != nil {
		return err
	}
	req.Header.Set("Authorization", "Bearer "+n.Token)
	if in != nil {
		req.Header.Set("Content-Type", "application/json")
	}
	// Each call has its own connection, because an old one may lead to an agent that was killed.
	roots, err := f.Roots()
	if err != nil {
		return fmt.Errorf("%s: %w", node, err)
	}
	client := http.Client{Timeout: 30 * time.Second, Transport: &http.Transport{
		DisableKeepAlives: true, TLSClientConfig: &tls.Config{MinVersion: tls.VersionTLS13, RootCAs: roots},
	}}
	res, err := client.Do(req)
	if err != nil {
		return fmt.Errorf("%s: %w", node, err)
	}
	defer func() { _ = res.Body.Close() }()
	b, err := io.ReadAll(io.LimitReader(res.Body, 64<<20))
	if err != nil {
		return fmt.Errorf("%s: %s %s: %w", node, method, path, err)
	}
	if res.StatusCode/100 != 2 {
		return fmt.Errorf("%s: %s %s: %s: %s", node, method, path, res.Status, bytes.TrimSpace(b))
	}
	if out == nil {
		return nil
	}
	return json.Unmarshal(b, out)
}

// AwaitReady waits until every running agent is ready: it hears a leader, is caught up, and its kernel enforces the state.
func (f *Fleet) AwaitReady(ctx context.Context) error {
	for _, n := range f.Nodes() {
		if n.Agent.PID == 0 {
			continue
		}
		if err := f.awaitAgent(ctx, n); err != nil && ctx.Err() != nil {
			return err
		} else if err != nil {
			return fmt.Errorf("the agent of %s is not ready: %w; %s", n.Name, err, tail(f.AgentLog(n.Name), 8))
		}
	}
	return nil
}

// AwaitAnswer waits until the agent of a node answers, with or without a quorum.
func (f *Fleet) AwaitAnswer(ctx context.Context, node string) error {
	n, err := f.Node(node)
	if err != nil {
		return err
	}
	return f.awaitRoute(ctx, n, "/healthz")
}

func (f *Fleet) awaitAgent(ctx context.Context, n Node) error { return f.awaitRoute(ctx, n, "/readyz") }

func (f *Fleet) awaitRoute(ctx context.Context, n Node, path string) error {
	return Until(ctx, readyLimit, 20*time.Millisecond, func() error {
		err := f.Call(ctx, n.Name, http.MethodGet, path, nil, nil)
		if err != nil && !n.Agent.Alive() {
			return permanent{errors.New("it has ended")}
		}
		return err
	})
}

// AwaitGuests declares the addresses of QEMU guests. Then it waits until every agent that was started knows where the guests run. Guests on
// nodes without an agent don't count.
func (f *Fleet) AwaitGuests(ctx context.Context) error {
	s := f.snapshot()
	for _, g := range s.VMs {
		if g.Netns == "" {
			if err := f.declare(ctx, g); err != nil {
				return err
			}
		}
	}
	type vm struct {
		Node  string `json:"node"`
		State string `json:"state"`
	}
	runs := map[string]bool{}
	for _, n := range s.Nodes {
		runs[n.Name] = n.Agent.PID != 0
	}
	for _, n := range s.Nodes {
		for _, g := range s.VMs {
			if !runs[n.Name] || !runs[g.Node] {
				continue
			}
			err := Until(ctx, readyLimit, 20*time.Millisecond, func() error {
				var got vm
				if err := f.Call(ctx, n.Name, http.MethodGet, "/v1/vms/"+g.VM, nil, &got); err != nil {
					return err
				}
				if got.Node != g.Node || got.State != "running" {
					return fmt.Errorf("%s reports the VM %s as %s on %q, want running on %s", n.Name, g.Name, got.State, got.Node, g.Node)
				}
				return nil
			})
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// Status is the output of "demo status".
type Status struct {
	CA     string        `json:"ca"` // file with the certificates that verify the APIs
	Nodes  []NodeStatus  `json:"nodes"`
	Guests []GuestStatus `json:"guests"`
	Site   *Site         `json:"site,omitempty"`
}

// NodeStatus is one node of a Status.
type NodeStatus struct {
	Name   string `json:"name"`
	Netns  string `json:"netns"`
	API    string `json:"api"`
	Token  string `json:"token"`
	Socket string `json:"socket"`
	PID    int    `json:"pid"`              // of the agent, 0 if it does not run
	Subnet string `json:"subnet,omitempty"` // if the fleet has several
}

// GuestStatus is one guest of a Status.
type GuestStatus struct {
	VM        string   `json:"vm"`
	Name      string   `json:"name"`
	Node      string   `json:"node"`
	Netns     string   `json:"netns"` // empty for a QEMU guest
	Addresses []string `json:"addresses"`
	// With the option Hoster: its account, and its private and declared addresses.
	Owner string   `json:"owner,omitempty"`
	More  []string `json:"more_addresses,omitempty"`
}

// Status returns the state of the fleet.
func (f *Fleet) Status() Status {
	s := f.snapshot()
	out := Status{CA: f.CAFile(), Nodes: []NodeStatus{}, Guests: []GuestStatus{}, Site: s.Site}
	for _, n := range s.Nodes {
		ns := NodeStatus{Name: n.Name, Netns: n.Netns, API: n.API, Token: n.Token, Socket: n.Socket}
		if n.Agent.Alive() {
			ns.PID = n.Agent.PID
		}
		if s.Segments > 1 {
			ns.Subnet = s.Subnet.segment(n.Segment).prefix().String()
		}
		out.Nodes = append(out.Nodes, ns)
	}
	for _, g := range s.VMs {
		gs := GuestStatus{VM: g.VM, Name: g.Name, Node: g.Node, Netns: g.Netns, Addresses: g.Addresses, Owner: g.Owner}
		for _, c := range g.PrivateNICs {
			gs.More = append(gs.More, c.Address)
		}
		gs.More = append(gs.More, g.Declared...)
		out.Guests = append(out.Guests, gs)
	}
	return out
}
