package nft

import (
	"context"
	"fmt"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
)

// Dormancy tells whether the tables are dormant, or about to be; see SetDormant. A dormant table keeps its rules and elements, but no
// packet reaches it.
type Dormancy interface{ Dormant() bool }

func (o *Options) dormant() bool { return o.Dormancy != nil && o.Dormancy.Dormant() }

// SetDormant makes the tables named o.Table, and those whose names begin with o.Table + "_", dormant or active again, in one transaction.
// It skips tables for which spared returns true. It needs no driver, but running drivers undo the change unless they have Options.Dormancy.
func SetDormant(ctx context.Context, o Options, dormant bool, spared func(table string) bool) (err error) {
	c := connection{}
	if c.opts, err = o.withDefaults("palisade", 1); err != nil {
		return err
	}
	w, err := c.connected()
	if err != nil {
		return err
	}
	defer func() { _ = c.hangUp() }()
	b := &ruleset.Writer{Dormant: func() bool { return dormant }}
	for _, f := range []nfnetlink.Family{ruleset.Bridge, ruleset.ARP, ruleset.Inet, ruleset.Netdev} {
		err := w.Dump(ctx, unix.NFT_MSG_GETTABLE, f, nil, func(table []byte) {
			name, _ := nfnetlink.FindAttr(table, unix.NFTA_TABLE_NAME)
			flags, _ := nfnetlink.FindAttr(table, unix.NFTA_TABLE_FLAGS)
			b.Table = nfnetlink.AttrText(name)
			ours := b.Table == c.opts.Table || strings.HasPrefix(b.Table, c.opts.Table+"_")
			is := nfnetlink.AttrUint32(flags)&unix.NFT_TABLE_F_DORMANT != 0
			if ours && !spared(b.Table) && is != dormant {
				b.AddTable(f)
			}
		})
		if err != nil {
			return fmt.Errorf("list the tables of family %s: %w", f, c.failed(err))
		}
	}
	if err := c.commit(ctx, &b.Batch); err != nil {
		return fmt.Errorf("change the tables: %w", c.failed(err))
	}
	return nil
}
