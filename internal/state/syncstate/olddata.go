package syncstate

import (
	"slices"
	"strings"

	"github.com/palisade/palisade/fsm"
)

// plainKeyPrefix begins the keys that a node makes for a request without one.
const plainKeyPrefix = "auto-"

// isOldSync reports whether a stored result is that of a sync of release 0.3. Those syncs had plain keys and wrote no Lines, and they
// lifted all blocks of their caller that were not on their list. Apart from bulk requests, whose keys end with the number of a chunk, only
// they sent a batch that does nothing but add blocks.
func isOldSync(key string, result *fsm.Result) bool {
	if strings.HasPrefix(key, keyPrefix) || !strings.HasPrefix(key, plainKeyPrefix) || strings.Contains(key, "#") {
		return false
	}
	isOther := func(item fsm.Result) bool { return item.Block == nil && item.Err == nil }
	return len(result.Items) > 0 && !slices.ContainsFunc(result.Items, isOther)
}
