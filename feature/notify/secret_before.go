package notify

import (
	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/notify/gateway"
	"github.com/palisade/palisade/fsm"
)

// sealsMoreFormat is the command format of the first release that seals the bodies of gateways, and tokens in the paths of URLs.
const sealsMoreFormat = 6

// asBefore changes a sealed gateway or recipient into the form of the release before sealsMoreFormat, to which the nodes can still go back.
// That form leaves more secrets unencrypted. So asBefore refuses secrets that the state does not have in plain text already.
func (s *screener) asBefore(id string, sealed any) (refused *fsm.Error, err error) {
	view, exposes := s.node.View(), false
	switch now := sealed.(type) {
	case *sealedGateway:
		stored, _ := kindSealedGateway.Get(view, id)
		u, err := s.urlAsBefore(sealGateway, id, now.url())
		if err != nil {
			return nil, err
		}
		body, err := now.body(s.node.Secrets, id)
		if err != nil {
			return nil, err
		}
		exposes = u.Shown != now.URL && u.Shown != stored.URL || body != "" && body != stored.Body
		now.URL, now.Sealed, now.Body, now.SealedBody = u.Shown, []byte(u.Sealed), body, nil
	case *sealedRecipient:
		if now.Channel != gateway.Webhook { // that release ignores chats
			return nil, nil
		}
		stored, _ := kindSealedRecipient.Get(view, id)
		u, err := s.urlAsBefore(sealAddress, id, now.url())
		if err != nil {
			return nil, err
		}
		exposes = u.Shown != now.Address && u.Shown != stored.Address
		now.Address, now.Sealed = u.Shown, []byte(u.Sealed)
	}
	if exposes {
		return &fsm.Error{Code: fsm.CodeUpgrade, Detail: "the earlier version can't read a sealed body, or a URL with a sealed token in its " +
			`path: run "palisade upgrade finish" first, after which no node can go back; nothing was written`}, nil
	}
	return nil, nil
}

// urlAsBefore seals only the password and the query of a URL.
func (s *screener) urlAsBefore(purpose, id string, sealed feature.SecretURL) (feature.SecretURL, error) {
	whole, err := feature.OpenAddress(s.node.Secrets, purpose, id, sealed)
	if err != nil {
		return sealed, err
	}
	u, _, err := feature.SealURL(s.node.Secrets, purpose, id, whole, sealed) // a URL that was sealed once is not refused
	return u, err
}
