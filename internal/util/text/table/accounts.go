package table

import (
	"regexp"
	"slices"
	"strings"
)

var accountTitle = regexp.MustCompile(`^((account|client|customer|user|owner)(id|no|nr|number)?|kunde|kunden(id|nr|nummer)|kdnr|` +
	`клиент|аккаунт|(id|ид|код|номер|№)клиента)$`)

// IsAccountTitle reports whether a column with this title may have accounts.
func IsAccountTitle(title string) bool { return accountTitle.MatchString(Key(title)) }

// MayBeAccount reports whether a cell in such a column is an account. Under "client", it can also be a name or an e-mail address.
func MayBeAccount(title, cell string) bool {
	if IsMissing(cell) {
		return false
	}
	if slices.Contains([]string{"client", "customer", "user", "owner", "kunde", "клиент"}, Key(title)) {
		return strings.ContainsAny(cell, "0123456789") && !strings.ContainsAny(cell, " @")
	}
	return true
}

// IsMissing is like IsNull, but also knows what scripts write for a missing value. Use it only for cells that customers can't choose.
func IsMissing(cell string) bool {
	return IsNull(cell) || slices.Contains([]string{"None", "NaN", "nan", "<NA>", "N/A", "n/a", "nil", "<nil>", "undefined"}, cell)
}

var (
	// formattedNumber matches a whole number, which may have separators of thousands and a fraction of zeros: 1.043, 1 043,00, 1044.0.
	formattedNumber = regexp.MustCompile(`^([1-9]\d{0,2}(?:[.,'’\pZ]\d{3})+|\d+)(?:[.,]0+)?$`)
	// roundedNumber matches 1.23457E+11.
	roundedNumber = regexp.MustCompile(`^\d([.,]\d+)?[eE]\+\d+$`)
)

// plainNumber returns the digits of a whole number without leading zeros, or "" if the cell is not such a number.
func plainNumber(cell string) string {
	m := formattedNumber.FindStringSubmatch(cell)
	if m == nil {
		return ""
	}
	digits := strings.Join(strings.FieldsFunc(m[1], func(r rune) bool { return r < '0' || r > '9' }), "")
	return strings.TrimLeft(digits, "0")
}

// IsRespelled reports whether a cell is likely an id that a spreadsheet has formatted as a number. exists reports whether an id is in use.
func IsRespelled(cell string, exists func(id string) bool) bool {
	const longestID = 12 // digits, with leading zeros
	number := plainNumber(cell)
	switch {
	case number == "" && !roundedNumber.MatchString(cell), exists(cell):
		return false
	case strings.Trim(cell, "0123456789") != "":
		return true
	}
	for padded := "0" + cell; len(padded) <= longestID; padded = "0" + padded {
		if exists(padded) {
			return true
		}
	}
	return false
}

// Respelled is a set of cells for which IsRespelled is true. The zero value is empty.
type Respelled struct {
	numbers map[string]bool
	rounded bool // a cell has lost digits, so it may have been any number
}

// Add adds a cell.
func (r *Respelled) Add(cell string) {
	if r.numbers == nil {
		r.numbers = map[string]bool{}
	}
	r.numbers[plainNumber(cell)] = true
	r.rounded = r.rounded || roundedNumber.MatchString(cell)
}

// MayStandFor reports whether one of the cells may have been an id.
func (r *Respelled) MayStandFor(id string) bool {
	number := plainNumber(id)
	return number != "" && (r.rounded || r.numbers[number])
}
