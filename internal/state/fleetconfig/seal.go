package fleetconfig

import (
	"context"
	"maps"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/sealed"
)

// AskSeal asks the leader what it would append to the log for an encoded command with secrets. Other nodes may lack the seal key.
const AskSeal fsm.Question[[]byte, Sealed] = "config_seal"

// Sealed is the answer to AskSeal.
type Sealed struct {
	Command       []byte
	Refused       *fsm.Error
	SecretChanged bool // the command's secrets differ from the stored ones
}

// Sealer answers AskSeal.
type Sealer struct {
	View    func() *fsm.View
	Screen  func(fsm.Op) (instead fsm.Op, refused *fsm.Error, err error) // see feature.Parts.Screen
	Secrets sealed.Sealer
}

// Answer handles AskSeal: it encrypts the secrets of an encoded command without committing it. It returns nil if this node can't do that.
func (s Sealer) Answer(_ context.Context, command []byte) *Sealed {
	c, err := fsm.UnmarshalCommand(command)
	if err != nil {
		return nil
	}
	var id string
	switch op := c.Op.(type) {
	case fsm.PutObject:
		id = op.ID
	case fsm.DescribeList:
		id = op.Name
	default:
		return &Sealed{Command: command}
	}
	instead, refused, err := s.Screen(c.Op)
	switch {
	case err != nil:
		return nil
	case refused != nil:
		return &Sealed{Refused: refused}
	case instead != nil:
		c.Op = instead
	}
	var out Sealed
	if out.Command, err = fsm.MarshalCommand(c); err != nil {
		return nil
	}
	view := s.View()
	if _, events := view.Try(c); len(events) > 0 {
		out.SecretChanged = !maps.Equal(s.open(view, id), s.open(view.After(c), id))
	}
	return &out
}

// open decrypts the stored secrets of the object with an id, and returns them by kind. Secrets must be compared as plain text, because a
// key rotation changes their ciphertext. Otherwise an apply would rewrite unchanged secrets, and "palisade keys" would list them as new.
func (s Sealer) open(view *fsm.View, id string) map[string]string {
	secrets := map[string]string{}
	for kind := range sealed.Kinds() {
		kind.Find(view, func(found string, data []byte) {
			if found != id || len(data) == 0 {
				return
			}
			if plain, err := s.Secrets.Open(kind.Name, id, data); err == nil { // an unreadable secret counts as missing, and is replaced
				secrets[kind.Name] = string(plain)
			}
		})
	}
	return secrets
}
