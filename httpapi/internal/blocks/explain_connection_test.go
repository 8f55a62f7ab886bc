package blocks

import (
	"testing"

	"github.com/palisade/palisade/httpapi/wire"
)

func TestAConnectionNeedsItsReplies(t *testing.T) {
	for _, c := range []struct{ request, reply, replyKind, want string }{
		{"pass", "drop", "drop", "drop"},
		{"limit", "reject", "reject", "reject"},
		{"pass", "limit", "limit", "limit"},
		{"pass", "limit", "gate", "pass"},
		{"redirect", "drop", "redirect", "redirect"}, // the node itself answers
		{"drop", "unknown", "drop", "drop"},
	} {
		reply := wire.NodeExplanation{Verdict: c.reply, Holds: []wire.ExplainedHold{{Kind: c.replyKind, Treats: true}}}
		if got := withReplies(wire.NodeExplanation{Verdict: c.request}, reply); got.Verdict != c.want {
			t.Errorf("%+v: %s", c, got.Verdict)
		}
	}
	if got := withReplies(wire.NodeExplanation{Verdict: "pass"}, byNode(nil)("n1")); got.Verdict != "unknown" {
		t.Errorf("without an answer about the replies: %s", got.Verdict)
	}
}
