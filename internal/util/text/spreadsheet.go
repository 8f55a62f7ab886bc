package text

import "regexp"

// formulaStart matches the beginning of a formula. A spreadsheet that expects semicolons or tabs starts a new cell after each of them,
// even inside a quoted field. Some spreadsheets also start a formula at the full-width forms of -, =, + and @.
var formulaStart = regexp.MustCompile(`(^|[;\t\r\n])([\pZ"]*[-=+@－＝＋＠])`)

// SpreadsheetCell puts an apostrophe before anything in a CSV cell that a spreadsheet would run as a formula.
func SpreadsheetCell(s string) string { return formulaStart.ReplaceAllString(s, "$1'$2") }
