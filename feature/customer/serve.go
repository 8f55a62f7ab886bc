package customer

import (
	"bytes"
	"crypto/sha256"
	_ "embed"
	"encoding/base64"
	"encoding/json"
	"html/template"
	"net/http"
	"net/mail"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/internal/customers"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/login"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/language"
	"github.com/palisade/palisade/internal/state/tenancy"
)

var (
	//go:embed page.html
	pageHTML string
	//go:embed page.css
	pageCSS string
)

// pages serves the customers' pages.
type pages struct {
	node   feature.Node
	past   tenancy.Reader
	visits *login.Limiter

	parse    sync.Once
	template *template.Template
}

// visitLimit is the rate of requests for one account. A page asks other nodes, so a link must not be a way to keep them busy.
func visitLimit() login.Limit { return login.Limit{Burst: 60, Every: time.Second} }

// document is the data of page.html.
type document struct {
	language.Texts
	OtherLanguages []language.Texts
	Site           customers.Site
	Style          template.CSS
	// Notice is the whole content of a page that shows no account.
	Notice string
	*accountPage
}

// section is a heading with its cards.
type section struct {
	Title string
	Cards []card
}

// Sections returns the sections that have cards.
func (d *document) Sections() []section {
	all := []section{
		{"", d.Current}, {d.Text("page_planned"), d.Planned}, {d.Text("page_exemptions"), d.Exemptions},
		{d.Text("page_filters"), d.Filters}, {d.Text("page_rules"), d.Rules}, {d.Text("page_incidents"), d.Incidents},
	}
	return slices.DeleteFunc(all, func(s section) bool { return len(s.Cards) == 0 })
}

// Reloads reports whether the browser should fetch the page again shortly, because the leader is about to lift the blocks for a trial.
func (d *document) Reloads() bool { return d.accountPage != nil && d.awaitsTrial }

// ContactLink returns the link for the hoster's contact, or "" if that is not a URL, an e-mail address or a phone number.
//
//nolint:gosec // each branch fixes the scheme
func (d *document) ContactLink() template.URL {
	contact := d.Site.Contact
	if (strings.HasPrefix(contact, "https://") || strings.HasPrefix(contact, "http://")) && !strings.Contains(contact, " ") {
		return template.URL(contact)
	}
	if address, err := mail.ParseAddress(contact); err == nil {
		return template.URL("mailto:" + address.Address)
	}
	if strings.HasPrefix(contact, "+") && strings.Trim(contact[1:], "0123456789 -()") == "" {
		return template.URL("tel:" + strings.ReplaceAll(contact, " ", ""))
	}
	return ""
}

// refuseRoute answers a program that asks for a route of staff. It would print a page as its error.
func refuseRoute(w http.ResponseWriter) {
	w.Header().Set("Content-Type", "application/problem+json")
	w.WriteHeader(http.StatusNotFound)
	refusal := api.Refuse(wire.CodeNotFound, `customers can only manage their own apps here; try "palisade app ls"`)
	_ = json.NewEncoder(w).Encode(refusal) // an error means that the caller has hung up
}

// serve implements api.Customers.Page.
func (p *pages) serve(f api.Fleet, w http.ResponseWriter, r *http.Request) {
	if strings.HasPrefix(r.URL.Path, "/v1/") {
		refuseRoute(w)
		return
	}
	view := f.View()
	d := document{Style: template.CSS(pageCSS)} //nolint:gosec // our own file
	d.Site, _ = customers.KindSite.Get(view, customers.Fleet)
	part, isLink := strings.CutPrefix(r.URL.Path, customers.PagePath)
	account, valid := customers.AccountOf(view, part, p.node.Now())
	d.chooseLanguage(view, r, account)
	status := http.StatusOK
	switch {
	case p.node.Doubt() != "": // this node may not know of a revocation, a sale or a block
		status, d.Notice = http.StatusServiceUnavailable, d.Text("page_unavailable")
	case !isLink || !valid:
		status, d.Notice = http.StatusNotFound, d.Text("page_expired")
	case p.visits.Try(map[string]login.Limit{account: visitLimit()}) > 0:
		status, d.Notice = http.StatusTooManyRequests, d.Text("page_unavailable")
	default:
		v := &visit{fleet: f, view: view, history: p.past.Read(view), account: account, texts: d.Texts, now: p.node.Now()}
		_, v.zone = customers.Voice(view, account)
		v.month = r.URL.Query().Get("month")
		d.accountPage = v.page(r.Context())
	}
	if d.accountPage != nil && r.Method == http.MethodPost {
		if p.sayFixed(r, d.accountPage) {
			w.Header().Set("Location", "?lang="+d.Tag())
			w.WriteHeader(http.StatusSeeOther)
			return
		}
		status, d.Notice, d.accountPage = http.StatusServiceUnavailable, d.Text("page_unavailable"), nil
	}
	p.write(w, status, &d)
}

// sayFixed records that the customer has pressed "I have fixed it". It takes only what his page offers now, and ignores anything else.
func (p *pages) sayFixed(r *http.Request, page *accountPage) (ok bool) {
	r.Body = http.MaxBytesReader(nil, r.Body, 1<<10)
	id := r.PostFormValue("fixed")
	i := slices.IndexFunc(page.offers, func(all []customers.Fixed) bool {
		return slices.ContainsFunc(all, func(f customers.Fixed) bool { return f.Incident+f.Block == id })
	})
	if i < 0 {
		return true
	}
	var ops []fsm.Op
	now := p.node.Now().UTC()
	for _, fixed := range page.offers[i] {
		fixed.Account, fixed.At = page.Account, now
		ops = append(ops, customers.KindFixed.Put(fixed.Incident+fixed.Block, fixed, nil))
	}
	_, err := p.node.Commit(r.Context(), "customer:"+page.Account, ops...)
	if err != nil {
		p.node.Log.Warn("a customer's word that they have fixed something is not recorded", "err", err)
	}
	return err == nil
}

func (p *pages) write(w http.ResponseWriter, status int, d *document) {
	p.parse.Do(func() { p.template = template.Must(template.New("page").Parse(pageHTML)) })
	var page bytes.Buffer
	if err := p.template.Execute(&page, d); err != nil {
		p.node.Log.Error("a customer's page can't be made", "err", err)
		w.WriteHeader(http.StatusInternalServerError)
		return
	}
	style := sha256.Sum256([]byte(pageCSS))
	h := w.Header()
	h.Set("Content-Type", "text/html; charset=utf-8")
	h.Set("Content-Security-Policy", "default-src 'none'; style-src 'sha256-"+base64.StdEncoding.EncodeToString(style[:])+
		"'; form-action 'self'; frame-ancestors 'none'; base-uri 'none'")
	h.Set("Referrer-Policy", "no-referrer") // the URL is the credential
	h.Set("X-Robots-Tag", "noindex")
	w.WriteHeader(status)
	_, _ = w.Write(page.Bytes()) // the visitor may have gone
}
