package entryhost

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"
)

// Held returns how many requests wait for a back.
func (b *Balancer) Held() int {
	b.lock.Lock()
	defer b.lock.Unlock()
	return b.held.length
}

func TestHeldRequestsAreBoundedInTimeAndNumber(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := New()
		failsAfter := func(what string, want time.Duration) {
			w, began := httptest.NewRecorder(), time.Now()
			b.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", http.NoBody))
			if took := time.Since(began); w.Code != http.StatusServiceUnavailable || took != want {
				t.Errorf("%s: status %d after %v, want 503 after %v", what, w.Code, took, want)
			}
		}
		for range maxHeld {
			go failsAfter("a held request", holdFor)
		}
		synctest.Wait()
		failsAfter("one request too many", 0)
		time.Sleep(holdFor)
		synctest.Wait()
		failsAfter("when the app stays down", 0)
		b.answered(&replica{}, true)
		failsAfter("in the next outage", holdFor)
	})
}
