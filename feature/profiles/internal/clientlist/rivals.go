package clientlist

import (
	"fmt"
	"strings"

	"github.com/palisade/palisade/internal/util/text/table"
)

// rival is an unused column that may have a field whose own column was only guessed. The two must agree: with the wrong account or
// address, a customer would get another's mail.
type rival struct {
	field  string
	column int
}

func (h *header) findRivals(keys []string, known map[string]meaning) {
	for _, field := range []string{account, email} {
		used, ok := h.columns[field]
		if !ok || known[keys[used]].rank >= rankOwnName {
			continue
		}
		for i, key := range keys {
			switch {
			case i == used:
			case key == "id": // it has lost only in a table of services, where it numbers the services
			case known[key].field == field, field == account && known[key].rank != rankChosen && table.IsAccountTitle(key):
				h.rivals = append(h.rivals, rival{field, i})
			}
		}
	}
}

// checkRivals returns an error if a rival column contradicts the used one in a row.
func (h *header) checkRivals(cells []string) error {
	for _, r := range h.rivals {
		if r.column >= len(cells) {
			continue
		}
		used := h.columns[r.field]
		other := value(cells[r.column], h.escapesHTML)
		plausible := strings.Contains(other, "@")
		if r.field == account {
			plausible = table.MayBeAccount(h.titles[r.column], other)
		}
		if plausible && !strings.EqualFold(other, value(cells[used], h.escapesHTML)) {
			return fmt.Errorf("the columns %q and %q differ, and could both be the %s; choose one with --column %[3]s=TITLE",
				h.titles[used], h.titles[r.column], r.field)
		}
	}
	return nil
}
