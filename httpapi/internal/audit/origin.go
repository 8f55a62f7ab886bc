package audit

import (
	"bytes"
	"slices"
)

// isByPeople reports whether a line is the record of a login, or of what a person or their program has asked for.
func isByPeople(line []byte) bool {
	head, rest, _ := bytes.Cut(line, []byte(`"action":"`)) // the objects that follow have actors, too
	_, actor, _ := bytes.Cut(head, []byte(`"actor":"`))
	actor, _, _ = bytes.Cut(actor, []byte(`"`))
	switch kind, _, _ := bytes.Cut(actor, []byte(":")); string(kind) {
	case "unix", "user", "oidc", "token", "customer":
		return !isBookkeeping(string(actor), rest)
	}
	return bytes.HasPrefix(rest, []byte(`session.login"`))
}

// isBookkeeping reports whether a record only says where a sync of the actor stands. Its blocks and services have their own records.
func isBookkeeping(actor string, record []byte) bool {
	_, object, _ := bytes.Cut(record, []byte(`"object":"`))
	switch kind, _, _ := bytes.Cut(object, []byte("/")); string(kind) {
	case "sync-lines", "sync-debtors":
		return true
	case "sync":
		before, after, _ := bytes.Cut(object, []byte(`"after":`))
		changed := func(setting string) bool {
			return bytes.Contains(before, []byte(setting)) != bytes.Contains(after, []byte(setting))
		}
		return bytes.Contains(after, []byte(`\"actor\":\"`+actor+`\"`)) &&
			!slices.ContainsFunc([]string{"shares_clients", "trusts_names", "trusts_addresses"}, changed)
	}
	return false
}
