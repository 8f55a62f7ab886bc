package registry

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/remote"
)

const blob = "0123456789"

// badLine answers the requests for a blob with one fault after the other.
type badLine struct{ faults []string }

func (l *badLine) RoundTrip(r *http.Request) (*http.Response, error) {
	w, fault := httptest.NewRecorder(), ""
	http.ServeContent(w, r, "", time.Time{}, strings.NewReader(blob))
	if strings.Contains(r.URL.Path, "/blobs/") && len(l.faults) > 0 {
		fault, l.faults = l.faults[0], l.faults[1:]
	}
	res := w.Result()
	res.Request = r
	switch fault {
	case "down":
		return nil, io.EOF
	case "expired":
		res.StatusCode = http.StatusForbidden
	case "break":
		res.Body = io.NopCloser(iotest.DataErrReader(io.MultiReader(io.LimitReader(res.Body, 1), iotest.ErrReader(io.ErrUnexpectedEOF))))
	case "stall":
		out, in := io.Pipe()
		ctx := r.Context()
		context.AfterFunc(ctx, func() { in.CloseWithError(context.Cause(ctx)) })
		res.Body = out
	}
	return res, nil
}

func TestABrokenOrStalledPullContinues(t *testing.T) {
	reference, err := name.NewDigest(fmt.Sprintf("localhost:5000/shop@sha256:%x", sha256.Sum256([]byte(blob))))
	if err != nil {
		t.Fatal(err)
	}
	for faults, succeeds := range map[string]bool{
		strings.Repeat("break ", 9): true, "break stall down": true, "break expired break": true, strings.Repeat("stall ", 9): false,
	} {
		synctest.Test(t, func(t *testing.T) {
			layer, err := remote.Layer(reference, remote.WithTransport(resumingTransport{&badLine{strings.Fields(faults)}}))
			if err != nil {
				t.Fatal(err)
			}
			body, err := pulledLayer{layer}.Compressed()
			if err != nil {
				t.Fatal(err)
			}
			defer body.Close()
			if got, err := io.ReadAll(body); (err == nil) != succeeds || succeeds && string(got) != blob {
				t.Errorf("%s: %q, %v", faults, got, err)
			}
		})
	}
}
