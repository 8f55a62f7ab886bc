package notify

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/notify/channel"
)

func TestAnSMSRequestHasItsBearerToken(t *testing.T) {
	provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer canary" {
			w.WriteHeader(http.StatusUnauthorized)
		}
		fmt.Fprint(w, "ok, canary")
	}))
	defer provider.Close()
	b, address := newBed(t), provider.URL+"/?text={text}"
	b.set("recipients/ann", Recipient{Channel: channel.SMS, Address: "+15555550100"})
	for _, token := range []string{"canary", feature.Hidden} {
		b.set("gateways/sms", Gateway{URL: address, Bearer: token})
		b.sender("n1").wantTest(t, "ok")
	}
	if _, shown := b.call(http.MethodGet, "/v1/notify", nil); strings.Contains(shown+fmt.Sprint(b.Proposals()), "canary") {
		t.Errorf("the API or the log has the token: %s", shown)
	}
	refused := func(path string, body any, want string) {
		t.Helper()
		if _, text := b.call(http.MethodPut, "/v1/notify/"+path, body); !strings.Contains(text, want) || strings.Contains(text, "canary") {
			t.Errorf("%s, want %q", text, want)
		}
	}
	for want, g := range map[string]Gateway{
		"same server":    {URL: newReceiver(t).URL + "/?text={text}", Bearer: feature.Hidden},
		"only the token": {URL: address, Bearer: "Bearer canary"},
		"body.bearer":    {URL: address, Bearer: strings.Repeat("canary", 1000)},
		"only for https": {URL: "gammu://n1", Bearer: "canary"},
		"no user":        {URL: strings.Replace(address, "//", "//a:b@", 1), Bearer: "canary"},
	} {
		refused("gateways/sms", g, want)
	}
}
