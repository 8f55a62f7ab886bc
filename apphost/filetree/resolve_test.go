package filetree

import (
	"strings"
	"testing"
)

func TestResolveGivesUpOnLongLinksInDeepFolders(t *testing.T) {
	link, bytesLookedUp := strings.Repeat("/a", 1900)+"/link", 0
	_, err := Resolve(link, func(name string) (string, bool) {
		bytesLookedUp += len(name)
		return strings.Repeat("x/../", 800) + "link", name == link
	})
	if err == nil || bytesLookedUp > 16<<20 {
		t.Errorf("it has looked up %d bytes of paths (%v)", bytesLookedUp, err)
	}
}
