package nft

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft/internal/listlayout"
	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
	"github.com/palisade/palisade/enforce/nft/internal/nftset"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
)

// errTampered is returned when the tables of lists are not as Lists left them.
var errTampered = errors.New("another program changed the tables of lists")

// listSpots is how many random elements are read to confirm that the kernel has the content whose hash is in the marker. If 1% of the
// content is missing, the sample shows it with a probability of 98%.
const listSpots = 400

// find reads the tables. at is the moment before the reading.
func (k *Lists) find(ctx context.Context) (in listlayout.Found, at moment, err error) {
	at, err = k.read(ctx, ruleset.OnlyMarker, func(r ruleset.Ruleset) bool {
		in = listlayout.Find(k.families, r)
		return len(in.Problems(k.families)) == 0
	})
	return in, at, err
}

// spots asks the kernel for n random elements of the lists, and reports whether it has all of them.
func (k *Lists) spots(ctx context.Context, l *enforce.Lists, sets map[listlayout.Base]*nftset.Live, n int) (bool, error) {
	var queries []nfnetlink.Query
	for e := range l.Some(n, rand.Uint64()) {
		b, key := listlayout.KeyOf(e)
		s := sets[b]
		if s == nil {
			return false, nil
		}
		for _, f := range k.families {
			queries = append(queries, nfnetlink.Query{Family: f, Set: s.Name, Key: key[:b.Base.KeyLen()]})
		}
		queries = append(queries, k.coarseQueries(e.Prefix)...)
	}
	answers, err := k.wire.Get(ctx, k.opts.Table, queries)
	if err != nil {
		return false, err
	}
	return !slices.ContainsFunc(answers, func(a nfnetlink.Answer) bool { return !a.Found }), nil
}
