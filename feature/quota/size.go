package quota

import (
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"

	"github.com/palisade/palisade/internal/util/text"
)

// size is an amount of traffic in bytes.
type size uint64

var sizeForm = regexp.MustCompile(`^(?i)([0-9]{1,9}(?:\.[0-9]{1,6})?) ?([kmgtp])(i?)(?-i:B)$`)

// UnmarshalText reads "500GB", "1.5TB" or "1TiB". A size without a unit is refused, and so is "Gb", which may mean bits.
func (s *size) UnmarshalText(text []byte) error {
	m := sizeForm.FindStringSubmatch(string(text))
	if m == nil {
		return fmt.Errorf(`%q is not an amount of traffic: want for example "500GB", "1.5TB" or "1TiB"`, text)
	}
	number, _ := strconv.ParseFloat(m[1], 64) // the form is that of a number
	base := map[bool]float64{true: 1000, false: 1024}[m[3] == ""]
	bytes := math.Round(number * math.Pow(base, float64(1+strings.Index("kmgtp", strings.ToLower(m[2])))))
	if bytes < 1 || bytes > 1e17 {
		return fmt.Errorf("%q is not between a byte and 100PB", text)
	}
	*s = size(bytes)
	return nil
}

// String writes the size in decimal units. It never rounds up, so a quota does not look used up before it is.
func (s size) String() string { return text.Size(s, text.DecimalFloor) }
