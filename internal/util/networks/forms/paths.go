package forms

import (
	"fmt"
	"slices"
	"strings"
)

// everyPath is the column that takes the addresses under all paths of a JSON document.
const everyPath = "*"

// paths decides which addresses of a JSON document belong on the list. A path is the names of the fields that lead to an address, joined
// by dots: "data.ipAddress". Addresses under several paths may be opposites, such as a blocklist and an allowlist.
type paths struct {
	column string
	// seen has the paths with addresses, and taken those that the column selects. Paths that differ only in the address family count as one.
	seen, taken []string
	last        string // the last path that was noted, to save time
}

// selects reports whether the column names a path, or a part of it.
func (p *paths) selects(path string) bool {
	return p.column == "" || p.column == everyPath || strings.Contains(strings.ToLower("."+path+"."), strings.ToLower("."+p.column+"."))
}

// note records a path with an address, and whether the address is taken.
func (p *paths) note(path string, taken bool) {
	const limit = 12
	if path == p.last {
		return
	}
	p.last = path
	if strings.HasPrefix(path, "nftables.") { // the elements of one set have several forms
		path = "nftables"
	}
	same := func(other string) bool {
		return strings.EqualFold(familyMark.ReplaceAllString(other, ""), familyMark.ReplaceAllString(path, ""))
	}
	if len(p.seen) < limit && !slices.ContainsFunc(p.seen, same) {
		p.seen = append(p.seen, path)
	}
	if taken && len(p.taken) < limit && !slices.ContainsFunc(p.taken, same) {
		p.taken = append(p.taken, path)
	}
}

// check returns an error unless it is clear which addresses are meant.
func (p *paths) check() error {
	switch {
	case len(p.taken) == 0 && len(p.seen) > 0:
		return &ColumnError{fmt.Sprintf("no address is under %q; the JSON document has addresses under %s", p.column, pathList(p.seen))}
	case len(p.taken) > 1 && p.column != everyPath:
		return &ColumnError{fmt.Sprintf("the JSON document has addresses under %s: choose one with column=%s, or all with column=%s",
			pathList(p.taken), p.taken[0], everyPath)}
	}
	return nil
}

func pathList(paths []string) string {
	texts := make([]string, len(paths))
	for i, path := range paths {
		texts[i] = fmt.Sprintf("%.80q", path)
	}
	return strings.Join(texts, ", ")
}
