package host

import (
	"fmt"

	"github.com/palisade/palisade/apphost/hostapi"
)

// Size is a number of bytes, written as 512MiB.
type Size = size

// UsageTexts returns core-hours, GiB-hours of memory and what was sent, for a table.
func UsageTexts(u hostapi.Usage) []string {
	return []string{fmt.Sprintf("%.2f", u.CoreHours), fmt.Sprintf("%.2f", u.MemoryHours), size(u.Sent).String()}
}
