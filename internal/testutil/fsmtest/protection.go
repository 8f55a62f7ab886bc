package fsmtest

import (
	"regexp"
	"slices"
	"testing"
)

// Protections returns the forms that protect their customer.
func Protections(t testing.TB) []Form {
	t.Helper()
	return slices.DeleteFunc(Forms(t), func(f Form) bool { return !f.Block.Protects() })
}

var punishing = regexp.MustCompile(
	`(?i)blocked|the block on|cut off|cuts|restrict|suspend|barred|frees|блокир|ограничени|ограничил|ограничим|отключен|sperr|schränk`)

// WantNoPunishment fails the test if a text, in any shipped language, has a word that fits only a restriction.
func WantNoPunishment(t testing.TB, about any, text string) {
	t.Helper()
	if word := punishing.FindString(text); word != "" {
		t.Errorf("%v is a protection, but its text has %q:\n%s", about, word, text)
	}
}
