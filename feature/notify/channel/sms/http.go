package sms

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"strings"

	"github.com/palisade/palisade/feature/notify/channel"
)

// http sends an SMS by an HTTP request. {to}, {text} and {id} in the query of the URL and in the body are replaced, and encoded as their
// place demands. The id and the header Idempotency-Key are the same in each attempt, so a gateway that checks one of them sends the SMS
// only once.
func (p *Provider) http(ctx context.Context, m channel.Message) (string, error) {
	u := *p.URL
	u.RawQuery = fill(u.RawQuery, m, url.QueryEscape)
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, u.String(), http.NoBody)
	if p.Body != "" && err == nil {
		kind, encode := "application/x-www-form-urlencoded", url.QueryEscape
		if start := strings.TrimSpace(p.Body); strings.HasPrefix(start, "{") || strings.HasPrefix(start, "[") {
			kind, encode = "application/json", jsonText
		}
		req, err = http.NewRequestWithContext(ctx, http.MethodPost, u.String(), strings.NewReader(fill(p.Body, m, encode)))
		if err == nil {
			req.Header.Set("Content-Type", kind)
		}
	}
	if err != nil {
		return "", channel.WithoutURL(err)
	}
	req.Header.Set("Idempotency-Key", m.ID)
	if p.Bearer != "" {
		req.Header.Set("Authorization", "Bearer "+p.Bearer)
	}
	answer, text, err := channel.Request(p.Net, p.server(u.Scheme == "http"), req, nil)
	expected := strings.Contains(text, p.Expect) || strings.HasPrefix(answer, p.Expect) // "200" can match the status, "OK" only the text
	if err == nil && !expected {
		return "", &channel.RefusedError{Answer: answer, Reaction: channel.Ask}
	}
	return answer, err
}

func fill(template string, m channel.Message, encode func(string) string) string {
	return strings.NewReplacer("{to}", encode(m.To), "{text}", encode(m.Text), "{id}", encode(m.ID)).Replace(template)
}

// jsonText encodes a text for a place between two quotes.
func jsonText(s string) string {
	b, _ := json.Marshal(s) // a text can always be encoded
	return string(b[1 : len(b)-1])
}
