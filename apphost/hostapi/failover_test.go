package hostapi

import (
	"net/http"
	"testing"
	"testing/synctest"
)

// oneDeadNode never responds for the node "dead", like an open connection to a machine that has lost its power.
type oneDeadNode struct{}

func (oneDeadNode) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Host == "dead" {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	return &http.Response{StatusCode: http.StatusNoContent, Body: http.NoBody}, nil
}

func TestANodeThatTimedOutIsAskedLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := New(Access{Nodes: []string{"dead", "alive"}})
		c.http.Transport = oneDeadNode{}
		if first, second := c.Report(t.Context(), Report{}), c.Report(t.Context(), Report{}); first == nil || second != nil {
			t.Errorf("the first report: %v; the second: %v", first, second)
		}
	})
}
