package notify

import (
	"encoding/json"
	"fmt"
	"net/url"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/notify/channel"
	"github.com/palisade/palisade/feature/notify/channel/webhook"
	"github.com/palisade/palisade/fsm"
)

// screener seals the secrets of channels and recipients before the leader appends a command to the log.
type screener struct{ node feature.Node }

func (s *screener) screen(op fsm.Op) (instead fsm.Op, refused *fsm.Error, err error) {
	p, ok := op.(fsm.PutObject)
	if !ok {
		return nil, nil, nil
	}
	var sealed any
	var why string
	switch p.Kind {
	case kindChannel.Name():
		sealed, why, err = s.channel(p)
	case kindRecipient.Name():
		sealed, why, err = s.recipient(p)
	default:
		return nil, nil, nil
	}
	switch {
	case err != nil:
		return nil, nil, err
	case why != "":
		return nil, &fsm.Error{Code: fsm.CodeInvalid, Field: "data", Detail: why}, nil
	}
	// Fields that this build does not know are dropped, because they could be secrets that it would fail to seal.
	data, err := json.Marshal(sealed)
	p.Data = string(data)
	return p, nil, err
}

func (s *screener) channel(p fsm.PutObject) (sealed *sealedChannel, refused string, err error) {
	g, ok := kindSealedChannel.Parse(p.Data)
	if sealed = &g; !ok {
		return nil, "is not a channel", nil
	}
	if sealed.Sealed != nil || sealed.SealedBody != nil || sealed.SealedOAuth != nil || sealed.SealedBearer != nil {
		return sealed, "", nil
	}
	previous, known := kindSealedChannel.Get(s.node.View(), p.ID)
	u, refused, err := feature.SealAddress(s.node.Secrets, sealChannel, p.ID, sealed.URL, previous.url())
	if refused != "" || err != nil {
		return nil, refused, err
	}
	sealed.URL, sealed.Sealed = u.Shown, []byte(u.Sealed)
	sealed.Asked = !known || previous.Asked || previous.URL != sealed.URL
	if refused, err := s.oauthCredentials(p.ID, sealed, &previous); refused != "" || err != nil {
		return nil, refused, err
	}
	if refused, err := s.bearerToken(p.ID, sealed, &previous); refused != "" || err != nil {
		return nil, refused, err
	}
	if sealed.Body == feature.Hidden {
		sealed.Body, sealed.SealedBody = previous.Body, previous.SealedBody
		if previous.Body == "" || server(previous.URL) != server(sealed.URL) {
			return nil, "the body is " + feature.Hidden + ", which stands for the stored body only if the server is the same: give the whole body", nil
		}
	}
	if sealed.Body != "" && sealed.SealedBody == nil {
		sealed.SealedBody, err = s.node.Secrets.Seal(sealBody, p.ID, []byte(sealed.Body))
		sealed.Body = feature.Hidden
	}
	return sealed, "", err
}

// server returns the scheme and the host of a URL.
func server(address string) string {
	u, err := url.Parse(address)
	if err != nil {
		return ""
	}
	return u.Scheme + "://" + u.Host
}

// body returns the body of a channel with its secrets.
func (g *sealedChannel) body(s feature.Secrets, id string) (string, error) {
	if g.SealedBody == nil {
		return g.Body, nil
	}
	whole, err := s.Open(sealBody, id, g.SealedBody)
	if err != nil {
		return "", fmt.Errorf("the sealed body can't be opened (set the channel again): %w", err)
	}
	return string(whole), nil
}

func (s *screener) recipient(p fsm.PutObject) (sealed *sealedRecipient, refused string, err error) {
	r, ok := kindSealedRecipient.Parse(p.Data)
	if sealed = &r; !ok {
		return nil, "is not a recipient", nil
	}
	if !sealed.hasURL() || sealed.Sealed != nil || sealed.SealedSecret != nil {
		return sealed, "", nil
	}
	previous, _ := kindSealedRecipient.Get(s.node.View(), p.ID)
	u, refused, err := feature.SealAddress(s.node.Secrets, sealAddress, p.ID, sealed.Address, previous.url())
	if refused != "" || err != nil {
		return nil, refused, err
	}
	sealed.Address, sealed.Sealed = u.Shown, []byte(u.Sealed)
	if sealed.Channel == channel.Chat {
		return sealed, "", nil
	}
	sealed.SealedSecret = previous.SealedSecret
	if sealed.Secret != "" {
		if why := fault(sealed.Secret); why != "" {
			return nil, "secret: " + why, nil
		}
		sealed.SealedSecret, err = s.node.Secrets.Seal(sealSecret, p.ID, []byte(sealed.Secret))
		sealed.Secret = ""
		return sealed, "", err
	}
	if sealed.SealedSecret == nil {
		return nil, "secret is missing: " + fault(""), nil
	}
	return sealed, "", nil
}

// fault says what is wrong with the secret of a webhook, or "".
func fault(secret string) string {
	if _, err := webhook.Key(secret); err != nil {
		return err.Error()
	}
	return ""
}

// key returns the key that signs the webhooks of a recipient.
func (r *sealedRecipient) key(s feature.Secrets, id string) ([]byte, error) {
	secret, err := s.Open(sealSecret, id, r.SealedSecret)
	if err != nil {
		return nil, fmt.Errorf("the secret of the webhook can't be opened (set it again): %w", err)
	}
	return webhook.Key(string(secret))
}
