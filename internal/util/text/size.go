package text

import (
	"fmt"
	"strconv"
	"strings"
)

// SizeStyle selects the units and the rounding of Size.
type SizeStyle int

// The styles of Size.
const (
	Binary       SizeStyle = iota // for memory and disks: "3.9 TiB", "512 MiB"
	Decimal                       // for traffic, with three significant digits: "1.53 GB"
	DecimalFloor                  // for quotas, which must not look used up before they are: "999.99 GB"
	Exact                         // for configured limits: "64 MiB", "1500 bytes"
)

// Size formats a number of bytes as a number, one space and a unit. A negative number counts as 0.
func Size[N ~int | ~int64 | ~uint64](bytes N, style SizeStyle) string {
	n := uint64(max(bytes, 0))
	if style == Exact {
		if n > 0 && n%(1<<20) == 0 {
			return fmt.Sprintf("%d MiB", n>>20)
		}
		return fmt.Sprintf("%d bytes", n)
	}
	base, names := uint64(1000), []string{"B", "kB", "MB", "GB", "TB", "PB", "EB"}
	if style == Binary {
		base, names = 1024, []string{"B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"}
	}
	unit := uint64(1)
	for n/unit >= 1000 || style == Decimal && float64(n)/float64(unit) >= 999.5 { // which would be rounded to 1000
		unit, names = unit*base, names[1:]
	}
	return style.number(n, unit) + " " + names[0]
}

// number formats n/unit.
func (s SizeStyle) number(n, unit uint64) string {
	value := float64(n) / float64(unit)
	switch {
	case unit == 1:
		return strconv.FormatUint(n, 10)
	case s == Decimal:
		return fmt.Sprintf("%.3g", value)
	case s == DecimalFloor:
		return strings.TrimSuffix(strings.TrimRight(fmt.Sprintf("%d.%02d", n/unit, n%unit/(unit/100)), "0"), ".")
	case value < 10:
		return fmt.Sprintf("%.1f", value)
	}
	return fmt.Sprintf("%.0f", value)
}
