package domain

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

func TestARateLimitIsReportedAtOnce(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Replay-Nonce", "nonce")
		if r.Method != http.MethodPost {
			fmt.Fprintf(w, `{"newNonce":"http://%[1]s/nonce","newAccount":"http://%[1]s/account","newOrder":"http://%[1]s/order"}`, r.Host)
			return
		}
		w.Header().Set("Retry-After", "86400")
		w.WriteHeader(http.StatusTooManyRequests)
		fmt.Fprint(w, `{"type":"urn:ietf:params:acme:error:rateLimited","detail":"too many certificates"}`)
	}))
	defer server.Close()
	key, err := NewKey()
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	_, err = (&Authority{Directory: server.URL, Key: key, HTTP: server.Client()}).Obtain(ctx, "shop.example.org", nil)
	if ctx.Err() != nil || RetryAfter(err) != 24*time.Hour || !strings.Contains(err.Error(), "too many certificates") {
		t.Errorf("the error is %v, and the next try is after %v", err, RetryAfter(err))
	}
}
