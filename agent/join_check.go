package agent

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"maps"
	"os"
	"slices"

	"github.com/palisade/palisade/agent/guests"
	"github.com/palisade/palisade/cluster"
	"github.com/palisade/palisade/enforce/nft"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/inventory"
	"github.com/palisade/palisade/internal/pki"
)

// TokenAddresses returns the members' peer addresses that a join token contains. The error wraps ErrToken.
func TokenAddresses(token string) ([]string, error) {
	t, err := pki.ParseJoinToken(token)
	return t.Addresses(), err
}

// InFleetOf reports whether this node has a valid certificate of the fleet that a join token is from.
func InFleetOf(cfg Config, token string) bool {
	t, err := pki.ParseJoinToken(token)
	id, failed := cluster.LoadIdentity(cfg.DataDir)
	authorities, unread := os.ReadFile(cfg.CAFile())
	if errors.Join(err, failed, unread) != nil || id.Expired() {
		return false
	}
	for block, rest := pem.Decode(authorities); block != nil; block, rest = pem.Decode(rest) {
		if ca, err := x509.ParseCertificate(block.Bytes); err == nil && pki.KeyHash(ca) == t.Pin() {
			return true
		}
	}
	return false
}

// AskForCallBack makes the member at o.Remote connect to this node's ports, without using up the token. The result is nil if the member
// does not do that. If the fleet would refuse Join, the error is an *fsm.Error, also beside a result.
func AskForCallBack(ctx context.Context, cfg Config, o JoinOptions) (*cluster.CallBack, error) {
	token, err := pki.ParseJoinToken(o.Token)
	if err != nil {
		return nil, err
	}
	peer, gossip := cfg.Cluster.advertised()
	return cluster.AskForCallBack(ctx, cluster.JoinOptions{
		DataDir: cfg.DataDir, Remote: withPort(o.Remote), Token: token, Node: cfg.Node.ID, Address: peer, Gossip: gossip,
	})
}

// AskForPreview asks the member at o.Remote what joining would do to the running VMs, without using up the token.
func AskForPreview(ctx context.Context, cfg Config, o JoinOptions, vms []inventory.VM) (map[string][]string, error) {
	token, err := pki.ParseJoinToken(o.Token)
	if err != nil {
		return nil, err
	}
	peer, gossip := cfg.Cluster.advertised()
	join := cluster.JoinOptions{Remote: withPort(o.Remote), Token: token, Node: cfg.Node.ID, Address: peer, Gossip: gossip}
	return cluster.AskForPreview(ctx, join, guests.Running(vms))
}

// TryKernel returns the kinds of blocks that the kernel lacks, and the tables of firewalls that close ports. It changes nothing.
func TryKernel(ctx context.Context) (lacks []fsm.Kind, firewalls []string, err error) {
	kernel, err := nft.Open(nft.Options{})
	if err != nil {
		return nil, nil, err
	}
	defer func() { _ = kernel.Close() }()
	missing, err := kernel.Missing(ctx)
	if err == nil {
		firewalls, err = kernel.Firewalls(ctx)
	}
	return slices.Sorted(maps.Keys(missing)), firewalls, err
}
