package apps

import (
	"context"
	"encoding/json"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/feature/apps/hostapi"
)

// bedTerminal lets commands read from a bed.
type bedTerminal struct {
	feature.Terminal
	b *bed
}

func (t bedTerminal) Get(_ context.Context, path string, query url.Values, out any) error {
	return json.Unmarshal(call[json.RawMessage](t.b, "GET", path+"?"+query.Encode(), nil, 200), out)
}

func TestFollowingPrintsEachLineOnce(t *testing.T) {
	b := newBed(t)
	now := time.Now()
	write := func(place string, second int, text string) {
		line := hostapi.Line{Number: uint64(second), Time: now.Add(time.Duration(second-10) * time.Second), Text: text}
		if err := b.logs.Add("shop", place, []hostapi.Line{line}, now); err != nil {
			t.Fatal(err)
		}
	}
	r := logReader{t: bedTerminal{b: b}, app: "shop", printed: map[string]uint64{}}
	reads := func(limit int, want string) {
		t.Helper()
		lines, err := r.read(t.Context(), limit)
		var got strings.Builder
		for _, l := range lines.Items {
			got.WriteString(l.Text + " ")
		}
		if got.String() != want {
			t.Errorf("it reads %q (%v), want %q", got.String(), err, want)
		}
	}
	write("p1", 1, "old")
	write("p2", 2, "first")
	write("p2", 5, "second")
	reads(2, "first second ")
	reads(0, "")
	write("p1", 3, "late")
	write("p2", 6, "second")
	reads(0, "late second ")
}
