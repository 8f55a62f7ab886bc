package notify

import (
	"encoding/json"
	"errors"
	"net/url"
	"strings"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/notify/channel"
)

// secretTexts are the secrets of a channel or webhook. They are removed from the answers of servers, because people read these and the
// state stores them.
type secretTexts []string

// secretsOf returns the secrets in the URL and the body of a request.
func secretsOf(u *url.URL, body string) (out secretTexts) {
	password, _ := u.User.Password()
	all := []string{password}
	hidden, err := url.Parse(feature.ShowAddress(u.String()))
	if err == nil {
		parts := strings.Split(hidden.EscapedPath(), "/")
		for i, part := range strings.Split(u.EscapedPath(), "/") {
			if i < len(parts) && parts[i] != part {
				all = append(all, part)
			}
		}
	}
	for _, form := range []string{u.RawQuery, body} {
		values, _ := url.ParseQuery(form) // after an error, it has what could be read
		for _, v := range values {
			all = append(all, v...)
		}
	}
	var document any
	if json.Unmarshal([]byte(body), &document) == nil {
		all = append(all, textsIn(document)...)
	}
	const least = 4 // shorter ones occur in ordinary words
	for _, s := range all {
		if len(s) >= least && !strings.Contains(s, "{") {
			out = append(out, s, url.QueryEscape(s))
		}
	}
	return out
}

// textsIn returns the texts in a JSON document.
func textsIn(v any) (out []string) {
	switch v := v.(type) {
	case string:
		out = append(out, v)
	case []any:
		for _, e := range v {
			out = append(out, textsIn(e)...)
		}
	case map[string]any:
		for _, e := range v {
			out = append(out, textsIn(e)...)
		}
	}
	return out
}

func (s secretTexts) hide(text string) string {
	for _, secret := range s {
		text = strings.ReplaceAll(text, secret, feature.Hidden)
		begin, short := strings.CutSuffix(text, "…") // a long answer may end within a secret
		for n := len(secret) - 1; short && n > 0; n-- {
			if rest, ends := strings.CutSuffix(begin, secret[:n]); ends {
				text = rest + feature.Hidden + "…"
				break
			}
		}
	}
	return text
}

// hideIn returns an error without the secrets. It keeps the type of the error, by which callers decide when to try again.
func (s secretTexts) hideIn(err error) error {
	refusal, later := (*channel.RefusedError)(nil), (*channel.LaterError)(nil)
	held := (*heldError)(nil)
	switch {
	case err == nil:
		return nil
	case errors.As(err, &held):
		hidden := *held
		hidden.reason = s.hide(held.reason)
		return &hidden
	case errors.As(err, &refusal):
		return &channel.RefusedError{Answer: s.hide(refusal.Answer), Reaction: refusal.Reaction}
	case errors.As(err, &later):
		return &channel.LaterError{Answer: s.hide(later.Answer), After: later.After, Cause: later.Cause}
	}
	return errors.New(s.hide(err.Error()))
}
