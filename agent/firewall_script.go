package agent

import (
	"context"

	"github.com/palisade/palisade/enforce/nft"
	"github.com/palisade/palisade/enforce/nft/spare"
)

// FirewallScript returns a script that does what nft would do with these arguments, except that it leaves Palisade's tables alone.
func FirewallScript(ctx context.Context, nftArgs []string) (string, error) {
	tables, err := nft.Flushable(ctx, nft.Options{})
	if err != nil {
		return "", err
	}
	return spare.Script(nftArgs, tables)
}
