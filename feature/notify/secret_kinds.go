package notify

import "github.com/palisade/palisade/internal/state/sealed"

// The kinds of sealed secrets.
var (
	sealChannel = sealed.Declare(sealed.Kind{
		Name: "notify gateway", Title: "credentials of notification channels", Advice: "Get new ones, then: palisade notify channels set",
		Find: sealed.In(kindSealedChannel, func(g *sealedChannel) []byte { return g.Sealed }),
	})
	sealBody = sealed.Declare(sealed.Kind{
		Name: "notify body", Title: "request bodies of SMS channels", Advice: "Get a new API key, then: palisade notify channels set",
		Find: sealed.In(kindSealedChannel, func(g *sealedChannel) []byte { return g.SealedBody }),
	})
	sealBearer = sealed.Declare(sealed.Kind{
		Name: "notify bearer", Title: "bearer tokens of SMS channels", Advice: "Get a new token, then: palisade notify channels set",
		Find: sealed.In(kindSealedChannel, func(g *sealedChannel) []byte { return g.SealedBearer }),
	})
	sealOAuth = sealed.Declare(sealed.Kind{
		Name: "notify oauth", Title: "OAuth credentials of mail channels", Advice: "Get new ones, then: palisade notify channels set",
		Find: sealed.In(kindSealedChannel, func(g *sealedChannel) []byte { return g.SealedOAuth }),
	})
	sealAddress = sealed.Declare(sealed.Kind{
		Name: "notify address", Title: "URLs of chats and webhooks", Advice: "Get a new URL, then: palisade notify recipients set",
		Find: sealed.In(kindSealedRecipient, func(r *sealedRecipient) []byte { return r.Sealed }),
	})
	sealSecret = sealed.Declare(sealed.Kind{
		Name: "notify secret", Title: "signing secrets of webhooks", Advice: "Give a new one to the receiver and to palisade notify recipients set",
		Find: sealed.In(kindSealedRecipient, func(r *sealedRecipient) []byte { return r.SealedSecret }),
	})
)
