package entryhost_test

import (
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"testing"
)

func TestAVisitorStaysWithHisBack(t *testing.T) {
	named := func(id string) *app {
		return newApp(t, id, func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/crash" {
				hangUp(w, r)
				return
			}
			_, _ = io.WriteString(w, id)
		})
	}
	a, b, c := named("a"), named("b"), named("c")
	first, one := serve(t, a.Replica, b.Replica, c.Replica)
	second, two := serve(t, c.Replica, b.Replica, a.Replica)
	first.SetCookie("copy")
	second.SetCookie("copy")
	jar, _ := cookiejar.New(nil)
	visit := func(when, want string) {
		t.Helper()
		for _, url := range []string{one.URL, two.URL, one.URL, two.URL} {
			answer, err := (&http.Client{Jar: jar}).Get(url)
			if err != nil {
				t.Fatal(err)
			}
			got, _ := io.ReadAll(answer.Body)
			if _ = answer.Body.Close(); string(got) != want {
				t.Fatalf("%s: the visitor gets %q, want %q", when, got, want)
			}
		}
	}
	visit("through both fronts", "a")
	if _, got := send(t, "GET", one.URL, ""); got != "b" {
		t.Errorf("a new visitor gets %q, want the next back", got)
	}
	for range 2 {
		send(t, "POST", one.URL+"/crash", "x") // to c, then to a
	}
	visit("after another visitor's request has failed there", "a")
	a.Close()
	visit("when his back is gone", "b")
}

func TestAnAnswerForSharedCachesGetsNoCookie(t *testing.T) {
	getsCookie := map[string]bool{"": true, "max-age=60, private": true, "max-age=0": true, "Public": false, "s-maxage=9": false}
	for control, want := range getsCookie {
		b, _ := serve(t, newApp(t, "a", func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Cache-Control", control) }).Replica)
		b.SetCookie("copy")
		w := httptest.NewRecorder()
		b.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", http.NoBody))
		if cookie := w.Header().Get("Set-Cookie"); (cookie != "") != want {
			t.Errorf("with Cache-Control: %s, the cookie is %q", control, cookie)
		}
	}
}

func TestACacheableAnswerThatStartsASessionGetsTheCookie(t *testing.T) {
	b, _ := serve(t, newApp(t, "a", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Cache-Control", "public, max-age=0")
		w.Header().Set("Set-Cookie", "session=1")
	}).Replica)
	b.SetCookie("copy")
	w := httptest.NewRecorder()
	b.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", http.NoBody))
	if cookies := w.Header().Values("Set-Cookie"); len(cookies) != 2 {
		t.Errorf("the cookies are %q", cookies)
	}
}
