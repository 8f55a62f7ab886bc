// Package lockout lets a command say which clients of the API a rotation would lock out, before it begins.
package lockout

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"slices"
	"time"

	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/text"
)

// Flags are part of each command that can lock out clients.
type Flags struct {
	DryRun bool `help:"Change nothing, and say which clients would be locked out."`
	Yes    bool `help:"Don't ask on a terminal before clients are locked out."`
}

// Terminal is a console.Terminal that can ask its user.
type Terminal interface {
	// Confirm returns an error if a person is there and declines.
	Confirm(ctx context.Context, question string) error
}

// Proceed prints a warning's lines, and reports whether the command should go on. Scripts are warned but not stopped: the fleet can't see
// whether a client has been updated, and a rotation after a theft must not fail. lookup is the error that came with the warning.
func (f Flags) Proceed(ctx context.Context, t console.Terminal, warning []string, lookup error) (bool, error) {
	if lookup != nil {
		if f.DryRun {
			return false, lookup
		}
		warning = append(warning, "can't tell which clients would be locked out: "+lookup.Error())
	}
	prefix := "palisade: warning: "
	for _, line := range warning {
		t.Note("%s%s\n", prefix, text.OneLine(line, ' '))
		prefix = "  "
	}
	if f.DryRun {
		if len(warning) == 0 {
			t.Note("no known client would be locked out\n")
		}
		t.Note("dry run: nothing was changed\n")
		return false, nil
	}
	if user, ok := t.(Terminal); ok && len(warning) > 0 && !f.Yes {
		err := user.Confirm(ctx, "Continue?")
		return err == nil, err
	}
	return true, nil
}

// ByNewCA returns the warning before a rotation of the CA, nil before the first one. A CA file outlasts one rotation, but not two. TLS does
// not tell a server which CAs a client trusts, and a new client may have got an old file, so it names every token that has been used.
func ByNewCA(ctx context.Context, t console.Terminal) ([]string, error) {
	var fleet wire.Fleet
	if err := t.Get(ctx, "/v1/ca", nil, &fleet); err != nil || len(fleet.Authorities) == 0 {
		return nil, err
	}
	last := fleet.Authorities[len(fleet.Authorities)-1].RotatedAt
	if last.IsZero() {
		return nil, nil
	}
	tokens, err := allTokens(ctx, t)
	lines := []string{"this locks out every client whose CA file is from before the last rotation, at " + text.Time(last) +
		". First give them the output of palisade keys ca show --pem:"}
	for _, token := range slices.DeleteFunc(tokens, unused) {
		lines = append(lines, fmt.Sprintf("token %s, used from %s at %s", token.Name, token.LastFrom, text.Time(token.LastUsed)))
	}
	lines = append(lines, "reverse proxies and browsers that trust the fleet's CA")
	return append(lines, absentHosts(ctx, t, last)...), err
}

// absentHosts names the app hosts that have not called since a rotation. The others have learned the new CA by themselves.
func absentHosts(ctx context.Context, t console.Terminal, rotation time.Time) (lines []string) {
	var hosts wire.Page[struct {
		ID, Name, State string
		Heard           time.Time
	}]
	if t.Get(ctx, "/v1/hosts", nil, &hosts) != nil { // the feature may be off
		return []string{"app hosts that have been off since then would have to join again"}
	}
	for _, h := range hosts.Items {
		if h.State != "invited" && h.Heard.Before(rotation) {
			lines = append(lines, "app host "+cmp.Or(h.Name, h.ID)+" is not known to have called since then, and would have to join again")
		}
	}
	return lines
}

// ByEndOfSecrets returns the warning before the old secrets of a token end, and also its current one if all is true.
func ByEndOfSecrets(ctx context.Context, t console.Terminal, name string, all bool) ([]string, error) {
	tokens, err := allTokens(ctx, t)
	i := slices.IndexFunc(tokens, func(token wire.Token) bool { return token.Name == name })
	if i < 0 {
		return nil, cmp.Or(err, fmt.Errorf("there is no token %q", name))
	}
	token := tokens[i]
	if unused(token) {
		return nil, nil
	}
	valid := slices.DeleteFunc(token.OldSecrets, func(s wire.OldSecret) bool { return s.Expired })
	const silent = ", which has not called since the rotation"
	var clients []string
	for _, s := range valid {
		if !s.LastUsed.IsZero() {
			clients = append(clients, s.LastFrom+", which still used an old secret at "+text.Time(s.LastUsed))
		} else if s.LastFrom != "" && s.LastFrom != token.LastFrom {
			clients = append(clients, s.LastFrom+silent)
		}
	}
	if all {
		clients = append(clients, token.LastFrom+", which used the token at "+text.Time(token.LastUsed))
	} else if len(valid) > 0 && token.LastUsed.Before(token.RotatedAt) {
		clients = append(clients, token.LastFrom+silent)
	}
	if len(clients) == 0 {
		return nil, nil
	}
	return append([]string{"this locks out these clients of " + name + " until they have its new secret:"}, clients...), nil
}

func unused(token wire.Token) bool { return token.Expired || token.LastUsed.IsZero() }

func allTokens(ctx context.Context, t console.Terminal) (all []wire.Token, _ error) {
	query := url.Values{}
	for {
		var page wire.Page[wire.Token]
		if err := t.Get(ctx, "/v1/tokens", query, &page); err != nil {
			return nil, err
		}
		all = append(all, page.Items...)
		if page.Next == nil {
			return all, nil
		}
		query.Set("cursor", *page.Next)
	}
}
