package quota

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/quota/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/testutil/featuretest"
)

// BenchmarkOneQuota reads and changes a quota through the API. Among 5,000 quotas, that should take at most twice as long as among 50.
// The leader's round that follows a change is not included.
func BenchmarkOneQuota(b *testing.B) {
	for _, method := range []string{http.MethodGet, http.MethodPut} {
		for _, count := range []int{50, 5000} {
			b.Run(fmt.Sprintf("%s/among=%d", method, count), func(b *testing.B) {
				api := serveQuotas(b, count)
				for i := 0; b.Loop(); i++ {
					body := strings.NewReader(fmt.Sprintf(`{"bytes":%d}`, i+2))
					r, w := httptest.NewRequest(method, fmt.Sprintf("%s/vm:vm%d", path, i%count), body), httptest.NewRecorder()
					r.Header.Set("Authorization", "Bearer "+apitest.Tokens()["root"])
					r.Header.Set("Content-Type", "application/json")
					if api.ServeHTTP(w, r); w.Code != http.StatusOK || !strings.Contains(w.Body.String(), `"incomplete":[]`) {
						b.Fatalf("%d %s", w.Code, w.Body)
					}
				}
			})
		}
	}
}

// oneNode is a fleet whose only node answers from its ledger.
type oneNode struct {
	*apitest.Fleet
	answers map[string]fsm.Answerer
}

func (f *oneNode) Ask(ctx context.Context, _ string, q fsm.Query) (fsm.Report, error) {
	return featuretest.Answer(ctx, f.answers, q), nil
}

func serveQuotas(b *testing.B, count int) http.Handler {
	f := &oneNode{Fleet: apitest.New(b)}
	f.Form()
	for i := range count {
		vm := fmt.Sprint("vm", i)
		f.RunVM(vm, vm, "n1")
		f.Apply(state.KindQuota.Put(objects.OfVM+vm, state.Quota{QuotaTerms: state.QuotaTerms{Bytes: 1}, VMs: []string{vm}}, nil))
	}
	parts := New().New(featuretest.Node(f, feature.Node{DataDir: b.TempDir()}))
	f.answers = parts.Answers
	api, err := httpapi.New(api.Options{Backend: f, Routes: parts.Routes})
	if err != nil {
		b.Fatal(err)
	}
	return api.Handler()
}
