package notify

import (
	"net/http"
	"strings"
	"testing"

	"github.com/palisade/palisade/feature/notify/channel"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

// Secrets that an earlier version stored unencrypted are not shown. They are sealed when the object is written back as the API shows it.
func TestOldSecretsAreNotShown(t *testing.T) {
	b := newBed(t)
	const body = "password=canary&to={to}&text={text}"
	b.Apply(fsmtest.PutObject(kindChannel.Name(), "sms", Gateway{URL: "https://sms.example.com/canary0123456789/send", Body: body}, 0))
	b.Apply(fsmtest.PutObject(kindChannel.Name(), "smpp", Gateway{URL: "smpp://smsc.example.com"}, 0))
	chat := Recipient{Channel: channel.Webhook, Address: "https://chat.example.com/hooks/canary0123456789"}
	b.Apply(fsmtest.PutObject(kindRecipient.Name(), "chat", chat, 0))
	_, text := b.call(http.MethodGet, "/v1/notify", nil)
	if strings.Contains(text, "canary") || !strings.Contains(text, "https://chat.example.com/hooks/xxxxx") {
		t.Error(text)
	}
	b.set("gateways/sms", Gateway{URL: "https://sms.example.com/xxxxx/send", Body: "xxxxx"})
	b.set("gateways/smpp", Gateway{URL: "smpp://smsc.example.com", From: "Palisade"})
	b.set("recipients/chat", Recipient{Channel: channel.Webhook, Address: "https://chat.example.com/hooks/xxxxx", Secret: testSecret})
	for _, kind := range []string{kindChannel.Name(), kindRecipient.Name()} {
		for o := range b.View().Objects(kind) {
			if strings.Contains(o.Data, "canary") {
				t.Errorf("%s is still in clear: %s", o.ID, o.Data)
			}
		}
	}
	g, _ := fsmtest.GetObject[sealedChannel](b.View(), kindChannel.Name(), "sms")
	u, err := parse(b.node.Secrets, "sms", &g)
	whole, _ := g.body(b.node.Secrets, "sms")
	if err != nil || u.String() != "https://sms.example.com/canary0123456789/send" || whole != body {
		t.Errorf("the gateway is %s, %q, %v", u, whole, err)
	}

	// A gateway that was stored before the field "plain" existed may still be called without encryption. A new gateway needs the field for
	// that.
	b.set("gateways/new", Gateway{URL: "smpp://smsc.example.com"})
	b.set("gateways/plain", Gateway{URL: "smpp://smsc.example.com", Plain: true})
	for id, want := range map[string]bool{"smpp": true, "new": false, "plain": true} {
		if g, _ := fsmtest.GetObject[sealedChannel](b.View(), kindChannel.Name(), id); g.plain() != want {
			t.Errorf("%s may be called over foreign networks without encryption: %v", id, g.plain())
		}
	}
	tls := Gateway{URL: "smpps://smsc.example.com", Plain: true}
	if status, text := b.call(http.MethodPut, "/v1/notify/gateways/tls", tls); status != http.StatusUnprocessableEntity {
		t.Errorf("a gateway with both TLS and plain is answered %d %s", status, text)
	}
}
