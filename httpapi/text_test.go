package httpapi

import (
	"net/http"
	"testing"

	"github.com/palisade/palisade/httpapi/wire"
)

// TestAQuotedKeyIsTheSameKey: some programs send the key in quotation marks. Their retry must not have a second effect.
func TestAQuotedKeyIsTheSameKey(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	s := newServer(t, f)
	for _, key := range []string{"k1", `"k1"`} { // the second is a replay
		decode[wire.Block](t, s.do(t, request{method: http.MethodPost, path: "/v1/blocks", body: `{"target":{"prefix":"203.0.113.7"}}`,
			header: map[string]string{"Idempotency-Key": key}}), 201)
	}
	if n := f.View().CountBlocks(); n != 1 {
		t.Errorf("%d blocks", n)
	}
}
