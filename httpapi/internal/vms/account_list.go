package vms

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sort"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/internal/lookup"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/text"
)

type listAccountsInput struct {
	api.ReadInput
	api.PageInput
	All     bool   `query:"all" doc:"Also those for which nothing is set, if they have a VM, a service or contact data"`
	Search  string `query:"search" maxLength:"255" doc:"Only those whose id, name or label contains this text, in any case. For the role operator, a text with @ also finds e-mail addresses"`
	Blocked string `query:"blocked" enum:"true,false" doc:"true: only those that are cut off or restricted, also through a VM; false: only the others"`
	Sort    string `query:"sort" enum:"id,vms" default:"id" doc:"vms: by the number of VMs"`
	Order   string `query:"order" enum:"asc,desc" default:"asc"`
}

// PageAccount is the body of GET /v1/accounts. Generated clients know its schema by this name.
type PageAccount wire.CountedPage[wire.Account]

// accountRow is an account's place in a list.
type accountRow struct{ id, key string }

// listAccounts lists the accounts for which something is set, or all.
func (s *Resource) listAccounts(ctx context.Context, in *listAccountsInput) (*api.StateOutput[PageAccount], error) {
	kind, direction := "account", 1
	if in.Sort == "vms" {
		kind += "-vms"
	}
	if in.Order == "desc" {
		kind, direction = kind+"-desc", -1
	}
	after, err := api.DecodeCursor(kind, in.Cursor)
	if err != nil {
		return nil, err
	}
	v, h, err := s.KnownView(ctx, in.ReadInput)
	if err != nil {
		return nil, err
	}
	query := *in
	query.PageInput = api.PageInput{}
	rows := s.accountListings.Get(lookup.NewListing(api.CallerOf(ctx), v, in.ReadInput, query), in.Cursor, func() []accountRow {
		all := api.Each(s.accountIDs(ctx, v, in), func(id string) accountRow { return accountRow{id: id, key: in.sortKey(v, id)} })
		slices.SortFunc(all, func(a, b accountRow) int { return direction * strings.Compare(a.key, b.key) })
		return all
	})
	first := sort.Search(len(rows), func(i int) bool { return after == "" || direction*strings.Compare(rows[i].key, after) > 0 })
	p := api.Page[wire.Account]{Kind: kind, Limit: in.Limit}
	for _, r := range rows[first:] {
		a, known := v.Account(r.id)
		if !known {
			a = &fsm.Account{ID: r.id}
		}
		if !p.Add(r.key, func() wire.Account { return s.wireAccount(ctx, v, a) }) {
			break
		}
	}
	return &api.StateOutput[PageAccount]{ReadHeaders: h, Body: PageAccount{Page: p.Wire(), Total: len(rows)}}, nil
}

// sortKey returns a unique text by which an account is sorted. It also serves as the cursor.
func (in *listAccountsInput) sortKey(v *fsm.View, id string) string {
	if in.Sort != "vms" {
		return id
	}
	return fmt.Sprintf("%09d %s", api.WireAccount(v, &fsm.Account{ID: id}, fsm.ScopeViewer).VMs, id)
}

// accountIDs returns the accounts that the request selects.
func (s *Resource) accountIDs(ctx context.Context, v *fsm.View, in *listAccountsInput) (ids []string) {
	for a := range v.Accounts("") {
		ids = append(ids, a.ID)
	}
	if in.All {
		ids = append(slices.AppendSeq(ids, v.Owners("")), ownersOf(nil, s.AllServices())...)
		ids = slices.AppendSeq(ids, maps.Keys(s.index.AccountNames(v)))
		slices.Sort(ids)
	}
	search := strings.ToLower(text.Trim(in.Search))
	named := s.index.AccountsByName(v, search, api.ReadsEmail(ctx))
	return slices.DeleteFunc(slices.Compact(ids), func(id string) bool {
		matches := named[id] || accountMatches(v, id, search)
		return id == "" || !matches || in.Blocked != "" && isRestricted(v, id) != (in.Blocked == "true")
	})
}

func isRestricted(v *fsm.View, account string) bool {
	r, _, _ := v.RestrictionOf(fsm.Target{Account: account}, nil)
	return r.Level != fsm.Unrestricted && !r.OnlyProtects()
}
