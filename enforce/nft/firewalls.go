package nft

import (
	"context"
	"fmt"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
)

// Firewalls returns the names of other programs' tables that close this node's ports by default: the table of firewalld, and tables with an
// input chain whose policy is drop.
func (k *Kernel) Firewalls(ctx context.Context) (names []string, err error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	w, err := k.connected()
	if err != nil {
		return nil, err
	}
	err = w.Dump(ctx, unix.NFT_MSG_GETCHAIN, unix.NFPROTO_UNSPEC, nil, func(chain []byte) {
		table, _ := nfnetlink.FindAttr(chain, unix.NFTA_CHAIN_TABLE)
		hook, isBase := nfnetlink.FindAttr(chain, unix.NFTA_CHAIN_HOOK)
		number, _ := nfnetlink.FindAttr(hook, unix.NFTA_HOOK_HOOKNUM)
		policy, _ := nfnetlink.FindAttr(chain, unix.NFTA_CHAIN_POLICY)
		name := nfnetlink.AttrText(table)
		closes := name == "firewalld" || nfnetlink.AttrUint32(policy) != ruleset.PolicyAccept
		if isBase && nfnetlink.AttrUint32(number) == unix.NF_INET_LOCAL_IN && closes && !slices.Contains(names, name) {
			names = append(names, name)
		}
	})
	if err != nil {
		return nil, fmt.Errorf("list the chains: %w", k.failed(err))
	}
	return names, nil
}
