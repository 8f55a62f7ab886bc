package cli

import (
	"context"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/text"
)

// accountNames looks up customers' names by account. It is nil unless the output is a terminal, because programs expect bare ids.
type accountNames func(ids []string) map[string]string

// accountNamesFromAPI returns a lookup that ignores errors: some roles have no names, and the ids are enough.
func (g *Globals) accountNamesFromAPI(ctx context.Context) accountNames {
	return func(ids []string) map[string]string {
		api, err := g.QuietClient()
		if err != nil {
			return nil
		}
		const maxQueryBytes = 2000
		query := url.Values{"ids": {strings.Join(ids, "\n")}}
		if len(query.Encode()) > maxQueryBytes {
			query = nil // all names
		}
		limited, cancel := context.WithTimeout(ctx, LookupTimeout)
		defer cancel()
		var out struct{ Names map[string]string }
		_ = api.Get(limited, "/v1/account-names", query, &out)
		return out.Names
	}
}

// AccountName returns the customer's name if the output is a terminal.
func AccountName(t console.Terminal, id string) string {
	if g, ok := t.(*Globals); ok && g.accountNames != nil && id != "" {
		return g.accountNames([]string{id})[id]
	}
	return ""
}

// addTo appends the customer's name to each cell of a table that holds an account.
func (lookup accountNames) addTo(head []string, rows [][]string) {
	if lookup == nil {
		return
	}
	cells := map[string][]*string{}
	for _, row := range rows {
		for i := range min(len(row), len(head)) {
			if id := accountInCell(head, head[i], row[i]); id != "" {
				cells[id] = append(cells[id], &row[i])
			}
		}
	}
	if len(cells) == 0 {
		return
	}
	const width = 24
	for id, name := range lookup(slices.Collect(maps.Keys(cells))) {
		for _, c := range cells[id] {
			*c = text.Labelled(*c, Ellipsized(name, width))
		}
	}
}

func accountInCell(head []string, column, content string) string {
	content, _, _ = strings.Cut(content, ` "`) // a platform's label
	switch column {
	case "ACCOUNT", "CLIENT":
		return content
	case "OWNER":
		if slices.Contains(head, "ENTRIES") || slices.Contains(head, "HOST") || slices.Contains(head, "LENT") {
			return "" // the owners of lists and app hosts are not accounts
		}
		return content
	case "NAME", "NOTE":
		return ""
	}
	if id, isAccount := strings.CutPrefix(content, "account "); isAccount {
		return id
	}
	return ""
}
