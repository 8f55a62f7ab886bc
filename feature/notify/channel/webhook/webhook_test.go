package webhook

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/feature/notify/channel"
	"github.com/palisade/palisade/feature/notify/channel/channeltest"
)

// The values are the reference test vector of Standard Webhooks.
func TestSignature(t *testing.T) {
	key, err := Key("whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw")
	if err != nil {
		t.Fatal(err)
	}
	const want = "g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE="
	if got := Signature(key, "msg_p5jXN8AQM9LWM0D4loKWxJek", "1614265330", []byte(`{"test": 2432232314}`)); got != want {
		t.Errorf("%s, want %s", got, want)
	}
	for _, bad := range []string{"", "whsec_", "whsec_c2hvcnQ=", "MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw", "whsec_!"} {
		if _, err := Key(bad); err == nil || !strings.Contains(err.Error(), "openssl rand") {
			t.Errorf("%q: %v", bad, err)
		}
	}
}

func TestAWebhookIsSignedWithItsTime(t *testing.T) {
	key := make([]byte, 32)
	s := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		at := r.Header.Get("Webhook-Timestamp")
		var seconds int64
		if _, err := fmt.Sscan(at, &seconds); err != nil || time.Since(time.Unix(seconds, 0)) > time.Minute {
			t.Errorf("the time is %q: %v", at, err)
		}
		if got := r.Header.Get("Webhook-Signature"); got != "v1,"+Signature(key, "m1", at, body) || string(body) != "{}" ||
			r.Header.Get("Webhook-Id") != "m1" {
			t.Errorf("%s %v", body, r.Header)
		}
	}))
	defer s.Close()
	to := Program{URL: channeltest.URL(t, s.URL), Key: key, Net: channeltest.Loopback()}
	answer, err := to.Send(t.Context(), channel.Message{ID: "m1", Document: []byte("{}")})
	if err != nil || answer != "200 OK" {
		t.Errorf("%q, %v", answer, err)
	}
}
