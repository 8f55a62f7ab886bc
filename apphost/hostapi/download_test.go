package hostapi

import (
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

type transportFunc func(*http.Request) (*http.Response, error)

func (f transportFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func TestADownloadOutlastsAShortOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for outage, succeeds := range map[time.Duration]bool{2 * time.Minute: true, time.Hour: false} {
			c, began := New(Access{Nodes: []string{"localhost"}}), time.Now()
			c.http.Transport = transportFunc(func(*http.Request) (*http.Response, error) {
				if time.Since(began) < outage {
					return nil, syscall.ENETUNREACH
				}
				return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader("image"))}, nil
			})
			err := c.Image(t.Context(), Image{Digest: fmt.Sprintf("sha256:%x", sha256.Sum256([]byte("image"))), Size: 5}, io.Discard)
			if (err == nil) != succeeds {
				t.Errorf("after an outage of %v: %v", outage, err)
			}
		}
	})
}
