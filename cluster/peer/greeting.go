package peer

import (
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/palisade/palisade/cluster/identity"
	"github.com/palisade/palisade/internal/pki"
)

// Greeting has the epoch and the incarnation that a node sends with each contact.
type Greeting struct {
	Epoch uint64
	identity.Incarnation
}

func (s Greeting) header() string {
	return fmt.Sprintf("%d %d %016x", s.Epoch, s.Generation, s.Instance)
}

func (s Greeting) bytes() []byte {
	b := binary.BigEndian.AppendUint64(make([]byte, 0, greetingBytes), s.Epoch)
	b = binary.BigEndian.AppendUint64(b, s.Generation)
	return binary.BigEndian.AppendUint64(b, s.Instance)
}

// greetingBytes is the length of the greeting that precedes raft's messages.
const greetingBytes = 24

func readGreeting(b []byte) Greeting {
	return Greeting{
		Epoch:       binary.BigEndian.Uint64(b),
		Incarnation: identity.Incarnation{Generation: binary.BigEndian.Uint64(b[8:]), Instance: binary.BigEndian.Uint64(b[16:])},
	}
}

func parseGreeting(text string) (s Greeting, err error) {
	parts := strings.Fields(text)
	if len(parts) != 3 {
		return s, errors.New("bad " + selfHeader)
	}
	for i, into := range []*uint64{&s.Epoch, &s.Generation, &s.Instance} {
		base := 10
		if i == 2 {
			base = 16
		}
		if *into, err = strconv.ParseUint(parts[i], base, 64); err != nil {
			return Greeting{}, errors.New("bad " + selfHeader)
		}
	}
	return s, nil
}

func proofText(p *pki.EpochProof) string {
	return p.Node + " " + base64.StdEncoding.EncodeToString(p.Signature)
}

func parseProof(epoch uint64, text string) *pki.EpochProof {
	node, b64, ok := strings.Cut(text, " ")
	signature, err := base64.StdEncoding.DecodeString(b64)
	if !ok || err != nil {
		return nil
	}
	return &pki.EpochProof{Epoch: epoch, Node: node, Signature: signature}
}

// refusal is the reason why a contact is refused.
type refusal struct{ word, text string }

func (r *refusal) Error() string { return r.text }
