package fleet

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"time"
)

// CAFile returns the path of the certificates (PEM) that verify the APIs of all nodes. The agent of the first node keeps the file up to
// date. A client that has read the file once can still connect after one rotation of the fleet's authority.
func (f *Fleet) CAFile() string {
	return filepath.Join(Node{Dir: filepath.Join(f.dir, nodeName(1))}.identity(), "ca.pem")
}

// Roots returns the certificates in CAFile.
func (f *Fleet) Roots() (*x509.CertPool, error) {
	pem, err := os.ReadFile(f.CAFile())
	if err != nil {
		return nil, fmt.Errorf("the fleet is not formed yet: %w", err)
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("%s has no certificate", f.CAFile())
	}
	return pool, nil
}

func (n Node) identity() string { return filepath.Join(n.Dir, "data", "identity") }

// enrolled reports whether a node belongs to a fleet, or did until it was retired and deleted its identity.
func (n Node) enrolled() bool {
	_, err := os.Stat(filepath.Join(n.identity(), "fleet.json"))
	if err != nil {
		_, err = os.Stat(filepath.Join(n.Dir, "data", "retired"))
	}
	return err == nil
}

// PeerAddress returns the address at which other nodes reach this node's agent.
func (n Node) PeerAddress() string {
	return netip.AddrPortFrom(netip.MustParseAddr(n.Addresses[0]), peerPort).String()
}

// enroll makes a node a member. The first node runs palisade init. The others run palisade join, with a token from a member's agent.
func (f *Fleet) enroll(ctx context.Context, node string) error {
	n, err := f.Node(node)
	if err != nil || n.enrolled() {
		return err
	}
	s := f.snapshot()
	if n.Name != nodeName(1) {
		return f.join(ctx, n)
	}
	out, err := tool(ctx, "", n.enrollCommand(s.Binary, "init", "--config", n.configFile(), "-o", "json")...)
	if err == nil {
		err = f.keepToken(out)
	}
	if err != nil {
		return fmt.Errorf("form the fleet on %s: %w", node, err)
	}
	return nil
}

// keepToken stores the token that palisade init has printed. It is valid on every node.
func (f *Fleet) keepToken(printed []byte) error {
	var formed struct {
		Token string `json:"token"`
	}
	if err := json.Unmarshal(printed, &formed); err != nil || formed.Token == "" {
		return errors.New("palisade init printed no token")
	}
	return f.update(func(s *state) {
		for i := range s.Nodes {
			s.Nodes[i].Token = formed.Token
		}
	})
}

func (f *Fleet) join(ctx context.Context, n Node) error {
	token, at, err := f.JoinToken(ctx, n.Name)
	if err != nil {
		return err
	}
	argv := n.enrollCommand(f.snapshot().Binary, "join", at, "--config", n.configFile(), "--token-file", "-", "--wait", "0", "-o", "json")
	if _, far := f.snapshot().Relays[n.Name]; far {
		argv = append(argv, "--zone", farZone)
	}
	if _, err := tool(ctx, token+"\n", argv...); err != nil {
		return fmt.Errorf("join %s: %w", n.Name, err)
	}
	return nil
}

// JoinToken makes a join token for a node id, or for any node if the id is empty. It returns the token and the peer address of the member
// that made it. It waits until a member can make one.
func (f *Fleet) JoinToken(ctx context.Context, node string) (token, address string, err error) {
	err = Until(ctx, readyLimit, 50*time.Millisecond, func() error {
		err := errors.New("no agent of the fleet runs that could admit another node")
		for _, n := range f.Nodes() {
			if !n.enrolled() || !n.Agent.Alive() {
				continue
			}
			var got struct {
				Token string `json:"token"`
			}
			if err = f.Call(ctx, n.Name, http.MethodPost, "/v1/join-tokens", map[string]string{"node": node}, &got); err == nil {
				token, address = got.Token, n.PeerAddress()
				return nil
			}
		}
		return err
	})
	return token, address, err
}

func (n Node) configFile() string { return filepath.Join(n.Dir, "agent.toml") }
