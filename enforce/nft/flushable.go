package nft

import (
	"context"
	"fmt"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
	"github.com/palisade/palisade/enforce/nft/spare"
)

// tableHasOwner is NFT_TABLE_F_OWNER. Only the process that owns such a table can delete it, and a flush skips it.
const tableHasOwner = 2

// Flushable returns the tables of all programs that "nft flush ruleset" would delete. Unlike "nft list tables" of 1.0.6, it reads no
// elements of sets.
func Flushable(ctx context.Context, o Options) (tables []spare.Table, err error) {
	c := connection{}
	if c.opts, err = o.withDefaults("palisade", 1); err != nil {
		return nil, err
	}
	w, err := c.connected()
	if err != nil {
		return nil, err
	}
	defer func() { _ = c.hangUp() }()
	for _, family := range []struct {
		number nfnetlink.Family
		name   string
	}{
		{unix.NFPROTO_IPV4, "ip"}, {unix.NFPROTO_IPV6, "ip6"}, {unix.NFPROTO_INET, "inet"},
		{unix.NFPROTO_ARP, "arp"}, {unix.NFPROTO_BRIDGE, "bridge"}, {unix.NFPROTO_NETDEV, "netdev"},
	} {
		err := w.Dump(ctx, unix.NFT_MSG_GETTABLE, family.number, nil, func(table []byte) {
			name, _ := nfnetlink.FindAttr(table, unix.NFTA_TABLE_NAME)
			flags, _ := nfnetlink.FindAttr(table, unix.NFTA_TABLE_FLAGS)
			if nfnetlink.AttrUint32(flags)&tableHasOwner == 0 {
				tables = append(tables, spare.Table{Family: family.name, Name: nfnetlink.AttrText(name)})
			}
		})
		if err != nil {
			return nil, fmt.Errorf("list the tables of family %s: %w", family.name, c.failed(err))
		}
	}
	return tables, nil
}
