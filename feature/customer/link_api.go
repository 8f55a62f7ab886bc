package customer

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/internal/customers"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/language"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

const (
	sitePath = "/v1/customer-site"
	// signTimeout includes the write of the fleet's first key.
	signTimeout = 7 * time.Second
)

func linkRoutes(now func() time.Time) []api.Route {
	return []api.Route{
		api.Get(sitePath, "customer-site", "Show the settings of the customer page; url is empty if there is none", api.ScopeInfrastructure,
			func(_ context.Context, f api.Fleet, _ *struct{}) (*feature.Output[customers.Site], error) {
				site, _ := customers.KindSite.Get(f.View(), customers.Fleet)
				return &feature.Output[customers.Site]{Body: site}, nil
			}),
		api.Handle(api.Operation{
			Method: http.MethodPut, Path: sitePath, ID: "put-customer-site", Summary: "Set where and under which name customers see their pages",
			Scope: fsm.ScopeAdmin, Codes: []wire.Code{wire.CodeUpgrade},
		}, putSite),
		api.Handle(api.Operation{
			Method: http.MethodPost, Path: "/v1/accounts/{id}/links", ID: "create-customer-link", Scope: fsm.ScopeSupport, Billing: true,
			Summary: "Make a signed URL of the page of an account", Codes: []wire.Code{wire.CodeConflict},
		}, func(ctx context.Context, f api.Fleet, in *accountInput) (*feature.Output[customers.Link], error) {
			link, err := linkFor(ctx, f, in.ID)
			if err == nil {
				err = f.CountCustomer(ctx, fsm.Target{Account: in.ID}) // the page has a button that can lift blocks
			}
			if err == nil {
				err = f.Record(ctx, "")
			}
			return &feature.Output[customers.Link]{Body: link}, err
		}),
		api.Handle(api.Operation{
			Method: http.MethodDelete, Path: "/v1/accounts/{id}/links", ID: "revoke-customer-links", Scope: fsm.ScopeOperator,
			Summary: "Revoke all signed URLs that were made for an account so far", Status: http.StatusNoContent, Codes: []wire.Code{wire.CodeUpgrade},
		}, func(ctx context.Context, f api.Fleet, in *revokeInput) (*struct{}, error) {
			revoked := shared.Revocation{Account: in.ID, Until: now().UTC().Add(time.Second)} // the leader's clock may be a little ahead
			_, err := f.Propose(ctx, in.WriteInput, shared.Revocations.Put(customers.AccountID(in.ID), revoked, nil), nil)
			return nil, err
		}),
	}
}

type accountInput struct {
	ID string `path:"id" maxLength:"255" doc:"The account"`
}

type revokeInput struct {
	api.WriteInput
	ID string `path:"id" maxLength:"255" doc:"The account"`
}

type siteInput struct {
	api.WriteInput
	Body customers.Site
}

func putSite(ctx context.Context, f api.Fleet, in *siteInput) (*feature.Output[customers.Site], error) {
	site := in.Body
	site.URL = strings.TrimSuffix(site.URL, "/")
	if u, err := url.Parse(site.URL); err != nil || u.Host == "" || site.URL != "https://"+u.Host {
		return nil, api.RefuseField("body.url", site.URL, "want https and a host without a path, such as https://status.example.net")
	}
	if strings.TrimSpace(site.Name) == "" {
		return nil, api.RefuseField("body.name", site.Name, "is missing: customers must see whose page it is")
	}
	if err := checkLocale(f.View(), &site); err != nil {
		return nil, err
	}
	if _, err := f.Propose(ctx, in.WriteInput, customers.KindSite.Put(customers.Fleet, site, nil), nil); err != nil {
		return nil, err
	}
	_, err := linkFor(ctx, f, "any") // has the leader make the key, which messages need
	return &feature.Output[customers.Site]{Body: site}, err
}

// checkLocale checks the site's time zone, payment link and language, and normalizes the language's tag.
func checkLocale(view *fsm.View, site *customers.Site) error {
	if _, err := time.LoadLocation(site.TimeZone); err != nil || strings.HasPrefix(strings.ToLower(site.TimeZone), "local") {
		return api.RefuseField("body.time_zone", site.TimeZone, "want the name of a time zone, such as Europe/Berlin")
	}
	if site.PayURL != "" && !isPayURL(site.PayURL) {
		return api.RefuseField("body.pay_url", site.PayURL, "want a URL such as https://pay.example/ or https://pay.example/?id={account}")
	}
	if site.Language != "" {
		tag, _ := language.ParseTag(site.Language) // a wrong tag is not in the list
		if tags := language.Tags(view); !slices.Contains(tags, tag) {
			return api.RefuseField("body.language", site.Language, `want one of %s; "palisade language load" adds others`,
				strings.Join(tags, ", "))
		}
		site.Language = tag
	}
	return nil
}

func isPayURL(link string) bool {
	u, err := url.Parse(link)
	return err == nil && u.Host != "" && (u.Scheme == "https" || u.Scheme == "http") &&
		!strings.ContainsAny(strings.ReplaceAll(link, "{account}", ""), "{} ")
}

// signed is the answer to askLink.
type signed struct {
	Link   customers.Link
	NoSite bool
}

// askLink asks the leader for a link to the page of an account. Other nodes may not have the key.
const askLink fsm.Question[string, signed] = "customer_link"

func linkFor(ctx context.Context, f api.Fleet, account string) (customers.Link, error) {
	answer, err := api.AskOneFor(ctx, f, signTimeout, askLink, account, f.Leader())
	switch {
	case err != nil || answer == nil:
		return customers.Link{}, api.Refuse(wire.CodeNoQuorum, "the leader, which signs URLs, did not answer; try again")
	case answer.NoSite:
		return customers.Link{}, api.Refuse(wire.CodeConflict, "%s", customers.ErrNoSite)
	}
	return answer.Link, nil
}

// signer makes links.
type signer struct {
	node feature.Node
	mu   sync.Mutex // so that only one key is made
}

// Link answers askLink.
func (s *signer) Link(ctx context.Context, account string) *signed {
	var link customers.Link
	err := s.makeKey(ctx)
	if err == nil {
		link, err = customers.NewLink(s.node.View(), s.node.Secrets, account, s.node.Now())
	}
	if err != nil && !errors.Is(err, customers.ErrNoSite) {
		s.node.Log.Warn("a signed URL for a customer can't be made", "err", err)
		return nil
	}
	return &signed{Link: link, NoSite: err != nil}
}

// makeKey gives a fleet with pages its key, unless it has one.
func (s *signer) makeKey(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	view := s.node.View()
	if _, wanted := customers.KindSite.Object(view, customers.Fleet); !wanted {
		return customers.ErrNoSite
	}
	if _, made := customers.KindKey.Object(view, customers.Fleet); made {
		return nil
	}
	key, err := customers.NewKey(s.node.Secrets)
	if err == nil {
		_, err = s.node.Commit(ctx, "node:"+s.node.ID, customers.KindKey.Put(customers.Fleet, key, nil))
	}
	return err
}
