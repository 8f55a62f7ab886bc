package fleet

import (
	"fmt"
	"testing"

	"github.com/palisade/palisade/httpapi/internal/receipts"
)

type setBackError struct{}

func (setBackError) Error() string     { return "connection refused" }
func (setBackError) Diagnosis() string { return "its disk was set back" }

func TestSilentPrefersTheClustersDiagnosis(t *testing.T) {
	if p := silent(&receipts.Reply{Refused: true, Err: fmt.Errorf("ask: %w", setBackError{})}, true); p.Text != "its disk was set back" {
		t.Error(p.Text)
	}
}
