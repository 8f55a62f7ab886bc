package api

import (
	"net/url"
	"slices"
	"unicode/utf8"

	"github.com/palisade/palisade/httpapi/wire"
)

// checkQuery refuses parameters that would be misunderstood. In text that is not UTF-8, two different names could become the same. Empty
// values come from scripts in which a variable is not set, and an empty filter would select everything. mayLack allows empty values.
func checkQuery(raw string, mayLack bool) *wire.Problem {
	if raw == "" {
		return nil
	}
	query, err := url.ParseQuery(raw)
	if err != nil {
		return RefuseField("query", nil, "%s", err)
	}
	target := slices.ContainsFunc(targetParameters(), func(name string) bool { return query.Get(name) != "" })
	for name, values := range query {
		for _, value := range append(values, name) {
			if !utf8.ValidString(value) {
				return RefuseField("query."+name, nil, "is not valid UTF-8; send the query in UTF-8")
			}
		}
		if !mayLack && slices.Contains(values, "") && !mayBeEmpty(name) && (!target || !slices.Contains(targetParameters(), name)) {
			return RefuseField("query."+name, "", "is empty: give a value, or leave the parameter out")
		}
	}
	return nil
}

// targetParameters are the parameters that name a target. A request uses only one of them, but some programs send the others as well,
// empty.
func targetParameters() []string { return []string{"vm", "prefix", "account", "list"} }

// mayBeEmpty reports whether an empty value of this parameter can only mean the same as leaving it out, such as an empty cursor for the
// first page.
func mayBeEmpty(name string) bool {
	return slices.Contains([]string{"cursor", "search", "q", "timeout"}, name)
}
