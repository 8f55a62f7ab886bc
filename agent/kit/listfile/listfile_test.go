package listfile

import (
	"strings"
	"testing"

	"github.com/palisade/palisade/fsm"
)

// A feed may have 128 MiB. Whatever the parser would have to keep in memory must be refused long before that.
func TestAFeedCannotFillTheMemory(t *testing.T) {
	long := strings.Repeat("x", 900<<10)
	for name, c := range map[string]struct{ begin, repeated, want string }{
		"a line":       {"", "x", "longer than 64 KiB"},
		"a string":     {`["`, "x", "longer than 1 MiB"},
		"an entry":     {`{"prefixes":["`, "x", "longer than 1 MiB"},
		"fields":       {`[{`, `"a":1,`, "too many or too long"},
		"other texts":  {`[`, `"` + long + `",`, "too many or too long"},
		"nested names": {`[`, `{"` + long + `":`, "too many or too long"},
	} {
		feed := strings.NewReader(c.begin + strings.Repeat(c.repeated, 24<<20/len(c.repeated)))
		if err := Read(&fsm.ListParser{}, feed, fsm.MaxListBytes, ""); err == nil || !strings.Contains(err.Error(), c.want) || feed.Len() == 0 {
			t.Errorf("%s: %.200v, with %d bytes unread; want %q", name, err, feed.Len(), c.want)
		}
	}
	valid := "[" + strings.Repeat(`{"note":"`+long+`"},`, 20) + `{"ip":"192.0.2.1"}]`
	if err := Read(&fsm.ListParser{}, strings.NewReader(valid), fsm.MaxListBytes, ""); err != nil {
		t.Errorf("objects that have ended must not count: %v", err)
	}
}
