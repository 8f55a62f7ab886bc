package entryhost

import (
	"net/http"
	"strings"
	"time"
)

// SetCookie sets the name of the cookie that keeps a visitor with one back; "" for none. The cookie has the id of the back, which is the
// same on all fronts.
func (b *Balancer) SetCookie(name string) {
	b.lock.Lock()
	defer b.lock.Unlock()
	b.cookie = name
}

// affinity is the cookie of one request.
type affinity struct {
	cookie string // its name; "" if the app has none
	back   string // id of the back that the visitor had before, if any
}

func (b *Balancer) affinityOf(r *http.Request) affinity {
	b.lock.Lock()
	a := affinity{cookie: b.cookie}
	b.lock.Unlock()
	if c, err := r.Cookie(a.cookie); err == nil {
		a.back = c.Value
	}
	return a
}

// remember gives the visitor a cookie for the back that has answered, unless he has it.
func (a affinity) remember(answer *http.Response, k *replica, secure bool) {
	mayStartSession := answer.Header.Get("Set-Cookie") != ""
	if a.cookie == "" || a.back == k.ID || publiclyCacheable(answer.Header) && !mayStartSession {
		return
	}
	c := http.Cookie{Name: a.cookie, Value: k.ID, Path: "/", HttpOnly: true, Secure: secure}
	if secure { // visitors who return from a payment or a login elsewhere need their back, too. Browsers allow that only over HTTPS
		c.SameSite = http.SameSiteNoneMode
	}
	answer.Header.Add("Set-Cookie", c.String())
}

// publiclyCacheable reports whether an answer invites shared caches to store it. With a cookie, a cache would either refuse the answer, or
// send all of its visitors to one back.
func publiclyCacheable(h http.Header) bool {
	expires, err := http.ParseTime(h.Get("Expires"))
	cacheable := err == nil && expires.After(time.Now())
	for directive := range strings.SplitSeq(strings.ToLower(strings.Join(h.Values("Cache-Control"), ",")), ",") {
		switch name, value, _ := strings.Cut(strings.TrimSpace(directive), "="); name {
		case "private", "no-store":
			return false
		case "public":
			cacheable = true
		case "max-age", "s-maxage":
			cacheable = cacheable || value != "0"
		}
	}
	return cacheable
}

// keepsVisitors reports whether a back still gets the requests of visitors with its cookie, although best is next in turn. One failed
// request is no reason to move these visitors: they would lose their sessions.
func (k *replica) keepsVisitors(best *replica) bool {
	return !k.probed && (!k.unready || best.unready)
}
