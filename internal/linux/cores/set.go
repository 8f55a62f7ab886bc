package cores

import (
	"fmt"
	"math/big"
	"strconv"
	"strings"
)

// The kernel writes a set of cores as a mask, "00000000,0000000b", or as a list, "0-1,3". In Go it is a sorted slice.

// ParseMask reads a mask.
func ParseMask(s string) ([]int, error) {
	m, ok := new(big.Int).SetString(strings.ReplaceAll(strings.TrimSpace(s), ",", ""), 16)
	if !ok || m.Sign() < 0 {
		return nil, fmt.Errorf("%.80q is not a valid mask of cores", s)
	}
	var out []int
	for i := range m.BitLen() {
		if m.Bit(i) == 1 {
			out = append(out, i)
		}
	}
	return out, nil
}

// Mask writes a mask.
func Mask(set []int) string {
	var m big.Int
	for _, core := range set {
		m.SetBit(&m, core, 1)
	}
	const word = 8 // digits between commas
	out := m.Text(16)
	for i := len(out) - word; i > 0; i -= word {
		out = out[:i] + "," + out[i:]
	}
	return out
}

// maxCore is above every core number that Linux can have.
const maxCore = 1 << 16

// ParseList reads a list. It may be empty.
func ParseList(s string) ([]int, error) {
	var out []int
	for part := range strings.SplitSeq(strings.TrimSpace(s), ",") {
		if part == "" {
			continue
		}
		first, last, isRange := strings.Cut(part, "-")
		if !isRange {
			last = first
		}
		from, err := strconv.Atoi(first)
		to, bad := strconv.Atoi(last)
		if err != nil || bad != nil || from > to || to >= maxCore {
			return nil, fmt.Errorf("%.80q is not a valid list of cores", s)
		}
		for core := from; core <= to; core++ {
			out = append(out, core)
		}
	}
	return out, nil
}

// List writes a list.
func List(set []int) string {
	var out []string
	for i := 0; i < len(set); {
		end := i
		for end+1 < len(set) && set[end+1] == set[end]+1 {
			end++
		}
		part := strconv.Itoa(set[i])
		if end > i {
			part += "-" + strconv.Itoa(set[end])
		}
		out, i = append(out, part), end+1
	}
	return strings.Join(out, ",")
}
