package table

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// payment is what a cell says about the bills of a service.
type payment int

const (
	unknownPayment payment = iota
	paid
	owed
	notBilled // the service has ended, or is not set up yet
)

var (
	stateTitle = regexp.MustCompile(`status|state|статус|состояние`)
	// The titles of columns with yes and no.
	owedTitle = regexp.MustCompile(`^(is)?(suspended|unpaid|overdue)$`)
	paidTitle = regexp.MustCompile(`^(is)?paid$`)
)

// IsStateTitle reports whether a title says that its column has states.
func IsStateTitle(title string) bool { return stateTitle.MatchString(Key(title)) }

// Bool reads yes or no as databases and spreadsheets write them.
func Bool(cell string) (value, ok bool) {
	switch strings.ToLower(cell) {
	case "1", "t", "true", "y", "yes", "ja", "wahr", "да", "истина":
		return true, true
	case "0", "f", "false", "n", "no", "nein", "falsch", "нет", "ложь":
		return false, true
	}
	return false, false
}

func paymentOfState(cell string) payment {
	switch Key(cell) {
	case "active", "paid", "aktiv", "bezahlt", "активен", "активна", "активный", "оплачен", "оплачено":
		return paid
	case "suspended", "unpaid", "overdue", "pastdue", "gesperrt", "unbezahlt", "приостановлен", "приостановлена", "неоплачен", "неоплачено":
		return owed
	case "ended", "terminated", "cancelled", "canceled", "completed", "fraud", "deleted", "pending":
		return notBilled
	}
	return unknownPayment
}

// paymentReader returns the function that reads a column's cells, or nil if the column is not about payments. A column without a fitting
// title must have mostly states, so that a customer who is called "Active" changes nothing.
func (c Columns) paymentReader(column int) func(cell string) payment {
	title := Key(c.Title(column))
	if yesIsPaid := paidTitle.MatchString(title); yesIsPaid || owedTitle.MatchString(title) {
		return func(cell string) payment {
			switch yes, ok := Bool(cell); {
			case !ok:
				return paymentOfState(cell)
			case yes == yesIsPaid:
				return paid
			}
			return owed
		}
	}
	if IsStateTitle(title) || c.Mostly(column, func(cell string) bool { return paymentOfState(cell) != unknownPayment }) {
		return paymentOfState
	}
	return nil
}

// CheckNoPayers returns an error if a table of things to block has a row that says it is paid for, and nothing else in that row says
// otherwise. forDebts is true if the blocks are for debts. If they are not, "active" may describe a VM or an attack, so it counts only in
// a table that also has debtors or a column of services. The columns in skip are not examined.
func (t *Table) CheckNoPayers(forDebts bool, skip ...int) error {
	c := t.Columns()
	readers := make([]func(string) payment, c.Count())
	for i := range readers {
		if !slices.Contains(skip, i) {
			readers[i] = c.paymentReader(i)
		}
	}
	isService := func(title string) bool { return Key(title) == "service" || Key(title) == "serviceid" }
	aboutDebts := forDebts || slices.ContainsFunc(c.Names, isService)
	var first error
	var cells []string
	for _, row := range t.Rows {
		cells = t.Cells(cells, row)
		column, owes := -1, false
		for i, read := range readers[:min(len(readers), len(cells))] {
			if read == nil {
				continue
			}
			says := read(cells[i])
			owes = owes || says == owed
			if says == paid {
				column = i
			}
		}
		aboutDebts = aboutDebts || owes
		if first == nil && column >= 0 && !owes {
			first = fmt.Errorf("line %d has %q in %s", row.Line, short(cells[column]), Columns{Names: c.Names}.Describe([]int{column}))
		}
		if first != nil && aboutDebts {
			return first
		}
	}
	return nil
}
