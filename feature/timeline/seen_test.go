package timeline

import (
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

func TestMarksLapseAndAreBounded(t *testing.T) {
	b := newBed(t)
	call := func(method, query, body string, want int) string {
		t.Helper()
		r, w := httptest.NewRequestWithContext(t.Context(), method, seenPath+query, strings.NewReader(body)), httptest.NewRecorder()
		r.Header.Set("Authorization", "Bearer "+apitest.Tokens()["root"])
		r.Header.Set("Content-Type", "application/json")
		if b.api.ServeHTTP(w, r); w.Code != want {
			t.Fatalf("%s: %d %s", method, w.Code, w.Body)
		}
		return w.Body.String()
	}
	store := func(key string, age time.Duration) {
		at := time.Now().Add(-age)
		b.Apply(fsmtest.PutObject(kindSeen.Name(), seenID(key), seenMark{Key: key, At: at, Until: at.Add(seenFor)}, 0))
	}
	store("yesterday", seenFor)
	if list := call(http.MethodGet, "", "", http.StatusOK); strings.Contains(list, "yesterday") {
		t.Error(list)
	}
	for i := range maxSeen {
		store(strconv.Itoa(i), time.Hour)
	}
	call(http.MethodPost, "", `{"key":"disk/n1","level":1}`, http.StatusOK)
	call(http.MethodPost, "", `{"key":"disk/n1","level":2}`, http.StatusOK)
	if marks := storedMarks(b.View()); len(marks) != maxSeen || marks[0].Level != 2 || marks[0].By == "" {
		t.Errorf("%d marks, the latest is %+v", len(marks), marks[0])
	}
	call(http.MethodDelete, "?key=disk/n1", "", http.StatusOK)
	call(http.MethodDelete, "?key=disk/n1", "", http.StatusNotFound)
}
