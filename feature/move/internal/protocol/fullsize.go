package protocol

import (
	"github.com/palisade/palisade/feature/move/internal/ether"
	"github.com/palisade/palisade/fsm"
)

// AskFullSize asks a home node to send a test frame of the largest size into a link. Release 0.11 does not know the question.
const AskFullSize fsm.Question[FullSizeQuestion, FullSizeAnswer] = "link_full_size"

// FullSizeQuestion names the link, and the token of the frame.
type FullSizeQuestion struct {
	Link  uint32      `json:"link"`
	Token ether.Token `json:"token"`
}

// FullSizeAnswer is the answer to AskFullSize.
type FullSizeAnswer struct {
	Size int    `json:"size"` // of the frame's payload, in bytes
	Why  string `json:"why"`  // why it was not sent
}
