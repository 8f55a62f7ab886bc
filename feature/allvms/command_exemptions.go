package allvms

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/url"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/text"
)

// printOtherExemptions prints the exemptions that free somebody from an open block, unless they are listed already. They get a table of
// their own, which stays out of the CSV.
func printOtherExemptions(ctx context.Context, t console.Terminal, argument string, listed []fsm.Exception) error {
	var page wire.Page[wire.Exemption]
	err := t.Get(ctx, "/v1/exemptions", exemptionQuery(argument), &page)
	if p, ok := errors.AsType[*wire.Problem](err); ok && (p.Status == http.StatusForbidden || p.Status == http.StatusNotFound) {
		return nil // the caller is billing, or the agent is older
	}
	isListed := map[string]bool{}
	for _, e := range listed {
		isListed[e.ID] = true
	}
	var rows [][]string
	for _, e := range page.Items {
		if len(e.Blocks) == 0 || isListed[e.ID] {
			continue
		}
		until := ""
		if !e.EndsAt.IsZero() {
			until = text.Time(e.EndsAt)
		}
		subject := cmp.Or(e.VMName, e.Subject.String())
		rows = append(rows, []string{e.ID, subject, e.What, text.FirstFew(e.Blocks, 3, ", "), e.Actor, until, e.Note})
	}
	if page.Next != nil {
		defer t.Note("there may be more; see palisade exemption ls\n")
	}
	if len(rows) == 0 {
		return err
	}
	t.Note("\nother exemptions from open blocks; to end one: palisade exemption rm ID\n")
	return t.PrintTable([]string{"ID", "FOR", "FROM", "BLOCKS", "BY", "UNTIL", "NOTE"}, rows)
}

// exemptionQuery selects by an argument with the tag names:"exempt". Its first meaning is enough, because an address finds its VM too.
func exemptionQuery(argument string) url.Values {
	query := url.Values{"limit": {"1000"}}
	first, _, _ := strings.Cut(argument, "\n")
	if kind, name, named := strings.Cut(first, " "); named {
		query.Set(map[string]string{"VM": "vm", "account": "account", "remote": "prefix"}[kind], name)
	} else if argument != "" {
		query.Set("block", argument)
	}
	return query
}
