package quota

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/palisade/palisade/httpapi/apitest"
)

func TestASecondTabCannotOverwriteAQuota(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newReportingFleet(t)
		write := func(method, body string, revision uint64, want int) uint64 {
			t.Helper()
			r, w := httptest.NewRequestWithContext(t.Context(), method, path+"/vm:web", strings.NewReader(body)), httptest.NewRecorder()
			r.Header.Set("Authorization", "Bearer "+apitest.Tokens()["root"])
			r.Header.Set("Content-Type", "application/json")
			r.Header.Set("If-Match", fmt.Sprintf(`"%d"`, revision))
			f.api.Handler().ServeHTTP(w, r)
			var q trafficQuota
			if err := json.Unmarshal(w.Body.Bytes(), &q); err != nil || w.Code != want {
				t.Fatalf("%s %s: %d %s", method, body, w.Code, w.Body)
			}
			return q.Revision
		}
		first := write(http.MethodPut, `{"bytes":5000}`, 0, http.StatusOK)
		write(http.MethodPut, `{"bytes":6000}`, 0, http.StatusPreconditionFailed)
		second := write(http.MethodPut, `{"bytes":7000}`, first, http.StatusOK)
		write(http.MethodPut, `{"bytes":8000}`, first, http.StatusPreconditionFailed)
		write(http.MethodDelete, "", first, http.StatusPreconditionFailed)
		write(http.MethodDelete, "", second, http.StatusOK)
	})
}
