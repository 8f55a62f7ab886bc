package billing

import (
	"fmt"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/syncstate"
)

// waitingTokens describes each token that reports for billing, and is refused since a restore. Its sync may be overdue only days later.
func waitingTokens(v *fsm.View) (texts []string) {
	for _, c := range shared.Unconfirmed.All(v) {
		t, known := v.Token(c.Name)
		if known && c.Type == "token" && c.CreatedAt.Equal(t.CreatedAt) && syncstate.ReportsForBilling(v, t) {
			texts = append(texts, fmt.Sprintf("the token %s reports for billing, and is refused since a restore; if you trust it, run as root: %s",
				t.Name, c.ConfirmCommand()))
		}
	}
	return texts
}
