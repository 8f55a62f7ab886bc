package notify

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/feature/notify/channel"
)

// TestAnAcceptedSMSIsNotRepeated: each SMS that a gateway accepts is billed, also if the answer has another text than the admin expected.
func TestAnAcceptedSMSIsNotRepeated(t *testing.T) {
	b, asked := newBed(t), 0
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		asked++
		w.WriteHeader(http.StatusCreated)
		_, _ = io.WriteString(w, `{"status":"accepted"}`)
	}))
	defer server.Close()
	for _, name := range []string{"first", "second"} {
		b.set("gateways/"+name, Gateway{URL: server.URL + "?to={to}&text={text}", Expect: "queued"})
	}
	b.set("recipients/ann", Recipient{Channel: channel.SMS, Address: "+4915112345678"})
	b.set("rules/ann", Rule{Events: []string{"incident"}, Recipients: []string{"ann"}})
	b.leader().run(time.Second)
	b.attack(0, 1)
	b.leader().run(2 * time.Second)
	s, now := b.sender("n1"), time.Now()
	for i := range 3 {
		s.round(t, now.Add(time.Duration(i)*time.Hour))
	}
	b.want("ann failed 1")
	if answer := b.messages()[0].Answer; asked != 1 || !strings.Contains(answer, "may have been sent") ||
		!strings.Contains(answer, "accepted") {
		t.Errorf("the gateway was asked %d times, and the answer is %q", asked, answer)
	}
}
