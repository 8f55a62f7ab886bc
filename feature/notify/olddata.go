package notify

import "github.com/palisade/palisade/agent/kit/feature"

// plain reports whether the channel may be called without encryption over foreign networks. Channels that were stored before Plain existed
// lack Asked, and may be called like that until their URL changes.
func (g *sealedChannel) plain() bool { return g.Plain || !g.Asked }

// maskChannel returns a channel as it may be shown. Before format 6, the body and tokens in the path of the URL were stored unencrypted.
func maskChannel(g Gateway) Gateway {
	g.URL = feature.ShowAddress(g.URL)
	if g.Body != "" {
		g.Body = feature.Hidden
	}
	return g
}

// maskRecipient returns a recipient as it may be shown. Before format 6, tokens in the path of its URL were stored unencrypted.
func maskRecipient(r Recipient) Recipient {
	if r.hasURL() {
		r.Address = feature.ShowAddress(r.Address)
	}
	return r
}
